package e2e_test

import (
	"context"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/cli/client"
	"github.com/kalamdb/kalamdb-go/internal/testkit/timelimit"
	"github.com/kalamdb/kalamdb-go/server/servertest"
)

// TestClient_OverHTTPS has the Go client write and follow a live query by https.
func TestClient_OverHTTPS(t *testing.T) {
	t.Parallel()
	authority := servertest.NewAuthority(t)
	s := servertest.WithMessages(t, authority.Pair(t, time.Now().Add(time.Hour)).Env()...)
	c, err := client.New(client.Options{URL: s.URL, User: "root", Password: servertest.RootPassword,
		As: "alice", RootCAs: authority.Roots})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	ctx, cancel := context.WithTimeout(t.Context(), timelimit.Patience)
	defer cancel()
	view, err := c.Live(ctx, "SELECT * FROM chat.messages", client.LiveOptions{})
	if err != nil {
		t.Fatal(err)
	}
	defer view.Close()
	for n := 1; n <= 3; n++ {
		if _, err := c.Exec(ctx, "INSERT INTO chat.messages VALUES ($1, 'by https')", n); err != nil {
			t.Fatal(err)
		}
		for state := view.State(); len(state.Rows) < n; {
			if state, err = view.Next(ctx); err != nil {
				t.Fatal(err)
			}
		}
	}
}
