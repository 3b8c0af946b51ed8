// Package modeltest has a local stand-in for the services of language and embedding models. It
// refuses the requests that they refuse. Its goroutines end with the test.
package modeltest

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/kalamdb/kalamdb-go/internal/outbound/modelapi"
)

// Secret is the API key that a Server demands, except as Ollama.
const Secret = "sk-test-4f9c1e7ab2"

// Server speaks all APIs. It is safe for concurrent use.
type Server struct {
	// Host is the server's address with its port.
	Host string

	mu         sync.Mutex
	dimensions int
	context    int
	failures   []Failure
	requests   []Request
	hook       func(Request) *Failure
	replies    []Reply
	responder  func(Request) Reply
}

// Request is a request that the server received.
type Request struct {
	API   modelapi.API // OpenAI for the embeddings of both of its APIs
	Model string
	Texts []string // to embed
	// Messages and Tools, which has names, are of a request for an answer. Tools is empty if the
	// request forbids calls.
	Messages []modelapi.Message
	Tools    []string
	Schema   string // that the answer must match, as JSON
	Header   http.Header
	Query    url.Values
	Body     string
}

// Failure is a scripted response.
type Failure struct {
	// Status 0 closes the connection without a response.
	Status int
	Header http.Header
	// Code and Message are sent in the API's format for errors, unless there is a Body.
	Code, Message string
	Body          string
}

type object = map[string]any

// Start starts a server whose vectors have 384 dimensions, unless a request asks for others.
func Start(t testing.TB) *Server {
	t.Helper()
	s, stop := Listen()
	t.Cleanup(stop)
	return s
}

// Listen is Start for a program that is not a test. The caller must call stop.
func Listen() (s *Server, stop func()) {
	s = &Server{dimensions: 384}
	server := httptest.NewServer(http.HandlerFunc(s.serve))
	s.Host = server.Listener.Addr().String()
	return s, func() {
		server.CloseClientConnections()
		server.Close()
	}
}

// URL returns the base URL of an API.
func (s *Server) URL(api modelapi.API) string {
	if api == modelapi.OpenAI || api == modelapi.OpenAIResponses {
		return "http://" + s.Host + "/v1"
	}
	return "http://" + s.Host
}

// Model returns a model at this server.
func (s *Server) Model(api modelapi.API) modelapi.Model {
	return modelapi.Model{API: api, URL: s.URL(api), Name: "test-model", Secret: Secret}
}

// SetDimensions sets the length of vectors for requests that don't ask for one.
func (s *Server) SetDimensions(n int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.dimensions = n
}

// Fail makes the next valid requests fail, one for each failure.
func (s *Server) Fail(failures ...Failure) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.failures = append(s.failures, failures...)
}

// OnRequest sets a function that is called before the response to each valid request. It may block
// to delay the response, and returns nil for the normal one.
func (s *Server) OnRequest(hook func(Request) *Failure) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.hook = hook
}

// Requests returns the valid requests so far, including those that were made to fail.
func (s *Server) Requests() []Request {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.requests)
}

// exchange is a request with the means to respond to it.
type exchange struct {
	Request
	w http.ResponseWriter
	r *http.Request

	files []modelapi.File // of the message that is being read
}

func (s *Server) serve(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body)
	if err != nil {
		return // the client is gone
	}
	x := &exchange{Request: Request{Body: string(body), Header: r.Header, Query: r.URL.Query()},
		w: w, r: r}
	handle := s.route(x)
	switch {
	case handle == nil || r.Method != http.MethodPost:
		http.NotFound(w, r)
	case x.API != modelapi.Ollama && x.key() != Secret:
		x.refuseKey()
	default:
		if err := handle(x); err != nil {
			x.fail(Failure{Status: http.StatusBadRequest, Message: err.Error()})
		}
	}
}

// route sets the API of a request, and returns its handler, whose error means a bad request.
func (s *Server) route(x *exchange) func(*exchange) error {
	path := x.r.URL.Path
	if rest, ok := strings.CutPrefix(path, "/v1beta/models/"); ok {
		x.Model, path, _ = strings.Cut(rest, ":")
	}
	route := map[string]struct {
		api    modelapi.API
		handle func(*exchange) error
	}{
		"/v1/embeddings":     {modelapi.OpenAI, s.embedOpenAI},
		"/api/embed":         {modelapi.Ollama, s.embedOllama},
		"/api/show":          {modelapi.Ollama, showOllama},
		"batchEmbedContents": {modelapi.Gemini, s.embedGemini},

		"/v1/chat/completions":  {modelapi.OpenAI, s.chat(parseOpenAI, streamOpenAI)},
		"/v1/responses":         {modelapi.OpenAIResponses, s.chat(parseResponses, streamResponses)},
		"/v1/messages":          {modelapi.Anthropic, s.chat(parseAnthropic, streamAnthropic)},
		"streamGenerateContent": {modelapi.Gemini, s.chat(parseGemini, streamGemini)},
		"/api/chat":             {modelapi.Ollama, s.chat(parseOllama, streamOllama)},
	}[path]
	x.API = route.api
	return route.handle
}

// admit records a valid request, and reports whether it gets the normal response.
func (s *Server) admit(x *exchange) bool {
	s.mu.Lock()
	s.requests = append(s.requests, x.Request)
	hook := s.hook
	var failure *Failure
	if len(s.failures) > 0 {
		failure, s.failures = &s.failures[0], s.failures[1:]
	}
	s.mu.Unlock()
	if hook != nil {
		failure = cmp.Or(failure, hook(x.Request))
	}
	if failure != nil {
		x.fail(*failure)
	}
	return failure == nil
}

func (x *exchange) key() string {
	bearer := strings.TrimPrefix(x.r.Header.Get("Authorization"), "Bearer ")
	switch x.API {
	case modelapi.Anthropic:
		return cmp.Or(x.r.Header.Get("X-Api-Key"), bearer)
	case modelapi.Gemini:
		return x.r.Header.Get("X-Goog-Api-Key")
	}
	return cmp.Or(bearer, x.r.Header.Get("Api-Key")) // the latter is Azure's
}

func (x *exchange) refuseKey() {
	f := Failure{Status: http.StatusUnauthorized, Message: "wrong API key: " + x.key()}
	if x.API == modelapi.Gemini {
		f = Failure{Status: http.StatusBadRequest, Body: encode(object{"error": object{"code": 400,
			"message": f.Message, "status": "INVALID_ARGUMENT", "details": []object{{
				"@type": "type.googleapis.com/google.rpc.ErrorInfo", "reason": "API_KEY_INVALID"}}}})}
	}
	x.fail(f)
}

// decode reads the request's body, and refuses unknown members.
func (x *exchange) decode(into any) error {
	d := json.NewDecoder(strings.NewReader(x.Body))
	d.DisallowUnknownFields()
	return d.Decode(into)
}

func (x *exchange) respond(status int, body string) {
	x.w.Header().Set("Content-Type", "application/json")
	x.w.WriteHeader(status)
	fmt.Fprint(x.w, body)
}

func (x *exchange) fail(f Failure) {
	if f.Status == 0 {
		panic(http.ErrAbortHandler)
	}
	maps.Copy(x.w.Header(), f.Header)
	x.respond(f.Status, cmp.Or(f.Body, encode(errorBody(x.API, f))))
}

func errorBody(api modelapi.API, f Failure) object {
	message := cmp.Or(f.Message, "a scripted failure")
	kind := cmp.Or(f.Code, "invalid_request_error")
	if f.Code == "" && (f.Status >= 500 || f.Status == http.StatusTooManyRequests) {
		kind = "api_error"
	}
	switch api {
	case modelapi.Anthropic:
		return object{"type": "error", "error": object{"type": kind, "message": message}}
	case modelapi.Gemini:
		return object{"error": object{"code": f.Status, "status": f.Code, "message": message}}
	case modelapi.Ollama:
		return object{"error": message}
	}
	return object{"error": object{"type": kind, "code": f.Code, "param": nil, "message": message}}
}

func encode(v any) string {
	data, err := json.Marshal(v)
	if err != nil {
		panic(err)
	}
	return string(data)
}
