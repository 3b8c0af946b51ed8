package modelapi_test

import (
	"fmt"
	"net/http"
	"testing"

	"github.com/kalamdb/kalamdb-go/internal/outbound/modelapi"
	"github.com/kalamdb/kalamdb-go/internal/outbound/modelapi/modeltest"
)

func TestError_Kind(t *testing.T) {
	const large, filtered, balance = modelapi.TooLarge, modelapi.Filtered, modelapi.NoBalance
	s := modeltest.Start(t)
	m := s.Model(modelapi.OpenAI)
	for _, c := range []struct {
		service       string
		status        int
		code, message string
		want          modelapi.Kind
	}{
		{"OpenAI, Azure", 400, "context_length_exceeded", "", large},
		{"OpenAI", 400, "max_tokens_per_request", "", large},
		{"OpenAI", 429, "rate_limit_exceeded", "Request too large for m", large},
		{"OpenAI", 400, "invalid_prompt", "your prompt was flagged", filtered},
		{"OpenAI", 429, "insufficient_quota", "", balance},
		{"Azure", 400, "content_filter", "", filtered},
		{"Azure, a blocked account", 403, "Forbidden", "may violate our content policy", ""},
		{"Anthropic", 400, "", "prompt is too long: 9 tokens > 8 maximum", large},
		{"Anthropic", 400, "", "input length and `max_tokens` exceed context limit", large},
		{"Anthropic", 400, "", "blocked by content filtering policy", filtered},
		{"Anthropic", 400, "", "Your credit balance is too low", balance},
		{"Anthropic", 400, "", "You have reached your specified API usage limits", balance},
		{"Gemini", 400, "", "input token count (9) exceeds the maximum", large},
		{"Gemini", 429, "", "Your prepayment credits are depleted", balance},
		{"Gemini", 429, "", "Your project has exceeded its monthly spending cap", balance},
		{"Gemini, a rate limit", 429, "", "check your plan and billing details", ""},
		{"OpenRouter, DeepSeek, Mistral, vLLM", 400, "", "maximum context length", large},
		{"OpenRouter, DeepSeek", 402, "", "", balance},
		{"OpenRouter", 403, "", "Key limit exceeded", balance},
		{"OpenRouter", 403, "", "Your input was flagged", filtered},
		{"DeepSeek", 400, "", "Content Exists Risk", filtered},
		{"Groq", 400, "", "reduce the length of the messages", large},
		{"Groq", 413, "rate_limit_exceeded", "", large},
		{"Groq", 400, "blocked_api_access", "", balance},
		{"Mistral", 400, "", "Too many tokens in batch", large},
		{"vLLM", 400, "", "longer than the maximum model length", large},
		{"llama.cpp", 400, "exceed_context_size_error", "", large},
		{"llama.cpp", 500, "", "input (767 tokens) is too large", large},
		{"llama.cpp, when busy", 500, "", "Context size has been exceeded.", ""},
		{"Ollama", 400, "", "input length exceeds the context length", large},
		{"a rate limit with advice", 429, "", "wait, or reduce the length of prompts", ""},
		{"a quoted question", 400, "", "invalid: 'Your credit balance is too low insufficient_quota'", ""},
		{"a gateway's timeout", 504, "", "context deadline exceeded", ""},
	} {
		body := fmt.Sprintf(`{"error":{"code":%d,"type":%q,"message":%q}}`, c.status, c.code, c.message+".")
		for _, f := range []modeltest.Failure{{Status: c.status, Body: body}, {Status: 200, Body: ": wait\n\ndata: " + body + "\n\n"}} {
			s.Fail(f)
			_, err := m.Generate(t.Context(), http.DefaultClient, question, ignore)
			if e := mustFail(t, err); e.Kind != c.want || e.Retryable != (c.want == "" && c.status >= 429) ||
				c.want != "" && e.BadInput == (c.want == balance) {
				t.Errorf("%s: %s gives %#v", c.service, f.Body, *e)
			}
		}
	}
	s.Fail(modeltest.Failure{Status: 400, Body: `{"error":{"message":"failed","metadata":{"raw":"prompt is too long"}}}`},
		modeltest.Failure{Status: 402, Header: http.Header{"Retry-After": {"1"}}})
	for _, want := range []modelapi.Kind{large, ""} {
		_, err := m.Embed(t.Context(), http.DefaultClient, []string{"a"}, modelapi.Document)
		if e := mustFail(t, err); e.Kind != want || e.Retryable != (want == "") {
			t.Errorf("OpenRouter: %#v", *e)
		}
	}
}

func TestModel_Generate_FullContext(t *testing.T) {
	forEachAPI(t, func(t *testing.T, s *modeltest.Server, m modelapi.Model) {
		s.SetContext(3)
		_, err := m.Generate(t.Context(), http.DefaultClient, modelapi.Prompt{Messages: question.Messages, NoTruncation: true}, ignore)
		if e := mustFail(t, err); e.Kind != modelapi.TooLarge || len(s.Requests()) != 1 {
			t.Errorf("got %#v after %d requests", *e, len(s.Requests()))
		}
	})
	s := modeltest.Start(t)
	m := s.Model(modelapi.OpenAI)
	for _, m.MaxTokens = range []int{0, 5, 100} {
		s.Script(modeltest.Reply{Finish: modelapi.FinishLength})
		if a := mustGenerate(t, m, question); a.ContextFull != (m.MaxTokens == 100) {
			t.Errorf("5 of %d tokens: %+v", m.MaxTokens, a)
		}
	}
}
