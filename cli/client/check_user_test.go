package client_test

import (
	"context"
	"errors"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kalamdb/kalamdb-go/cli/client"
	"github.com/kalamdb/kalamdb-go/cli/client/clienttest"
	"github.com/kalamdb/kalamdb-go/commons/fault"
)

func TestSocket_of_an_acting_client_follows_the_login(t *testing.T) {
	t.Parallel()
	s := clienttest.New(t)
	c, err := client.New(client.Options{URL: s.URL, User: "root", Password: "secret"})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	acting, err := c.Acting("cleo", nil)
	if err != nil {
		t.Fatal(err)
	}
	defer acting.Close()
	for _, user := range []*client.Client{acting, c} { // each ends up with another expired token
		if _, err := user.Login(soon(t)); err != nil {
			t.Fatal(err)
		}
		s.ExpireTokens()
	}
	socket, err := acting.Socket(soon(t))
	if err != nil {
		t.Fatal(err)
	}
	_ = socket.Close()
}

func TestSocket_refusal_that_is_cut_off_is_not_final(t *testing.T) {
	t.Parallel()
	p := &provider{}
	p.signIn("ana")
	c := serve(t, p, func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Length", "200")
		w.WriteHeader(http.StatusUnauthorized)
		_, _ = io.WriteString(w, `{"status":"error","error":{"code":"TOKEN_EXP`)
	})
	if _, err := c.Socket(soon(t)); !errors.Is(err, client.ErrUnreachable) {
		t.Errorf("got %v, want an error of the connection", err)
	}
}

func TestCheckUser_requests_follow_the_provider(t *testing.T) {
	t.Parallel()
	for _, acting := range []bool{false, true} {
		p := &provider{}
		users := make(chan string, 1)
		c := serve(t, p, func(w http.ResponseWriter, r *http.Request) {
			users <- userOf(r)
			_, _ = io.WriteString(w, oneResult)
		})
		if acting {
			var err error
			if c, err = c.Acting("cleo", nil); err != nil {
				t.Fatal(err)
			}
			defer c.Close()
		}
		for _, user := range []string{"ana", "ben", "ana"} {
			p.signIn(user)
			if _, err := c.Exec(soon(t), "INSERT"); err != nil {
				t.Fatal(err)
			}
			if got := <-users; got != user {
				t.Errorf("acting %v: the write of %s was sent as %s", acting, user, got)
			}
		}
	}
}

func TestCheckUser_subscriptions_follow_the_provider(t *testing.T) {
	t.Parallel()
	p := &provider{user: "ana"}
	subscribed := make(chan string, 8)
	c := serve(t, p, acknowledge(subscribed))
	first, err := c.Subscribe(soon(t), "first", client.SubscribeOptions{})
	if err != nil {
		t.Fatal(err)
	}
	p.signIn("ben")
	if _, err := c.Subscribe(soon(t), "second", client.SubscribeOptions{}); err != nil {
		t.Fatal(err)
	}
	if got := <-subscribed + ", " + <-subscribed; got != "first as ana, second as ben" {
		t.Errorf("subscribed %s", got)
	}
	wantCode(t, first.Err(), fault.AuthRequired)
}

func TestCheckUser_spares_the_provider_of_a_back_end(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		role         string
		check, fixed bool
		calls        int
	}{
		{role: "user", calls: 3}, {role: "service", calls: 1}, {role: "dba", calls: 1},
		{role: "dba", check: true, calls: 3}, {role: "user", fixed: true, calls: 1},
	} {
		p := &provider{user: "ana", role: tc.role}
		c := serve(t, p, func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, oneResult) },
			func(o *client.Options) { o.CheckUser, o.FixedUser = tc.check, tc.fixed })
		for range 3 {
			if _, err := c.Exec(soon(t), "INSERT"); err != nil {
				t.Fatal(err)
			}
		}
		if p.issued != tc.calls {
			t.Errorf("%+v: got %d calls", tc, p.issued)
		}
	}
}

func TestCheckUser_ends_the_subscriptions_of_an_idle_client(t *testing.T) {
	t.Parallel()
	for _, next := range []string{"ben", ""} {
		p := &provider{user: "ana"}
		c := serve(t, p, acknowledge(make(chan string, 8)),
			func(o *client.Options) { o.PingInterval = 400 * time.Millisecond })
		s, err := c.Subscribe(soon(t), "first", client.SubscribeOptions{})
		if err != nil {
			t.Fatal(err)
		}
		p.signIn(next)
		_, err = s.Next(soon(t))
		wantCode(t, err, fault.AuthRequired)
	}
}

// usersOf is a transport that answers every request, and reports its user.
type usersOf chan string

func (u usersOf) RoundTrip(r *http.Request) (*http.Response, error) {
	u <- userOf(r)
	return &http.Response{StatusCode: http.StatusOK, Body: io.NopCloser(strings.NewReader(oneResult))}, nil
}

func TestCheckUser_refuses_a_request_whose_user_is_in_doubt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, users, release := &provider{user: "ana"}, make(usersOf, 2), make(chan struct{})
		c, err := client.New(client.Options{CheckUser: true, HTTPClient: &http.Client{Transport: users},
			TokenSource: func(ctx context.Context, expired string) (string, error) {
				token, err := p.token(ctx, expired)
				<-release
				return token, err
			}})
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		go func() { _, _ = c.AccessToken(t.Context(), "") }()
		synctest.Wait()
		p.signIn("ben")
		go func() {
			_, err := c.Exec(t.Context(), "INSERT")
			wantCode(t, err, fault.AuthRequired)
		}()
		synctest.Wait()
		close(release)
		synctest.Wait()
		if len(users) > 0 {
			t.Errorf("the write was sent as %s", <-users)
		}
	})
}

func TestTokenSource_call_has_a_time_limit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, users, release := &provider{user: "ben"}, make(usersOf, 2), make(chan struct{})
		var calls atomic.Int32
		c, err := client.New(client.Options{CheckUser: true, HTTPClient: &http.Client{Transport: users},
			TokenSource: func(ctx context.Context, expired string) (string, error) {
				token, err := p.token(ctx, expired)
				if calls.Add(1) == 1 {
					<-release
				}
				return token, err
			}})
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		errs := make(chan error)
		for range 2 {
			go func() {
				_, err := c.Exec(t.Context(), "INSERT")
				errs <- err
			}()
		}
		for range 2 {
			if err := <-errs; !errors.Is(err, client.ErrUnreachable) {
				t.Errorf("got %v, want ErrUnreachable", err)
			}
		}
		p.signIn("ana")
		if _, err := c.Exec(t.Context(), "INSERT"); err != nil || <-users != "ana" {
			t.Errorf("the next write was not sent as ana: %v", err)
		}
		close(release)
		synctest.Wait()
		if token, err := c.AccessToken(t.Context(), "other"); !strings.HasPrefix(token, "ana.") {
			t.Errorf("after the late answer the token is %q, %v", token, err)
		}
	})
}

func TestTokenSource_of_an_acting_client_has_the_limits_of_its_parent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := &provider{user: "ana"}
		c, err := client.New(client.Options{FixedUser: true, HTTPClient: &http.Client{Transport: make(usersOf, 1)},
			TokenSource: func(ctx context.Context, expired string) (string, error) {
				<-time.After(30 * time.Second)
				return p.token(ctx, expired)
			}})
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		acting, err := c.Acting("cleo", func(o *client.Options) { o.RequestTimeout = time.Second })
		if err != nil {
			t.Fatal(err)
		}
		defer acting.Close()
		if _, err := acting.Exec(t.Context(), "INSERT"); err != nil {
			t.Error(err)
		}
	})
}
