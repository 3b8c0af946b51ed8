package modelapi_test

import (
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/internal/outbound/modelapi"
	"github.com/kalamdb/kalamdb-go/internal/outbound/modelapi/modeltest"
)

func mustFail(t *testing.T, err error) *modelapi.Error {
	t.Helper()
	e, ok := errors.AsType[*modelapi.Error](err)
	if !ok {
		t.Fatalf("got %v, want an *Error", err)
	}
	return e
}

func TestModel_Validate(t *testing.T) {
	for want, change := range map[string]func(*modelapi.Model){
		"api must":         func(m *modelapi.Model) { m.API = "OpenAI" },
		"base URL":         func(m *modelapi.Model) { m.URL = "host/v1" },
		"a query":          func(m *modelapi.Model) { m.URL += "?key=hidden" },
		"name must":        func(m *modelapi.Model) { m.Name = " " },
		"line break":       func(m *modelapi.Model) { m.Secret = "hidden\n" },
		"no embeddings":    func(m *modelapi.Model) { m.API, m.Dimensions = modelapi.Anthropic, 3 },
		"max_tokens":       func(m *modelapi.Model) { m.MaxTokens = -1 },
		"a JSON object":    func(m *modelapi.Model) { m.Options = "{} {}" },
		`member "stream",`: func(m *modelapi.Model) { m.Options = `{"stream": false}` },
	} {
		m := modelapi.Model{API: modelapi.OpenAI, URL: "https://models.example/v1", Name: "m"}
		change(&m)
		if got := fmt.Sprint(m.Validate()); !strings.Contains(got, want) || strings.Contains(got, "hidden") {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

func TestModel_Embed(t *testing.T) {
	texts := make([]string, 250)
	for i := range texts {
		texts[i] = fmt.Sprint("note <", i, ">")
	}
	for _, api := range slices.DeleteFunc(modelapi.APIs(), func(a modelapi.API) bool { return !a.CanEmbed() }) {
		s := modeltest.Start(t)
		m := s.Model(api)
		m.Name, m.Dimensions = "text-embedding-3-small", 8
		got, err := m.Embed(t.Context(), http.DefaultClient, texts, modelapi.Query)
		if err != nil || len(got.Vectors) != len(texts) || len(s.Requests()) != 3 {
			t.Fatalf("%s: %d vectors from %d requests, %v", api, len(got.Vectors), len(s.Requests()), err)
		}
		for i, v := range got.Vectors {
			if !slices.Equal(v, modeltest.Vector(texts[i], 8)) {
				t.Fatalf("%s: vector %d is of another text", api, i)
			}
		}
		if api == modelapi.Gemini && !strings.Contains(s.Requests()[0].Body, "RETRIEVAL_QUERY") {
			t.Error("Gemini didn't get the purpose")
		} else if api != modelapi.Gemini && got.Usage.InputTokens != 500 {
			t.Errorf("%s: %d tokens", api, got.Usage.InputTokens)
		}
		m.Name, m.Dimensions = "all-minilm", 384
		if _, err := m.Embed(t.Context(), http.DefaultClient, texts[:1], modelapi.Document); err != nil {
			t.Errorf("%s, a model with fixed dimensions: %v", api, err)
		}
		m.Secret = "sk-wrong"
		if _, err = m.Embed(t.Context(), http.DefaultClient, texts[:1], modelapi.Document); api != modelapi.Ollama {
			if e := mustFail(t, err); e.Retryable || e.BadInput || e.Message != "wrong API key: ***" {
				t.Errorf("%s, a wrong key: %+v", api, *e)
			}
		}
	}
	long := strings.Repeat("x", 200_000)
	if a, b := modelapi.BatchSize([]string{long, "a", long}), modelapi.BatchSize([]string{long + long, "a"}); a != 2 || b != 1 {
		t.Errorf("batches of long texts have %d and %d", a, b)
	}
}

func TestModel_Embed_RefusesWrongResponses(t *testing.T) {
	s := modeltest.Start(t)
	m := s.Model(modelapi.OpenAI)
	m.Dimensions = 2
	const first = `{"data":[{"index":0,"embedding":[1,2]}`
	for want, body := range map[string]string{
		"is 1 instead of 2":         first + `]}`,
		"repeated index, 0":         first + `,{"index":0,"embedding":[1,2]}]}`,
		"repeated index, 2":         first + `,{"index":2,"embedding":[1,2]}]}`,
		"3 dimensions instead of 2": first + `,{"index":1,"embedding":[1,2,3]}]}`,
		"empty vector":              first + `,{"index":1}]}`,
		"not a number":              first + `,{"index":1,"embedding":[1,null]}]}`,
		"finite numbers":            first + `,{"index":1,"embedding":[1,1e39]}]}`,
		"api and url":               `<html>`,
		"larger than":               strings.Repeat(" ", 2<<20),
		"no credit":                 `{"error":{"message":"no credit","code":402}}`,
	} {
		s.Fail(modeltest.Failure{Status: 200, Body: body})
		_, err := m.Embed(t.Context(), http.DefaultClient, []string{"a", "b"}, modelapi.Document)
		if e := mustFail(t, err); e.Retryable || !strings.Contains(e.Message, want) {
			t.Errorf("got %+v, want %s", *e, want)
		}
	}
}

func TestError(t *testing.T) {
	const quota = `{"error":{"code":429,"message":"m","status":"RESOURCE_EXHAUSTED","details":[` +
		`{"violations":[{"quotaId":"EmbedContentRequestsPerMinutePerProject"}]},{"retryDelay":"7.5s"}]}}`
	type failure = modeltest.Failure
	for _, c := range []struct {
		failure             failure
		retryable, badInput bool
		after               time.Duration
	}{
		{failure{}, true, false, 0},
		{failure{Status: 429, Header: http.Header{"Retry-After": {"2"}, "Retry-After-Ms": {"20"}}}, true, false, 20 * time.Millisecond},
		{failure{Status: 429, Code: "insufficient_quota"}, false, false, 0},
		{failure{Status: 429, Body: quota}, true, false, 7500 * time.Millisecond},
		{failure{Status: 429, Body: strings.Replace(quota, "PerMinute", "PerDay", 1)}, false, false, 7500 * time.Millisecond},
		{failure{Status: 429, Body: `{"error":{"details":{"error_code":"enforced_spend_limit_reached"}}}`}, false, false, 0},
		{failure{Status: 529, Header: http.Header{"Retry-After": {"3"}}}, true, false, 3 * time.Second},
		{failure{Status: 500, Header: http.Header{"X-Should-Retry": {"false"}}}, false, false, 0},
		{failure{Status: 400, Header: http.Header{"X-Should-Retry": {"true"}}}, true, false, 0},
		{failure{Status: 400, Message: strings.Repeat("x", 495) + modeltest.Secret}, false, true, 0},
		{failure{Status: 502, Body: "<html>\xff" + modeltest.Secret}, true, false, 0},
		{failure{Status: 307, Header: http.Header{"Location": {"/v1/embeddings"}}}, false, false, 0},
	} {
		s := modeltest.Start(t)
		s.Fail(c.failure)
		_, err := s.Model(modelapi.OpenAI).Embed(t.Context(), http.DefaultClient, []string{"a"}, modelapi.Document)
		if e := mustFail(t, err); e.Status != c.failure.Status || e.Retryable != c.retryable || e.BadInput != c.badInput ||
			e.RetryAfter != c.after || strings.Contains(e.Error(), "sk-") || len(s.Requests()) != 1 {
			t.Errorf("%+v gives %+v", c.failure, *e)
		}
	}
}
