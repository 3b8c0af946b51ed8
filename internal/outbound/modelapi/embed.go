package modelapi

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"math"
	"net/http"
	"slices"
	"strings"
)

const (
	maxBatchTexts = 100 // Gemini's limit; OpenAI's is 2,048
	// maxBatchBytes keeps a batch within OpenAI's 300,000 tokens, since a token has at least a byte.
	maxBatchBytes = 300_000
	// maxVectorBytes bounds a response for each text. It allows 16,000 indented numbers.
	maxVectorBytes = 512 << 10
)

// Purpose is the use of a vector. Some models compute different vectors for the two.
type Purpose int

// The purposes.
const (
	Document Purpose = iota // a text that is stored to be found
	Query                   // a question to search by
)

// Embeddings is the result of Embed.
type Embeddings struct {
	Vectors [][]float32 // in the order of the texts
	Usage   Usage
}

// BatchSize returns how many of the first texts Embed sends in one request. That is at least one,
// if there is any.
func BatchSize(texts []string) int {
	size := 0
	for i, text := range texts {
		if size += len(text); i == maxBatchTexts || i > 0 && size > maxBatchBytes {
			return i
		}
	}
	return len(texts)
}

// Embed returns a vector for each text, with one request for each BatchSize of them. No text may be
// empty. An error is always an *Error.
func (m Model) Embed(ctx context.Context, client *http.Client, texts []string, purpose Purpose) (
	Embeddings, error,
) {
	switch err := m.Validate(); {
	case err != nil:
		return Embeddings{}, &Error{Message: err.Error()}
	case !m.API.CanEmbed():
		return Embeddings{}, &Error{Message: fmt.Sprintf("the %s API has no embeddings; use a model "+
			"of another API", m.API)}
	case slices.Contains(texts, ""):
		return Embeddings{}, &Error{Message: "an empty text has no embedding", BadInput: true}
	}
	var all Embeddings
	for len(texts) > 0 {
		n := BatchSize(texts)
		if err := m.embedBatch(ctx, client, texts[:n], purpose, &all); err != nil {
			return Embeddings{}, m.redact(err)
		}
		texts = texts[n:]
	}
	return all, nil
}

func (m Model) embedBatch(ctx context.Context, client *http.Client, texts []string,
	purpose Purpose, all *Embeddings,
) *Error {
	path, request := m.embedRequest(texts, purpose)
	body, failure := m.post(ctx, client, path, request)
	if failure != nil {
		return failure
	}
	defer body.Close()
	limit := len(texts) * maxVectorBytes
	data, err := io.ReadAll(io.LimitReader(body, int64(limit)+1))
	if err != nil {
		return connectionError(ctx, err)
	}
	if len(data) > limit {
		return &Error{Message: fmt.Sprintf("the response is larger than the limit of %d bytes", limit)}
	}
	var res embedResponse
	if err := json.Unmarshal(data, &res); err != nil {
		return &Error{Message: "the response is not a list of vectors of finite numbers; check the " +
			"model's api and url: " + err.Error()}
	}
	if res.Error != nil { // some gateways send errors with status 200
		return reportedError(data)
	}
	vectors, failure := res.vectors(len(texts))
	if failure != nil {
		return failure
	}
	for _, v := range vectors {
		all.Vectors = append(all.Vectors, v)
		if err := checkVector(v, cmp.Or(m.Dimensions, len(all.Vectors[0]))); err != nil {
			return err
		}
	}
	all.Usage.InputTokens += cmp.Or(res.Usage.Prompt, res.Usage.Total, res.Evaluated,
		res.UsageMetadata.Prompt).tokens()
	return nil
}

func (m Model) embedRequest(texts []string, purpose Purpose) (path string, request object) {
	options, _ := m.options() // checked by Validate
	if m.API == Gemini {
		requests := make([]object, len(texts))
		for i, text := range texts {
			requests[i] = merge(m.geminiEmbedRequest(text, purpose), options)
		}
		return m.geminiPath("batchEmbedContents"), object{"requests": requests}
	}
	request = object{"model": m.Name, "input": texts}
	// OpenAI's older models refuse dimensions, as do many services that copy its API.
	if m.Dimensions > 0 && (m.API == Ollama || strings.Contains(m.Name, "text-embedding-3")) {
		request["dimensions"] = m.Dimensions
	}
	if m.API == Ollama {
		return "/embed", merge(request, options)
	}
	return "/embeddings", merge(request, options)
}

func (m Model) geminiEmbedRequest(text string, purpose Purpose) object {
	request := object{"model": "models/" + m.geminiName(), "taskType": "RETRIEVAL_DOCUMENT",
		"content": object{"parts": []object{{"text": text}}}}
	if purpose == Query {
		request["taskType"] = "RETRIEVAL_QUERY"
	}
	if m.Dimensions > 0 {
		request["outputDimensionality"] = m.Dimensions
	}
	return request
}

// embedResponse has the members of all APIs' responses.
type embedResponse struct {
	Error any `json:"error"`
	Data  []struct {
		Index     *int   `json:"index"`
		Embedding vector `json:"embedding"`
	} `json:"data"`
	Embeddings []vector `json:"embeddings"`
	Usage      struct {
		Prompt count `json:"prompt_tokens"`
		Total  count `json:"total_tokens"`
	} `json:"usage"`
	Evaluated     count `json:"prompt_eval_count"`
	UsageMetadata struct {
		Prompt count `json:"promptTokenCount"`
	} `json:"usageMetadata"`
}

// vector is a list of numbers, or Gemini's object with one.
type vector []float32

func (v *vector) UnmarshalJSON(data []byte) error {
	if data[0] == '{' {
		var wrapped struct {
			Values json.RawMessage `json:"values"`
		}
		if err := json.Unmarshal(data, &wrapped); err != nil {
			return err
		}
		data = wrapped.Values
	}
	var numbers []*float32 // some servers write NaN as null, which would be read as 0
	if err := json.Unmarshal(data, &numbers); err != nil {
		return err
	}
	*v = make(vector, len(numbers))
	for i, n := range numbers {
		if (*v)[i] = float32(math.NaN()); n != nil {
			(*v)[i] = *n
		}
	}
	return nil
}

// vectors returns the vectors in the order of the texts.
func (r *embedResponse) vectors(texts int) ([]vector, *Error) {
	if n := cmp.Or(len(r.Data), len(r.Embeddings)); n != texts {
		return nil, &Error{Message: fmt.Sprintf("the number of vectors in the response is %d instead "+
			"of %d; check the model's api and url", n, texts)}
	}
	if len(r.Data) == 0 {
		return r.Embeddings, nil
	}
	ordered := make([]vector, texts)
	for i, item := range r.Data {
		if item.Index != nil { // Gemini's copy of this API omits the index 0
			i = *item.Index
		}
		if i < 0 || i >= texts || ordered[i] != nil {
			return nil, &Error{Message: fmt.Sprintf("the response has a wrong or repeated index, %d", i)}
		}
		ordered[i] = item.Embedding
	}
	return ordered, nil
}

func checkVector(v vector, dimensions int) *Error {
	switch {
	case len(v) == 0:
		return &Error{Message: "the service returned an empty vector; check that the model is one " +
			"for embeddings"}
	case len(v) != dimensions:
		return &Error{Message: fmt.Sprintf("the service returned a vector of %d dimensions instead "+
			`of %d; correct dimensions, or add "dimensions" to options if the model can shorten its `+
			"vectors", len(v), dimensions)}
	case slices.ContainsFunc(v, func(x float32) bool { return math.IsNaN(float64(x)) }):
		return &Error{Message: "the service returned a vector with a value that is not a number",
			BadInput: true}
	}
	return nil
}
