package client_test

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"
	"testing"

	"github.com/kalamdb/kalamdb-go/cli/client"
	"github.com/kalamdb/kalamdb-go/commons/wire"
)

func TestClient_VerifyEmailWithWarnings(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name, user    string
		refreshStatus int
		want          []string // the request's Authorization, or nil for an error
	}{
		{"a login is renewed and sent", "ana", http.StatusOK, []string{"Bearer fresh"}},
		{"it needs no login", "", http.StatusOK, []string{""}},
		{"an ended login is left out", "ana", http.StatusUnauthorized, []string{""}},
		{"an outage does not use up the link", "ana", http.StatusBadGateway, nil},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			db := serve(t, &provider{}, func(w http.ResponseWriter, r *http.Request) {
				if r.URL.Path == wire.PathRefresh {
					w.WriteHeader(c.refreshStatus)
					_, _ = io.WriteString(w, `{"access_token":"fresh"}`)
					return
				}
				_, _ = fmt.Fprintf(w, `{"status":"success","warnings":[%q]}`, r.Header.Get("Authorization"))
			}, func(o *client.Options) {
				o.TokenSource, o.User, o.MaxAttempts = nil, c.user, 1
				if c.user != "" {
					o.Saved = &client.Tokens{AccessToken: "stale", RefreshToken: "r"}
				}
			})
			got, err := db.VerifyEmailWithWarnings(soon(t), "verify_x")
			if !slices.Equal(got, c.want) || (err != nil) != (c.want == nil) {
				t.Errorf("got %q, %v; want %q", got, err, c.want)
			}
		})
	}
}

func TestClient_resetToken(t *testing.T) {
	t.Parallel()
	requests := make(chan wire.ResetConfirmRequest, 2)
	c := serve(t, &provider{}, func(w http.ResponseWriter, r *http.Request) {
		var body wire.ResetConfirmRequest
		if err := json.NewDecoder(r.Body).Decode(&body); err != nil {
			t.Error(err)
		}
		requests <- body
		_, _ = io.WriteString(w, `{"status":"success","warnings":["unproven"]}`)
	})
	if err := c.DisownAccount(soon(t), "reset_x"); err != nil {
		t.Fatal(err)
	}
	if got := <-requests; got != (wire.ResetConfirmRequest{Token: "reset_x", Disown: true}) {
		t.Errorf("DisownAccount sent %+v", got)
	}
	got, err := c.ResetPasswordWithWarnings(soon(t), "reset_x", "another")
	if err != nil || !slices.Equal(got, []string{"unproven"}) {
		t.Errorf("ResetPasswordWithWarnings: got %q, %v", got, err)
	}
}
