package modeltest

import (
	"cmp"
	"errors"
	"hash/fnv"
	"math"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"unicode"
)

// Vector returns the vector that a Server computes for a text: the sum of a fixed random vector for
// each word, scaled to length 1. So texts that share words are close.
func Vector(text string, dimensions int) []float32 {
	words := strings.FieldsFunc(strings.ToLower(text), func(r rune) bool {
		return !unicode.IsLetter(r) && !unicode.IsDigit(r)
	})
	if len(words) == 0 {
		words = []string{text}
	}
	sum := make([]float64, dimensions)
	for _, word := range words {
		h := fnv.New64a()
		h.Write([]byte(word))
		random := rand.New(rand.NewPCG(h.Sum64(), 0))
		for i := range sum {
			sum[i] += random.NormFloat64()
		}
	}
	length := 0.0
	for _, x := range sum {
		length = math.Hypot(length, x)
	}
	v := make([]float32, dimensions)
	for i, x := range sum {
		v[i] = float32(x / length)
	}
	return v
}

func (s *Server) vectors(texts []string, dimensions int) (vectors [][]float32, words int) {
	s.mu.Lock()
	dimensions = cmp.Or(dimensions, s.dimensions)
	s.mu.Unlock()
	for _, text := range texts {
		vectors, words = append(vectors, Vector(text, dimensions)), words+len(strings.Fields(text))
	}
	return vectors, words
}

func (s *Server) embedOpenAI(x *exchange) error {
	var r struct {
		Model, User    string
		Input          []string
		Dimensions     int
		EncodingFormat string `json:"encoding_format"`
	}
	switch err := x.decode(&r); {
	case err != nil:
		return err
	case r.Model == "" || len(r.Input) == 0 || len(r.Input) > 2048 || slices.Contains(r.Input, ""):
		return errors.New("a model and 1 to 2048 texts that are not empty are required")
	case r.Dimensions != 0 && !strings.HasPrefix(r.Model, "text-embedding-3"):
		return errors.New("this model does not support dimensions")
	}
	if x.Model, x.Texts = r.Model, r.Input; !s.admit(x) {
		return nil
	}
	vectors, words := s.vectors(r.Input, r.Dimensions)
	var data []object
	for i, v := range slices.Backward(vectors) { // only the index promises an order
		data = append(data, object{"object": "embedding", "index": i, "embedding": v})
	}
	x.respond(http.StatusOK, encode(object{"object": "list", "model": r.Model, "data": data,
		"usage": object{"prompt_tokens": words, "total_tokens": words}}))
	return nil
}

func (s *Server) embedOllama(x *exchange) error {
	var r struct {
		Model      string
		Input      []string
		Dimensions int
		Truncate   bool
		Options    object
		KeepAlive  any `json:"keep_alive"`
	}
	if err := x.decode(&r); err != nil {
		return err
	}
	if x.Model, x.Texts = r.Model, r.Input; s.admit(x) {
		vectors, words := s.vectors(r.Input, r.Dimensions)
		x.respond(http.StatusOK, encode(object{"model": r.Model, "embeddings": vectors,
			"prompt_eval_count": words}))
	}
	return nil
}

func (s *Server) embedGemini(x *exchange) error {
	var r struct {
		Requests []struct {
			Model, TaskType, Title string
			OutputDimensionality   int
			Content                struct {
				Role  string
				Parts []struct{ Text string }
			}
		}
	}
	if err := x.decode(&r); err != nil {
		return err
	}
	if len(r.Requests) == 0 || len(r.Requests) > 100 {
		return errors.New("a batch must have 1 to 100 requests")
	}
	for _, one := range r.Requests {
		parts := one.Content.Parts
		if one.Model != "models/"+x.Model || len(parts) == 0 || parts[0].Text == "" {
			return errors.New("each request needs the batch's model and a text")
		}
		x.Texts = append(x.Texts, parts[0].Text)
	}
	if !s.admit(x) {
		return nil
	}
	vectors, _ := s.vectors(x.Texts, r.Requests[0].OutputDimensionality)
	var embeddings []object
	for _, v := range vectors {
		embeddings = append(embeddings, object{"values": v})
	}
	x.respond(http.StatusOK, encode(object{"embeddings": embeddings}))
	return nil
}
