package e2e_test

import (
	"context"
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/cli/client"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/internal/testkit/issuertest"
)

func TestIssuers_GoClientRetriesAndRenews(t *testing.T) {
	t.Parallel()
	p := issuertest.Start(t, "EdDSA")
	p.Override(func(w http.ResponseWriter, r *http.Request) {
		p.Override(nil)
		issuertest.Down(w, r)
	})
	s := testkit.Start(t, p.Env("idp"))
	s.Process(t) // a server that was started elsewhere does not know the provider
	table := s.Namespace(t) + ".notes"
	testkit.Must(t, s.Root(), "CREATE USER TABLE "+table+" (id INT PRIMARY KEY)")
	var tokens atomic.Int32
	c, err := client.New(client.Options{URL: s.Root().URL, TokenSource: func(context.Context, string) (string, error) {
		tokens.Add(1)
		return p.Token("auth0|123", issuertest.Object{"exp": time.Now().Unix() + 3}), nil
	}})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if user, err := c.Login(t.Context()); err != nil || user.ID != "idp:auth0|123" {
		t.Fatalf("%+v, %v", user, err)
	}
	sub, err := c.Subscribe(t.Context(), "SELECT id FROM "+table, client.SubscribeOptions{})
	if err != nil {
		t.Fatal(err)
	}
	testkit.Eventually(t, "the socket asks for new tokens", func() bool { return tokens.Load() > 3 })
	if _, err := c.Exec(t.Context(), "INSERT INTO "+table+" VALUES (1)"); err != nil || sub.Err() != nil {
		t.Errorf("insert: %v; subscription: %v", err, sub.Err())
	}
}
