package certs

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"
)

// Bounds of a request to the authority.
const (
	answerTime  = 30 * time.Second
	answerBytes = 1 << 20
	mostRetries = 4
)

const maxRecentErrors = 8

// authority carries the requests of the ACME library. It ends them with the server, which
// the library has no way to, and notes why the authority refused a domain, which the
// library does not tell.
type authority struct {
	life      context.Context // of the server
	transport *http.Transport

	mu        sync.Mutex
	recent    []string                 // errors
	notBefore map[requestKey]time.Time // from Retry-After
}

func newAuthority(life context.Context) *authority {
	return &authority{
		life: life, transport: http.DefaultTransport.(*http.Transport).Clone(),
		notBefore: make(map[requestKey]time.Time),
	}
}

// RoundTrip implements http.RoundTripper. The answer is there as a whole.
func (a *authority) RoundTrip(r *http.Request) (*http.Response, error) {
	ctx, stop := context.WithCancel(r.Context())
	defer stop()
	defer context.AfterFunc(a.life, stop)()
	key := keyOf(r)
	if err := a.waitUntilDue(ctx, key); err != nil {
		a.record(err.Error())
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, answerTime)
	defer cancel()
	res, err := a.transport.RoundTrip(r.WithContext(ctx))
	if err != nil {
		a.record(err.Error())
		return nil, err
	}
	body, err := io.ReadAll(io.LimitReader(res.Body, answerBytes))
	if err = errors.Join(err, res.Body.Close()); err != nil {
		a.record(err.Error())
		return nil, err
	}
	a.note(res, body)
	res.Body = io.NopCloser(bytes.NewReader(body))
	a.postpone(key, res)
	return res, nil
}

// wait is acme.Client.RetryBackoff: how long after the nth failure a request is sent
// again, and 0 for never.
func (a *authority) wait(n int, _ *http.Request, _ *http.Response) time.Duration {
	if n > mostRetries || a.life.Err() != nil {
		return 0
	}
	return time.Duration(n) * time.Second / 2
}

// note records the error in a problem document (RFC 8555, section 6.7), or those of a failed
// order or authorization (sections 7.1.3 and 7.1.4).
func (a *authority) note(res *http.Response, body []byte) {
	type problem struct{ Type, Detail string }
	var answer struct {
		problem
		Error      problem
		Identifier struct{ Value string }
		Challenges []struct {
			Type  string
			Error problem
		}
	}
	_ = json.Unmarshal(body, &answer) // a certificate or an empty body has no errors to record
	if res.StatusCode >= http.StatusBadRequest && !strings.HasSuffix(answer.Type, ":badNonce") {
		a.record(strings.TrimSpace(
			"the certificate authority responded with " + res.Status + " " + answer.Detail))
	}
	if answer.Error.Detail != "" {
		a.record(answer.Error.Detail)
	}
	for _, c := range answer.Challenges {
		if c.Error.Detail != "" {
			a.record(c.Type + " for " + answer.Identifier.Value + ": " + c.Error.Detail)
		}
	}
}

// record keeps an error for reason, unless it has that one or too many already.
func (a *authority) record(text string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if len(a.recent) < maxRecentErrors && !slices.Contains(a.recent, text) {
		a.recent = append(a.recent, text)
	}
}

// reason returns the errors since its last call.
func (a *authority) reason() string {
	a.mu.Lock()
	defer a.mu.Unlock()
	text := strings.Join(a.recent, "; ")
	a.recent = nil
	return text
}
