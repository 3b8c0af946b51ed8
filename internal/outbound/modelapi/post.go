package modelapi

import (
	"bytes"
	"context"
	"errors"
	"io"
	"maps"
	"net/http"
	"net/url"
	"regexp"
	"strings"
)

const (
	// Version 2026-10-21 would refuse options such as temperature.
	anthropicVersion = "2023-06-01"
	maxErrorBytes    = 64 << 10
)

var endsWithVersion = regexp.MustCompile(`[^/]/v\d\w*$`)

// baseURL returns the URL to which a method's path is appended. The official clients of some APIs
// take a URL without the version, so that is added if it is missing.
func (m Model) baseURL() string {
	base := strings.TrimRight(m.URL, "/")
	switch versioned := endsWithVersion.MatchString(base); {
	case m.API == Anthropic && !versioned:
		return base + "/v1"
	case m.API == Gemini && !versioned:
		return base + "/v1beta"
	case m.API == Ollama && (!strings.HasSuffix(base, "/api") || strings.HasSuffix(base, "//api")):
		return base + "/api"
	}
	return base
}

// geminiName returns the model's name without the prefix that Gemini's list of models shows.
func (m Model) geminiName() string { return strings.TrimPrefix(m.Name, "models/") }

func (m Model) geminiPath(method string) string {
	return "/models/" + url.PathEscape(m.geminiName()) + ":" + method
}

// post makes a request, and returns the body of a successful response.
func (m Model) post(ctx context.Context, client *http.Client, path string, body object) (
	io.ReadCloser, *Error,
) {
	data, err := marshal(body)
	if err != nil {
		return nil, &Error{Message: "encode the request: " + err.Error()}
	}
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, m.baseURL()+path, bytes.NewReader(data))
	if err != nil {
		return nil, &Error{Message: err.Error()}
	}
	m.setHeaders(r.Header)
	headers, _ := m.headers() // both are checked by Validate
	query, _ := m.query()
	maps.Copy(r.Header, headers)
	maps.Copy(query, r.URL.Query())
	r.URL.RawQuery = query.Encode()
	direct := *client // net/http would send x-api-key along to any host
	direct.CheckRedirect = func(*http.Request, []*http.Request) error {
		return http.ErrUseLastResponse
	}
	res, err := direct.Do(r)
	if err != nil {
		return nil, connectionError(ctx, err)
	}
	if res.StatusCode/100 == 2 {
		return res.Body, nil
	}
	defer res.Body.Close()
	data, _ = io.ReadAll(io.LimitReader(res.Body, maxErrorBytes)) // the status counts anyway
	return nil, responseError(res, data)
}

func (m Model) setHeaders(h http.Header) {
	h.Set("Content-Type", "application/json")
	// This is not sent. It lets net/http repeat a request on a new connection if the service has
	// just closed an idle one.
	h["X-Idempotency-Key"] = nil
	if m.API == Anthropic {
		h.Set("Anthropic-Version", anthropicVersion)
	}
	switch {
	case m.Secret == "" || strings.Contains(m.Headers+m.Query, secretMark):
	case m.API == Anthropic:
		h.Set("X-Api-Key", m.Secret)
	case m.API == Gemini:
		h.Set("X-Goog-Api-Key", m.Secret)
	default:
		h.Set("Authorization", "Bearer "+m.Secret)
	}
}

// connectionError returns the error for a request that got no complete response.
func connectionError(ctx context.Context, err error) *Error {
	if withURL, ok := errors.AsType[*url.Error](err); ok {
		err = withURL.Err
	}
	if ctx.Err() != nil {
		err = context.Cause(ctx)
	}
	return &Error{Message: err.Error(), Retryable: true, Err: err}
}
