package client_test

import (
	"bytes"
	"cmp"
	"context"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/coder/websocket"

	"github.com/kalamdb/kalamdb-go/cli/client"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/wire"
)

// provider issues a new token on each call, for the user who is signed in.
type provider struct {
	mu     sync.Mutex
	user   string
	issued int
	role   string // that the server reports; with "-" the handler is asked
}

func (p *provider) signIn(user string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.user = user
}

func (p *provider) token(context.Context, string) (string, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.issued++
	if p.user == "" {
		return "", nil
	}
	claims := base64.RawURLEncoding.EncodeToString(fmt.Appendf(nil, `{"sub":%q}`, p.user))
	return fmt.Sprintf("%s.%s.%d", p.user, claims, p.issued), nil
}

func userOf(r *http.Request) string {
	user, _, _ := strings.Cut(strings.TrimPrefix(r.Header.Get("Authorization"), "Bearer "), ".")
	return user
}

// serve returns a client of a server that is only the handler.
func serve(t *testing.T, p *provider, handler http.HandlerFunc, changes ...func(*client.Options)) *client.Client {
	t.Helper()
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == wire.PathMe && p.role != "-" {
			_, _ = fmt.Fprintf(w, `{"id":%q,"role":%q}`, userOf(r), cmp.Or(p.role, "user"))
			return
		}
		handler(w, r)
	}))
	t.Cleanup(s.Close)
	o := client.Options{URL: s.URL, TokenSource: p.token, Namespace: "app", HTTPClient: s.Client(),
		MinBackoff: time.Millisecond, MaxBackoff: 10 * time.Millisecond}
	for _, change := range changes {
		change(&o)
	}
	c, err := client.New(o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	return c
}

const oneResult = `{"status":"success","results":[{"schema":[],"rows":[],"row_count":1}]}`

func expire(w http.ResponseWriter) {
	w.WriteHeader(http.StatusUnauthorized)
	_ = json.NewEncoder(w).Encode(wire.ErrorResponse{Status: wire.Failure, Error: wire.ErrorOf(fault.New(fault.TokenExpired, "expired"))})
}

func TestTokenSource_retry_stays_with_its_user(t *testing.T) {
	t.Parallel()
	for _, next := range []string{"ana", "ben"} {
		p := &provider{user: "ana"}
		var requests atomic.Int32
		c := serve(t, p, func(w http.ResponseWriter, r *http.Request) {
			if requests.Add(1) == 1 {
				p.signIn(next)
				expire(w)
				return
			}
			_, _ = io.WriteString(w, oneResult)
		})
		_, err := c.Exec(soon(t), "INSERT")
		if next == "ben" {
			wantCode(t, err, fault.AuthRequired)
			_, err = c.Exec(soon(t), "INSERT") // a new request is the new user's
		}
		if err != nil || requests.Load() != 2 {
			t.Errorf("then %s: %d requests, %v", next, requests.Load(), err)
		}
	}
}

func TestTokenSource_upload_stays_with_its_user(t *testing.T) {
	t.Parallel()
	p := &provider{user: "ana"}
	c := serve(t, p, func(w http.ResponseWriter, r *http.Request) {
		if userOf(r) != "ana" {
			t.Errorf("%s was sent as %s", r.Method, userOf(r))
		}
		w.Header().Set("Location", wire.PathUploads+"/1")
	})
	ctx := soon(t)
	_, err := c.Files(client.FilesOptions{}).Put(ctx, "a.bin", bytes.NewReader(make([]byte, 5<<20)), client.PutOptions{
		OnUpload: func(string) { switchUser(t, c, p, "ben") }})
	wantCode(t, err, fault.AuthRequired)
}

// switchUser makes the client renew its token after another user has signed in.
func switchUser(t *testing.T, c *client.Client, p *provider, user string) {
	t.Helper()
	token, err := c.AccessToken(soon(t), "")
	if err == nil {
		p.signIn(user)
		_, err = c.AccessToken(soon(t), token)
	}
	if err != nil {
		t.Fatal(err)
	}
}

// acknowledge accepts subscriptions, and reports each with its user.
func acknowledge(subscribed chan<- string) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		conn, err := websocket.Accept(w, r, nil)
		if err != nil {
			return
		}
		defer conn.CloseNow()
		for {
			var m struct{ Subscription struct{ ID, SQL string } }
			_, data, err := conn.Read(r.Context())
			if err != nil || json.Unmarshal(data, &m) != nil {
				return
			}
			if m.Subscription.ID != "" {
				subscribed <- m.Subscription.SQL + " as " + userOf(r)
				_ = conn.Write(r.Context(), websocket.MessageText,
					fmt.Appendf(nil, `{"type":"subscription_ack","subscription_id":%q}`, m.Subscription.ID))
			} else {
				_ = conn.Write(r.Context(), websocket.MessageText, []byte(`{"type":"pong"}`))
			}
		}
	}
}

func TestTokenSource_subscription_stays_with_its_user(t *testing.T) {
	t.Parallel()
	p := &provider{user: "ana"}
	subscribed := make(chan string, 8)
	c := serve(t, p, acknowledge(subscribed))
	first, err := c.Subscribe(soon(t), "first", client.SubscribeOptions{})
	if err != nil {
		t.Fatal(err)
	}
	switchUser(t, c, p, "ben")
	wantCode(t, first.Err(), fault.AuthRequired)
	if _, err := c.Subscribe(soon(t), "second", client.SubscribeOptions{}); err != nil {
		t.Fatal(err)
	}
	if got := <-subscribed + ", " + <-subscribed; got != "first as ana, second as ben" {
		t.Errorf("subscribed %s", got)
	}
}

var gatewayBodies = []string{
	`{"error":"no"}`, `{"error":{"code":503}}`, `{"error":{"code":"NOT_FOUND","message":"no"}}`, `{}`, `null`,
	`{"results":[]}`, `{"status":"success","results":[]}`, `{"status":"success","results":[{}]}`,
	`{"status":"success","results":[null]}`, `{"status":"success","results":[{"row_count":1},{}]}`,
	`{"results":[{"schema":[],"rows":[],"row_count":1}]}`,
	`{"status":"error","results":[{"schema":[],"rows":[],"row_count":1}]}`,
}

func TestClient_gateway_JSON_is_not_an_answer(t *testing.T) {
	t.Parallel()
	for _, body := range gatewayBodies {
		var status atomic.Int32
		c := serve(t, &provider{user: "ana"}, func(w http.ResponseWriter, _ *http.Request) {
			if code := status.Swap(0); code != 0 {
				w.WriteHeader(int(code))
				_, _ = io.WriteString(w, body)
				return
			}
			_, _ = io.WriteString(w, oneResult)
		})
		status.Store(http.StatusServiceUnavailable)
		if _, err := c.Query(soon(t), "INSERT"); err != nil {
			t.Errorf("status 503 with %s was not retried: %v", body, err)
		}
		status.Store(http.StatusOK)
		_, err := c.Exec(soon(t), "INSERT")
		wantCode(t, err, fault.Internal)
	}
}

func TestClient_gateway_JSON_confirms_no_request(t *testing.T) {
	t.Parallel()
	for _, body := range gatewayBodies {
		c := serve(t, &provider{user: "ana", role: "-"}, func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("ETag", `"5f3a-2c1"`)
			w.Header().Set("Last-Modified", time.Now().UTC().Format(http.TimeFormat))
			if r.URL.Path == wire.PathExports {
				_, _ = io.WriteString(w, `{"id":"1"}`)
				return
			}
			_, _ = io.WriteString(w, body)
		})
		ctx, files, errs := soon(t), c.Files(client.FilesOptions{}), map[string]error{}
		_, errs["Transaction"] = c.Transaction(ctx, client.Statement{SQL: "INSERT"})
		_, errs["a form"] = c.Do(ctx, client.Request{SQL: "INSERT", Files: map[string]client.Attachment{"a": {}}})
		_, errs["Put"] = files.Put(ctx, "a", strings.NewReader("a"), client.PutOptions{})
		_, errs["Stat"] = files.Stat(ctx, "a")
		_, errs["Get"] = files.Get(ctx, "a")
		_, errs["GetByID"] = files.GetByID(ctx, "1")
		_, errs["GetOfUser"] = files.GetOfUser(ctx, "ben", "1")
		_, errs["Export"] = c.Export(ctx, client.ExportOptions{})
		_, errs["Login"] = c.Login(ctx)
		_, errs["Health"] = c.Health(ctx)
		if !strings.Contains(body, "success") { // which is all that the server says to these
			errs["VerifyEmail"] = c.VerifyEmail(ctx, "token")
			errs["SendVerification"] = c.SendVerification(ctx)
		}
		for name, err := range errs {
			if !fault.Is(err, fault.Internal) || !strings.Contains(err.Error(), "not from a KalamDB server") {
				t.Errorf("%s with %s: got %v", name, body, err)
			}
		}
	}
}
