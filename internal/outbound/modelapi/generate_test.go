package modelapi_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/internal/outbound/modelapi"
	"github.com/kalamdb/kalamdb-go/internal/outbound/modelapi/modeltest"
)

var (
	question = modelapi.Prompt{Messages: []modelapi.Message{{Role: "user", Text: "Weather?"}}}
	tools    = []modelapi.Tool{{Name: "now"}, {Name: "weather", Description: "of a city",
		Parameters: json.RawMessage(`{"type":"object","properties":{"city":{"type":"string"}}}`)}}
	calls = []modelapi.ToolCall{{Name: "weather", Arguments: `{"city":"Liège","id":9007199254740993}`}, {Name: "now", Arguments: "{}"}}
)

func ignore(modelapi.Delta) error { return nil }

func forEachAPI(t *testing.T, test func(*testing.T, *modeltest.Server, modelapi.Model)) {
	for _, api := range modelapi.APIs() {
		t.Run(string(api), func(t *testing.T) {
			s := modeltest.Start(t)
			test(t, s, s.Model(api))
		})
	}
}

func mustGenerate(t *testing.T, m modelapi.Model, p modelapi.Prompt) modelapi.Answer {
	t.Helper()
	var text, reasoning string
	a, err := m.Generate(t.Context(), http.DefaultClient, p, func(d modelapi.Delta) error {
		text, reasoning = text+d.Text, reasoning+d.Reasoning
		return nil
	})
	if err != nil || text != a.Text || reasoning != a.Reasoning {
		t.Fatalf("%s: %v, with the deltas %q and %q for %+v", m.API, err, text, reasoning, a)
	}
	return a
}

func withoutIDs(calls []modelapi.ToolCall) []modelapi.ToolCall {
	calls = slices.Clone(calls)
	for i := range calls {
		calls[i].ID, calls[i].Metadata = "", nil
	}
	return calls
}

func TestModel_Generate_WithTools(t *testing.T) {
	forEachAPI(t, func(t *testing.T, s *modeltest.Server, m modelapi.Model) {
		m.MaxTokens = 777
		if m.API == modelapi.Anthropic {
			m.Options = `{"thinking":{"type":"adaptive"}}`
		}
		s.Script(modeltest.Reply{Reasoning: "Hmm", Text: []string{"Let me ", "look 😀"}, ToolCalls: calls})
		p := modelapi.Prompt{Messages: slices.Clone(question.Messages), Tools: tools}
		a := mustGenerate(t, m, p)
		if a.Text != "Let me look 😀" || a.Reasoning != "Hmm" || a.Finish != modelapi.FinishToolCalls ||
			a.Usage != (modelapi.Usage{InputTokens: 10, OutputTokens: 5}) || !reflect.DeepEqual(withoutIDs(a.ToolCalls), calls) {
			t.Fatalf("got %+v", a)
		}
		var stored modelapi.Message
		if data, err := json.Marshal(a.Message); err != nil || json.Unmarshal(data, &stored) != nil {
			t.Fatal(err)
		}
		p.Messages = append(p.Messages, stored, modelapi.Message{Role: "tool", CallID: a.ToolCalls[1].ID, Text: "noon"},
			modelapi.Message{Role: "tool", CallID: a.ToolCalls[0].ID, Text: "rain"})
		p.NoToolCalls = true
		if a = mustGenerate(t, m, p); a.Text != "noon" || a.Finish != modelapi.FinishStop || a.State != nil {
			t.Errorf("after the results: %+v", a)
		}
		first, second := s.Requests()[0], s.Requests()[1]
		state := modeltest.Signature
		if m.API == modelapi.OpenAI || m.API == modelapi.Ollama {
			state = "Hmm"
		}
		for _, want := range []string{state, "9007199254740993", ":777", "rain"} {
			if !strings.Contains(second.Body, want) {
				t.Errorf("%s is missing from %s", want, second.Body)
			}
		}
		if len(first.Tools) != 2 || len(second.Tools) != 0 {
			t.Errorf("the model could call %v, and then %v", first.Tools, second.Tools)
		}
	})
}

// TestModel_Generate_RandomConversations checks that every API accepts any history, including calls that other APIs made,
// and gets all of its texts in order.
func TestModel_Generate_RandomConversations(t *testing.T) {
	s := modeltest.Start(t)
	for seed := range uint64(40) {
		random := rand.New(rand.NewPCG(seed, 0))
		p := modelapi.Prompt{Tools: tools}
		var want []string
		add := func(m modelapi.Message, mayBeEmpty bool) {
			if m.Text = []string{"", " \n"}[random.IntN(2)]; !mayBeEmpty || random.IntN(3) > 0 {
				m.Text = fmt.Sprint("#", len(p.Messages))
				if m.Role != "system" {
					want = append(want, m.Text)
				}
			}
			p.Messages = append(p.Messages, m)
		}
		for range 4 {
			for range random.IntN(5) {
				add(modelapi.Message{Role: []modelapi.Role{"system", "user", "assistant"}[random.IntN(3)]}, true)
			}
			add(modelapi.Message{Role: "user"}, false)
			s.Script(modeltest.Reply{Reasoning: []string{"", "Hmm"}[random.IntN(2)], ToolCalls: calls[:random.IntN(3)]})
			a := mustGenerate(t, s.Model(modelapi.APIs()[random.IntN(5)]), p)
			var got []string
			requests := s.Requests()
			for _, m := range requests[len(requests)-1].Messages {
				if m.Role != "system" {
					got = append(got, slices.DeleteFunc(strings.Fields(m.Text), func(word string) bool { return word[0] != '#' })...)
				}
			}
			if !slices.Equal(got, want) {
				t.Fatalf("seed %d: the service got %v, want %v", seed, got, want)
			}
			p.Messages = append(p.Messages, a.Message)
			for _, c := range a.ToolCalls {
				add(modelapi.Message{Role: "tool", CallID: c.ID, IsError: random.IntN(2) == 0}, true)
			}
		}
	}
}

func TestModel_Generate_Ends(t *testing.T) {
	forEachAPI(t, func(t *testing.T, s *modeltest.Server, m modelapi.Model) {
		text := []string{"a"}
		s.Script(modeltest.Reply{Text: text, ToolCalls: calls, Finish: modelapi.FinishLength})
		if a := mustGenerate(t, m, question); a.Finish != modelapi.FinishLength || a.ToolCalls != nil || a.Text != "a" {
			t.Errorf("at the token limit: %+v", a)
		}
		for want, reply := range map[string]modeltest.Reply{
			"ended before": {Text: text, Cut: true},
			"busy: ***":    {Text: text, Error: &modeltest.Failure{Status: 503, Message: "busy: " + modeltest.Secret}},
		} {
			s.Script(reply)
			_, err := m.Generate(t.Context(), http.DefaultClient, question, ignore)
			if e := mustFail(t, err); !e.Retryable || !strings.Contains(e.Message, want) {
				t.Errorf("got %+v, want %s", *e, want)
			}
		}
		s.Fail(modeltest.Failure{Status: 200, Body: "<html>"})
		if _, err := m.Generate(t.Context(), http.DefaultClient, question, ignore); !errors.Is(err, modelapi.ErrNotAStream) {
			t.Errorf("a web page: %v", err)
		}
		stop := errors.New("stop")
		if _, err := m.Generate(t.Context(), http.DefaultClient, question, func(modelapi.Delta) error { return stop }); !errors.Is(err, stop) {
			t.Errorf("an error of the caller: %v", err)
		}
		ctx, cancel := context.WithCancelCause(t.Context())
		defer cancel(nil)
		s.Script(modeltest.Reply{Text: []string{"a", "b"}, Before: func(piece int) {
			if piece == 1 {
				<-t.Context().Done()
			}
		}})
		if _, err := m.Generate(ctx, http.DefaultClient, question, func(modelapi.Delta) error {
			cancel(stop)
			return nil
		}); !errors.Is(err, stop) {
			t.Errorf("a cancelled call: %v", err)
		}
	})
}

func TestModel_Generate_Options(t *testing.T) {
	s := modeltest.Start(t)
	m := s.Model(modelapi.Gemini)
	m.URL, m.Name, m.MaxTokens, m.Options = m.URL+"/v1beta/", "models/g", 5, `{"generationConfig":{"seed":9007199254740993}}`
	mustGenerate(t, m, question)
	m = s.Model(modelapi.OpenAI)
	m.Name, m.MaxTokens, m.Options = "gpt-5", 5, `{"stream_options":null}`
	mustGenerate(t, m, question)
	if r := s.Requests(); r[0].Model != "g" || !strings.Contains(r[0].Body, `{"maxOutputTokens":5,"seed":9007199254740993}`) ||
		strings.Contains(r[1].Body, "stream_options") {
		t.Errorf("got %+v", r)
	}
}

func TestModel_Generate_RefusesWrongPrompts(t *testing.T) {
	s := modeltest.Start(t)
	type messages = []modelapi.Message
	user, result := question.Messages[0], modelapi.Message{Role: "tool", CallID: "1"}
	call := modelapi.Message{Role: "assistant", ToolCalls: []modelapi.ToolCall{{ID: "1", Name: "now"}}}
	for want, p := range map[string]modelapi.Prompt{
		"nothing to answer":  {Messages: messages{user, {Role: "assistant", Text: "a"}, {Role: "user"}}},
		`not "bot"`:          {Messages: messages{{Role: "bot"}}},
		"has no result":      {Messages: messages{user, call, user}},
		"doesn't follow":     {Messages: messages{result, user}},
		"more results":       {Messages: messages{user, call, result, result}},
		"not a valid name":   {Messages: messages{user}, Tools: []modelapi.Tool{{Name: "app.now"}}},
		"two tools":          {Messages: messages{user}, Tools: []modelapi.Tool{tools[0], tools[0]}},
		"of the type object": {Messages: messages{user}, Tools: []modelapi.Tool{{Name: "a", Parameters: []byte("{}")}}},
	} {
		_, err := s.Model(modelapi.OpenAI).Generate(t.Context(), http.DefaultClient, p, ignore)
		if e := mustFail(t, err); !e.BadInput || e.Status != 0 || !strings.Contains(e.Message, want) {
			t.Errorf("got %+v, want %s", *e, want)
		}
	}
}
