// Package modelapi speaks the HTTP APIs of language and embedding models, as described in
// docs/format/model-apis.md. It never sends the same request twice, and uses the caller's HTTP
// client, so the caller decides which hosts may be reached, how long to wait and when to retry. It
// has no state and starts no goroutines.
package modelapi

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"
)

// API is the name of a protocol.
type API string

// The supported protocols.
const (
	OpenAI          API = "openai" // Chat Completions, which many other services copy
	OpenAIResponses API = "openai-responses"
	Anthropic       API = "anthropic"
	Gemini          API = "gemini"
	Ollama          API = "ollama"
)

// APIs returns all supported protocols.
func APIs() []API { return []API{OpenAI, OpenAIResponses, Anthropic, Gemini, Ollama} }

// CanEmbed reports whether the protocol has embeddings.
func (a API) CanEmbed() bool { return a != Anthropic }

const maxOptionBytes = 16 << 10

// reservedOptions are the members of requests that Model.Options must not replace.
var reservedOptions = []string{"model", "input", "messages", "content", "contents", "requests",
	"stream", "tools", "encoding_format", "n", "background", "system", "instructions",
	"systemInstruction"}

// Model is a model at a service.
type Model struct {
	API    API
	URL    string // the base URL, such as https://api.openai.com/v1
	Name   string // the service's name for the model
	Secret string // the API key, if the service needs one
	// Dimensions is the length of the model's vectors. With 0, Embed accepts any length.
	Dimensions int
	// MaxTokens limits the length of an answer. With 0, the service's default applies.
	MaxTokens int
	// Options is empty or a JSON object, which is merged into each request.
	Options string
	// Headers is empty or a JSON object, and Query is a URL's query. If a value in them has {secret},
	// the secret goes there instead of into the API's usual header.
	Headers, Query string
}

// Validate returns an error that names the first invalid field. It never contains the secret.
func (m Model) Validate() error {
	u, err := url.Parse(m.URL)
	switch {
	case !slices.Contains(APIs(), m.API):
		return fmt.Errorf("api must be openai, openai-responses, anthropic, gemini or ollama, "+
			"not %.40q", m.API)
	case err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Hostname() == "":
		return errors.New("url must be the service's base URL, such as 'https://api.openai.com/v1'")
	case u.User != nil || strings.ContainsAny(m.URL, "?#"):
		return errors.New("url must not have a user, a query or a fragment; use the options secret " +
			"and query")
	case strings.TrimSpace(m.Name) == "":
		return errors.New("name must be the service's name for the model, such as " +
			"'text-embedding-3-small'")
	case strings.ContainsFunc(m.Secret, func(r rune) bool { return r <= ' ' || r > '~' }):
		return errors.New("secret has a space, a line break or a character that is not ASCII; " +
			"give only the API key")
	case m.Dimensions < 0:
		return fmt.Errorf("dimensions must be positive, not %d", m.Dimensions)
	case m.Dimensions > 0 && !m.API.CanEmbed():
		return fmt.Errorf("the %s API has no embeddings; remove dimensions", m.API)
	case m.MaxTokens < 0:
		return fmt.Errorf("max_tokens must be positive, not %d", m.MaxTokens)
	}
	_, err = m.options()
	_, ofHeaders := m.headers()
	_, ofQuery := m.query()
	return cmp.Or(err, ofHeaders, ofQuery)
}

// object is a JSON object in a request.
type object = map[string]any

func (m Model) options() (options object, err error) {
	if m.Options == "" {
		return nil, nil
	}
	if len(m.Options) > maxOptionBytes {
		return nil, fmt.Errorf("options must not be longer than %d bytes", maxOptionBytes)
	}
	d := json.NewDecoder(strings.NewReader(m.Options))
	d.UseNumber() // a seed may not fit a float64
	if !json.Valid([]byte(m.Options)) || d.Decode(&options) != nil || options == nil {
		return nil, errors.New(`options must be a JSON object, such as '{"temperature": 0.2}'`)
	}
	for _, name := range reservedOptions {
		if _, ok := options[name]; ok {
			return nil, fmt.Errorf("options must not have the member %q, which the server controls", name)
		}
	}
	return options, nil
}

// merge adds options to a request. Objects are merged, and null removes a member.
func merge(request, options object) object {
	for name, option := range options {
		have, haveObject := request[name].(object)
		switch more, isObject := option.(object); {
		case option == nil:
			delete(request, name)
		case haveObject && isObject:
			merge(have, more)
		default:
			request[name] = option
		}
	}
	return request
}

// marshal is json.Marshal without the escapes for HTML.
func marshal(v any) ([]byte, error) {
	var b bytes.Buffer
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false)
	err := e.Encode(v)
	return bytes.TrimSpace(b.Bytes()), err
}
