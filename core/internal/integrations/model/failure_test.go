package model

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/internal/outbound/modelapi"
)

// These tests are inside the package so that they need no database for each message.

func loggingHandle(role ident.Role) (*Handle, *bytes.Buffer) {
	log := new(bytes.Buffer)
	h := &Handle{Definition: Definition{Name: "chat", API: "openai", RemoteName: "acme-2"},
		service: &Service{deps: Dependencies{Logger: slog.New(slog.NewTextHandler(log, nil))}}}
	h.caller.Payer.Role = role
	return h, log
}

func TestHandle_Fault_saysWhatToDo(t *testing.T) {
	const rename, newAPI = "ALTER MODEL chat SET (name = '...')", "ALTER MODEL chat SET (api = 'openai-responses')"
	const tools = "Function tools with reasoning_effort are not supported for acme-2 in /v1/chat/completions"
	for _, c := range []struct {
		name          string
		status        int
		code, message string
		advice        string
	}{
		{"OpenAI", 404, "model_not_found", "This model has been shut down", rename},
		{"Azure", 404, "DeploymentNotFound", "The API deployment for this resource does not exist", rename},
		{"Anthropic", 404, "not_found_error", "model: acme-2", rename},
		{"Gemini", 404, "NOT_FOUND", "models/acme-2 is not found for API version v1beta", rename},
		{"Ollama", 404, "", "model 'acme-2' not found", rename},
		{"NVIDIA", 410, "", "The model 'acme-2' has reached its end of life", rename},
		{"Groq", 400, "model_decommissioned", "The model has been decommissioned", rename},
		{"Mistral", 400, "1500", "Invalid model: acme-2", rename},
		{"DeepSeek", 400, "invalid_request_error", "Model Not Exist", rename},
		{"OpenRouter", 400, "", "acme-2 is not a valid model ID", rename},
		{"tools", 400, "invalid_request_error", tools, newAPI},
		{"a wrong URL", 404, "", "404 page not found", "check its api, url and name"},
		{"a wrong key", 401, "invalid_api_key", "Incorrect API key provided", "SET (secret = '...')"},
		{"a quoted refusal", 400, "", "Invalid value: " + tools, ""},
		{"an unknown cause", 400, "", "Unsupported parameter: 'top_k'", ""},
	} {
		for _, role := range []ident.Role{ident.RoleDBA, ident.RoleUser} {
			h, log := loggingHandle(role)
			e := &modelapi.Error{Status: c.status, Code: c.code, Message: c.message, BadInput: c.status == 400}
			h.noteEmbedFailure(e, []string{"Is this model supported?"})
			err, code := h.Fault(e), fault.PreconditionFailed
			if c.advice == "" {
				code = fault.InvalidParameter
			}
			shows := func(text string) bool { return strings.Contains(text, c.message) && strings.Contains(text, c.advice) }
			if !fault.Is(err, code) || shows(err.Error()) != (role == ident.RoleDBA) ||
				strings.Contains(err.Error(), "too long") || !shows(log.String()) {
				t.Errorf("%s: a %v gets %v, and the log has %s", c.name, role, err, log)
			}
		}
	}
}

func TestHandle_Fault_logsNoTextOfAUser(t *testing.T) {
	says := func(text string) modelapi.Message { return modelapi.Message{Role: modelapi.RoleUser, Text: text} }
	attaches := func(mediaType string) modelapi.Message {
		return modelapi.Message{Files: []modelapi.File{{Name: "biopsy", MediaType: mediaType, Data: []byte("Zoltan")}}}
	}
	for _, c := range []struct {
		name          string
		input         modelapi.Message
		status        int
		message, want string
	}{
		{"common words", says("The tool is not in this model"), 400,
			"This model does not take a frobnicator", "This model does not take a frobnicator"},
		{"a name", says("Zoltan"), 400, "Invalid value: 'ZOLTAN'.", "Invalid value: '[...]'."},
		{"a sentence of common words", says("it was all too long"), 400, "Bad input: it was all too long", "Bad input: [...]"},
		{"escapes", says("Hi\nZoltan Müller 🙂"), 400, `got 'Hi\nZoltan M\u00fcller 🙂' M%C3%BCller`, "got '[...]"},
		{"a shortened text", says("password hunter2000"), 422, "input='passw...er2000' hunt…", "input='[...]"},
		{"a tool call", modelapi.Message{ToolCalls: []modelapi.ToolCall{{Arguments: `{"pin":4711}`}}}, 400,
			`Invalid arguments {"pin":4711}`, `Invalid arguments {"[...]}`},
		{"a text file", attaches("text/plain"), 400, "odd file biopsy: Zoltan", "odd file [...]"},
		{"a PDF", attaches("application/pdf"), 400, "Invalid text: carcinoma", "Invalid text: [...]"},
		{"the model's output", says("Translate Krebs"), 500, "Failed to parse: cancer", "Failed to parse: [...]"},
		{"output in a stream", says("Translate Krebs"), 0, "Failed to parse: cancer", "Failed to parse: [...]"},
	} {
		h, _ := loggingHandle(ident.RoleUser)
		e := &modelapi.Error{Status: c.status, Message: c.message}
		h.noteGenerateFailure(e, modelapi.Prompt{Messages: []modelapi.Message{c.input}}, c.status == 0)
		if got := h.loggedMessage(e); got != c.want {
			t.Errorf("%s: logged %q, want %q", c.name, got, c.want)
		}
		if got := h.loggedMessage(&modelapi.Error{Message: "Invalid name Quentin"}); got != "Invalid name [...]" {
			t.Errorf("%s: logged %q for a request whose input is unknown", c.name, got)
		}
	}
}
