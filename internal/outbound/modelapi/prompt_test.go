package modelapi_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/internal/outbound/modelapi"
	"github.com/kalamdb/kalamdb-go/internal/outbound/modelapi/modeltest"
)

func lastRequest(s *modeltest.Server) modeltest.Request { return s.Requests()[len(s.Requests())-1] }

func TestModel_Generate_Files(t *testing.T) {
	with := func(mediaType, data string) modelapi.Prompt {
		return modelapi.Prompt{Messages: []modelapi.Message{{Role: "user", Files: []modelapi.File{{MediaType: mediaType, Data: []byte(data)}}}}}
	}
	forEachAPI(t, func(t *testing.T, s *modeltest.Server, m modelapi.Model) {
		refuses := func(p modelapi.Prompt) {
			t.Helper()
			if _, err := m.Generate(t.Context(), http.DefaultClient, p, ignore); mustFail(t, err).Kind != modelapi.FileRefused {
				t.Errorf("got %#v", err)
			}
		}
		for mediaType, data := range map[string]string{"image/png": modeltest.PNG, "image/jpeg": modeltest.PNG,
			"application/pdf": modeltest.PDF} {
			p := with(mediaType, data)
			if m.API == modelapi.Ollama && data == modeltest.PDF {
				refuses(p)
				continue
			}
			mustGenerate(t, m, p)
			p.Messages = []modelapi.Message{p.Messages[0], question.Messages[0], p.Messages[0]}
			mustGenerate(t, m, p)
			if got := lastRequest(s).Messages[0]; got.Text != "Weather?" || len(got.Files) != 2 || string(got.Files[1].Data) != data {
				t.Errorf("%s: got %+v", mediaType, got)
			}
		}
		if a := mustGenerate(t, m, with("text/csv", "\uFEFFa,b")); !strings.Contains(a.Text, "\na,b\n") {
			t.Errorf("a text file: %q", a.Text)
		}
		refuses(with("text/plain", "\xff\xfea\x00"))
		refuses(with("application/zip", "PK"))
		refuses(with("image/png", "damaged"))
		refuses(with("image/png", modeltest.PNG+strings.Repeat("x", modelapi.MaxFileBytes)))
		for status, message := range map[int]string{500: "image input is not supported", 400: "unsupported content[].type"} {
			s.Fail(modeltest.Failure{Status: status, Message: message}) // as llama.cpp does
			refuses(with("image/png", modeltest.PNG))
		}
		m.Name = modeltest.TextOnly
		refuses(with("image/png", modeltest.PNG))
	})
}

func TestModel_Generate_Schema(t *testing.T) {
	const schema = `{"type": "object", "required": ["why"], "properties": { "why" : {"type": "string"} ,
		"minimum": {"type": "array", "items": {"type": "object", "properties": {"n": {"type": "integer", "minimum": 1}}}}}}`
	s := modeltest.Start(t)
	for _, c := range []struct {
		api              modelapi.API
		name             string
		alone, withTools bool // the service enforces it
	}{
		{modelapi.OpenAI, "gpt-5", true, true}, {modelapi.OpenAI, "local", true, false}, {modelapi.OpenAI, "deepseek", false, false},
		{modelapi.OpenAIResponses, "gpt-5", true, true}, {modelapi.Anthropic, "m", true, true},
		{modelapi.Gemini, "gemini-3", true, true}, {modelapi.Gemini, "gemini-2.5", true, false}, {modelapi.Ollama, "m", true, false},
	} {
		m := s.Model(c.api)
		m.Name = c.name
		for i, enforced := range []bool{c.alone, c.withTools} {
			mustGenerate(t, m, modelapi.Prompt{Messages: question.Messages, Tools: tools[:i], Schema: json.RawMessage(schema)})
			if r := lastRequest(s); len(r.Tools) != i || !strings.Contains(r.Messages[0].Text, schema) || (r.Schema != "") != enforced ||
				enforced && !strings.Contains(r.Body, `{"why":{"type":"string"},"minimum":{`) {
				t.Errorf("%+v with %d tools: %s", c, i, r.Body)
			}
		}
	}
	for _, odd := range []string{`true`, `null`, `{"properties":1,"items":[1],"anyOf":"a","$defs":[null,2]}`, `{"type":"array"}`} {
		mustGenerate(t, s.Model(modelapi.OpenAI), modelapi.Prompt{Messages: question.Messages, Schema: json.RawMessage(odd)})
	}
}

// laterTurn returns a conversation in which a message with one call occurs twice.
func laterTurn(m modelapi.Message) modelapi.Prompt {
	user, result := question.Messages[0], modelapi.Message{Role: "tool", CallID: m.ToolCalls[0].ID, Text: "rain"}
	return modelapi.Prompt{Tools: tools, Messages: []modelapi.Message{user, m, result, user, m, result, user}}
}

func TestModel_Generate_EarlierReasoning(t *testing.T) {
	forEachAPI(t, func(t *testing.T, s *modeltest.Server, m modelapi.Model) {
		s.Script(modeltest.Reply{Reasoning: "Hmm", ToolCalls: calls[:1]})
		a := mustGenerate(t, m, question)
		if len(a.Thoughts) != 1 || a.Thoughts[0].Text != "Hmm" {
			t.Fatalf("got %+v", a)
		}
		stored, _ := json.Marshal(a.Message)
		sent := func(m modelapi.Model, old, edited string) string {
			var message modelapi.Message
			if err := json.Unmarshal(bytes.ReplaceAll(stored, []byte(old), []byte(edited)), &message); err != nil {
				t.Fatal(err)
			}
			mustGenerate(t, m, laterTurn(message))
			return lastRequest(s).Body
		}
		want := modeltest.Signature
		if m.API == modelapi.OpenAI || m.API == modelapi.Ollama {
			want = "Hmm"
		}
		if body := sent(m, "", ""); !strings.Contains(body, want) {
			t.Errorf("%s is missing from %s", want, body)
		}
		const signature = `"` + modeltest.Signature + `"`
		for _, edit := range [][2]string{{signature, `"edited"`}, {signature, `{"url":"edited"}`}, {signature, signature + `,"itemId":"edited"`},
			{`"weather"`, `"edited name"`}, {`"call_`, `"edited id`}} {
			if body := sent(m, edit[0], edit[1]); strings.Contains(body, "edited") {
				t.Errorf("%s: the service accepted %s", edit, body)
			}
		}
		for _, m.Name = range []string{"another", "deepseek", "mistral"} {
			if body := sent(m, "", ""); strings.Contains(body, want) {
				t.Errorf("%s got %s", m.Name, body)
			}
		}
	})
}

func TestModel_Generate_AdaptsOnlyOnce(t *testing.T) {
	s := modeltest.Start(t)
	m := s.Model(modelapi.Anthropic)
	s.Script(modeltest.Reply{Reasoning: "Hmm", ToolCalls: calls[:1]})
	p := laterTurn(mustGenerate(t, m, question).Message)
	p.Messages, p.Schema = p.Messages[:6], json.RawMessage(`{"type":"string"}`) // the second call is of the current turn
	s.OnRequest(func(modeltest.Request) *modeltest.Failure {
		return &modeltest.Failure{Status: 400, Message: "schema, signature"}
	})
	_, err := m.Generate(t.Context(), http.DefaultClient, p, ignore)
	if !mustFail(t, err).BadInput || len(s.Requests()) != 5 || strings.Contains(lastRequest(s).Body, modeltest.Signature) {
		t.Errorf("%v after %d requests", err, len(s.Requests()))
	}
}

// After a refusal, reasoning stays out of later requests. Each would otherwise be refused first, and lose the newer reasoning too.
func TestModel_Generate_RemembersARefusal(t *testing.T) {
	s := modeltest.Start(t)
	m, p := s.Model(modelapi.Anthropic), question
	for turn := range 4 {
		if s.Script(modeltest.Reply{Reasoning: fmt.Sprint("Hmm", turn), Text: []string{"Rain."}}); turn == 1 {
			s.Fail(modeltest.Failure{Status: 400, Message: "invalid signature"})
		}
		p.Messages = append(slices.Clip(p.Messages), mustGenerate(t, m, p).Message, question.Messages[0])
	}
	if body := lastRequest(s).Body; len(s.Requests()) != 5 || strings.Contains(body, "Hmm0") || strings.Count(body, "Hmm") != 2 {
		t.Errorf("request %d was %s", len(s.Requests()), body)
	}
}

func TestModel_Generate_ShowReasoning(t *testing.T) {
	p := modelapi.Prompt{Messages: question.Messages, ShowReasoning: true}
	for api, want := range map[modelapi.API]string{modelapi.OpenAIResponses: `"summary":"auto"`, modelapi.Gemini: `"includeThoughts":true`} {
		s := modeltest.Start(t)
		s.Fail(modeltest.Failure{Status: 400, Message: "Your organization must be verified to generate reasoning summaries."})
		mustGenerate(t, s.Model(api), p)
		if r := s.Requests(); len(r) != 2 || !strings.Contains(r[0].Body, want) || strings.Contains(r[1].Body, want) {
			t.Errorf("%s got %+v", api, r)
		}
	}
}

func TestModel_Generate_CacheBreakpoints(t *testing.T) {
	s := modeltest.Start(t)
	p := modelapi.Prompt{Messages: []modelapi.Message{{Role: "user", Text: "a"}, {Role: "assistant", Text: "b"}, {Role: "user", Text: "c"}}}
	const explicit = `{"prompt_cache_breakpoint":{"mode":"explicit"},"text":"a",`
	for api, test := range map[modelapi.API]struct{ options, want string }{
		modelapi.Anthropic:       {`{"cache_control":{"type":"ephemeral"}}`, `{"cache_control":{"type":"ephemeral"},"text":"b",`},
		modelapi.OpenAI:          {`{"prompt_cache_options":{"mode":"implicit"}}`, explicit},
		modelapi.OpenAIResponses: {`{"prompt_cache_options":{"mode":"implicit"}}`, explicit},
	} {
		m := s.Model(api)
		if mustGenerate(t, m, p); strings.Contains(lastRequest(s).Body, "cache") {
			t.Errorf("%s without options: %s", api, lastRequest(s).Body)
		}
		m.Options = test.options
		if mustGenerate(t, m, p); !strings.Contains(lastRequest(s).Body, test.want) {
			t.Errorf("%s: %s", api, lastRequest(s).Body)
		}
	}
}

func TestModel_HeadersAndQuery(t *testing.T) {
	s := modeltest.Start(t)
	m := s.Model(modelapi.Gemini) // whose path has a query already
	m.Headers, m.Query = `{"x-title": "An app"}`, "v=a%26b&alt=json"
	mustGenerate(t, m, question)
	if r := lastRequest(s); r.Header.Get("X-Title") != "An app" || r.Query.Get("v") != "a&b" {
		t.Errorf("got %v and %v", r.Header, r.Query)
	}
	m = s.Model(modelapi.Ollama)
	m.Secret, m.Query = "hidden&+", "key={secret}"
	s.OnRequest(func(r modeltest.Request) *modeltest.Failure {
		return &modeltest.Failure{Status: 404, Message: r.Query.Encode()}
	})
	if _, err := m.Generate(t.Context(), http.DefaultClient, question, ignore); mustFail(t, err).Message != "key=***" {
		t.Errorf("got %v", err)
	}
	for _, wrong := range [][2]string{{`{"a": "hidden\r\nb: c"}`}, {`{"a: hidden": ""}`}, {`{"HOST": "hidden"}`}, {`{"Content-Length": "1"}`},
		{`{"a": "", "A": ""}`}, {`{"api-key": "hidden"}`}, {`{"a": "Bearer hidden"}`}, {`{"a": 1}`}, {"null"}, {"a: hidden"},
		{1: "key=hidden"}, {1: "a=%hidden"}, {1: `{"a":"hidden"}`}, {1: "a=b\nhidden"}} {
		m.Headers, m.Query = wrong[0], wrong[1]
		if err := m.Validate(); err == nil || strings.Contains(err.Error(), "hidden") {
			t.Errorf("%q gives %v", wrong, err)
		}
	}
}
