package modelapi

// Usage is the number of tokens that the service counted, or zero if it reported none.
type Usage struct {
	InputTokens  int64 // including cached ones
	OutputTokens int64 // including reasoning
}

// otherCounts are members of the usage in both of OpenAI's APIs, and in their copies.
type otherCounts struct {
	Total      int64 `json:"total_tokens"`
	CacheWrite int64 `json:"cache_creation_input_tokens"`
	CacheRead  int64 `json:"cache_read_input_tokens"`
}

type outputDetails struct {
	Reasoning int64 `json:"reasoning_tokens"`
}

// complete adds the tokens that a service counts beside its input and output. OpenAI includes
// reasoning in the output and xAI does not, under the same names, so the total decides.
func (c otherCounts) complete(u Usage, details outputDetails) Usage {
	switch rest := c.Total - u.InputTokens - u.OutputTokens; {
	case rest > 0 && (rest == c.CacheWrite+c.CacheRead || u.InputTokens == 0):
		u.InputTokens += rest
	case rest > 0:
		u.OutputTokens += rest
	case details.Reasoning > u.OutputTokens:
		u.OutputTokens += details.Reasoning
	}
	return u
}

// uncountedBytes returns the size of the output so far, or 0 if its final count has come.
func (d *decoder) uncountedBytes() int {
	if d.reason != "" && d.usage.OutputTokens > 0 {
		return 0
	}
	n := d.text.Len() + d.reasoning.Len()
	for _, c := range d.calls {
		n += len(c.name) + c.arguments.Len()
	}
	return n
}
