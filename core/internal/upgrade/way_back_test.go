package upgrade_test

import (
	"context"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/internal/enginetest"
	"github.com/kalamdb/kalamdb-go/internal/testkit/pushtest"
)

func TestNoWayBack_usersCannotEndIt(t *testing.T) {
	t.Parallel()
	f, ctx := newServer(t), t.Context()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	f.Run(enginetest.Root, "CREATE USER 'ana' WITH PASSWORD 'a password'; CREATE USER 'boss' WITH PASSWORD 'a password' ROLE dba")
	begin := func(name string) (engine.Identity, error) {
		tokens, err := f.DB.Auth().Login(ctx, name, "a password")
		must(err)
		id, err := f.DB.Auth().Verify(ctx, tokens.AccessToken)
		must(err)
		_, _, err = f.DB.Signup().BeginTOTP(ctx, "", id, "a password", "", "app")
		return id, err
	}
	subscribe := func(id engine.Identity) error {
		store := f.DB.Push()
		store.SetEndpointCheck(func(context.Context, string) error { return nil })
		key, err := store.PublicKey(ctx)
		must(err)
		d, err := new(pushtest.Service).NewDevice("https://push.example.com", key)
		must(err)
		return store.Subscribe(ctx, id, d.Subscription)
	}
	_, err := begin("ana") // release 0.4 has created the directory
	must(err)

	makeOlder(t, f)
	_, err = begin("boss")
	must(err)
	ana, beginErr := begin("ana")
	_, _, confirmErr := f.DB.Signup().ConfirmTOTP(ctx, "", ana, "123456")
	_, flowErr := f.DB.Query(ctx, ana, "CREATE FLOW app.f ON RUN DO (SELECT IS_GUEST())")
	f.Run(enginetest.Root, "CREATE USER TABLE app.labelled (id INT PRIMARY KEY)")
	for i, err := range []error{beginErr, confirmErr, subscribe(ana), flowErr, writeWithLabel(f, ana)} {
		if !fault.Is(err, fault.Unsupported) || !strings.Contains(err.Error(), "CLUSTER UPGRADE") {
			t.Errorf("attempt %d: %v", i, err)
		}
	}
	if got := takeBarrier(t, f); got >= command.Release04 {
		t.Errorf("the barrier is %d", got)
	}

	f.Open()
	f.Run(enginetest.Root, "CLUSTER UPGRADE")
	ana, err = begin("ana")
	must(err)
	must(subscribe(ana))
	must(writeWithLabel(f, ana))
}

func writeWithLabel(f *enginetest.Fixture, id engine.Identity) error {
	return f.DB.Execute(f.T.Context(), id, engine.Request{SQL: "INSERT INTO app.labelled VALUES (1)", Label: "a"},
		func(*engine.Result) error { return nil })
}

// Release 0.3 would neither erase nor move the notes of a label.
func TestProtect_label(t *testing.T) {
	t.Parallel()
	f := newServer(t)
	f.Run(enginetest.Root, "CREATE USER TABLE app.labelled (id INT PRIMARY KEY)")
	if err := writeWithLabel(f, enginetest.Root); err != nil {
		t.Fatal(err)
	}
	if got := takeBarrier(t, f); got != command.Release04 {
		t.Errorf("the barrier is %d", got)
	}
}
