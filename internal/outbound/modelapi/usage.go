package modelapi

// Usage is the number of tokens that the service counted, or zero if it reported none.
type Usage struct {
	InputTokens  int64 // including cached ones
	OutputTokens int64 // including reasoning
	CachedTokens int64 // the input that was read from the service's prompt cache
}

// checked returns the usage without impossible counts.
func (u Usage) checked() Usage {
	input := max(u.InputTokens, 0)
	return Usage{input, max(u.OutputTokens, 0), min(max(u.CachedTokens, 0), input)}
}

// count is a number of tokens. Some gateways write it as 100.0.
type count float64

func (c count) tokens() int64 { return int64(min(max(c, 0), 1<<53)) }

// chatUsage is the usage of a chat completion.
type chatUsage struct {
	Input   count         `json:"prompt_tokens"`
	Output  count         `json:"completion_tokens"`
	Details outputDetails `json:"completion_tokens_details"`
	otherCounts
}

// otherCounts are members of the usage in both of OpenAI's APIs, and in their copies.
type otherCounts struct {
	Total      count `json:"total_tokens"`
	CacheWrite count `json:"cache_creation_input_tokens"`
	CacheRead  count `json:"cache_read_input_tokens"`

	// The other names for cached input.
	ChatDetails      inputDetails `json:"prompt_tokens_details"`
	ResponsesDetails inputDetails `json:"input_tokens_details"`
	DeepSeekCached   count        `json:"prompt_cache_hit_tokens"`
	KimiCached       count        `json:"cached_tokens"`
}

type inputDetails struct {
	Cached count `json:"cached_tokens"`
}

type outputDetails struct {
	Reasoning count `json:"reasoning_tokens"`
}

// complete adds the tokens that a service counts beside its input and output. OpenAI includes
// reasoning in the output and xAI does not, under the same names, so the total decides.
func (c otherCounts) complete(input, output count, details outputDetails) Usage {
	switch rest := c.Total - input - output; {
	case rest > 0 && (rest == c.CacheWrite+c.CacheRead || input == 0):
		input += rest
	case rest > 0:
		output += rest
	case details.Reasoning > output:
		output += details.Reasoning
	}
	cached := max(c.ChatDetails.Cached, c.ResponsesDetails.Cached, c.CacheRead, c.DeepSeekCached,
		c.KimiCached)
	return Usage{input.tokens(), output.tokens(), cached.tokens()}.checked()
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
