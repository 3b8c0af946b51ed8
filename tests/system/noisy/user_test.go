package noisy_test

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/internal/retry"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/internal/testkit/blackbox"
)

// pauseAfterRefusal keeps the noisy users from spending their whole request rate on refusals, and
// the test from using the processors that the server needs.
const pauseAfterRefusal = 300 * time.Millisecond

// noisyUser sends expensive requests. It is safe for concurrent use.
type noisyUser struct {
	name     string
	client   *blackbox.Client
	outcomes *outcomes
	counter  atomic.Int64
}

func newNoisyUser(t *testing.T, server *testkit.Server, name string, o *outcomes) *noisyUser {
	c := server.User(t, name)
	c.HTTP = newHTTPClient(t)
	for _, sql := range userData() {
		testkit.Must(t, c, sql)
	}
	return &noisyUser{name: name, client: c, outcomes: o}
}

func newHTTPClient(t *testing.T) *http.Client {
	c := &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: 100, DisableCompression: true}}
	t.Cleanup(c.CloseIdleConnections)
	return c
}

// next returns a number that the user has not used yet.
func (u *noisyUser) next() int64 { return u.counter.Add(1) }

// repeat runs a workload again and again until ctx ends.
func (u *noisyUser) repeat(ctx context.Context, w workload) {
	for ctx.Err() == nil {
		err := w.run(ctx, u)
		u.record(ctx, w, err)
		pause := w.pause
		if err != nil && pause == 0 {
			pause = pauseAfterRefusal
		}
		wait(ctx, pause)
	}
}

// record counts an outcome, unless the phase is over: its end interrupts all requests.
func (u *noisyUser) record(ctx context.Context, w workload, err error) {
	if deadline, _ := ctx.Deadline(); time.Now().Before(deadline) {
		u.outcomes.record(w, err)
	}
}

// wait returns after d, or when ctx ends.
func wait(ctx context.Context, d time.Duration) { _ = retry.Sleep(ctx, d) }

// request is an HTTP request of a noisy user.
type request struct {
	method, path string
	header       http.Header
	body         io.Reader
	stall        time.Duration // how long to wait before reading a successful response
}

// do sends a request and discards the response. It returns a refusal as *blackbox.Error.
func (u *noisyUser) do(ctx context.Context, r request) (http.Header, error) {
	message, err := http.NewRequestWithContext(ctx, r.method, u.client.URL+r.path, r.body)
	if err != nil {
		return nil, err
	}
	message.Header = u.client.Header()
	maps.Copy(message.Header, r.header)
	response, err := u.client.HTTP.Do(message)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	if response.StatusCode < 300 {
		wait(ctx, r.stall)
		_, err = io.Copy(io.Discard, response.Body)
		return response.Header, err
	}
	body, err := io.ReadAll(response.Body)
	if err != nil {
		return nil, err
	}
	var answer blackbox.Answer
	if json.Unmarshal(body, &answer) != nil || answer.Error == nil { // tus answers in plain text
		return nil, &blackbox.Error{HTTP: response.StatusCode, Code: response.Status, Message: string(body)}
	}
	return nil, answer.Error
}

func sqlRequest(body []byte) request {
	return request{method: http.MethodPost, path: "/v1/api/sql", body: bytes.NewReader(body),
		header: http.Header{"Content-Type": {"application/json"}}}
}

func encodeSQL(sql string) []byte {
	body, _ := json.Marshal(blackbox.Request{SQL: sql}) // a string always encodes
	return body
}

func (u *noisyUser) sql(ctx context.Context, format string, args ...any) error {
	_, err := u.do(ctx, sqlRequest(encodeSQL(fmt.Sprintf(format, args...))))
	return err
}

// withSocket calls use with a new WebSocket, which is closed when use returns or ctx ends.
func (u *noisyUser) withSocket(ctx context.Context, use func(*blackbox.Socket) error) error {
	s, err := blackbox.Dial(ctx, u.client.URL, u.client.Header())
	if err != nil {
		return err
	}
	defer s.Close()
	defer context.AfterFunc(ctx, func() { s.Close() })()
	return use(s)
}

func subscribe(id, sql string) map[string]any {
	return map[string]any{"type": "subscribe", "subscription": map[string]any{
		"id": id, "sql": sql, "options": map[string]any{"batch_size": 1},
	}}
}

// await reads up to the next message of a type. It returns a refusal as *blackbox.Error.
func await(ctx context.Context, s *blackbox.Socket, kind string) (*blackbox.Message, error) {
	for {
		m, err := s.Read(ctx)
		switch {
		case err != nil:
			return nil, err
		case m.Error != nil:
			return nil, m.Error
		case m.Type == "error" || m.Type == "auth_error":
			return nil, &blackbox.Error{Code: m.Code, Message: m.Message}
		case m.Type == kind:
			return m, nil
		}
	}
}
