package upgrade_test

import (
	"context"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/core/internal/enginetest"
	"github.com/kalamdb/kalamdb-go/core/internal/upgrade"
	"github.com/kalamdb/kalamdb-go/internal/testkit/pushtest"
	"github.com/kalamdb/kalamdb-go/sql/dialect"
)

func TestGate_newSteps(t *testing.T) {
	for _, step := range []string{
		"PUSH TO USER 'a' BODY 'b'", "GENERATE USING m MESSAGES (SELECT 1) INTO t.c WHERE id = 1",
	} {
		parsed, err := dialect.Parse("CREATE FLOW app.f ON RUN DO ("+step+")", dialect.Limits{})
		if err != nil {
			t.Fatal(err)
		}
		notUpgraded := upgrade.Gate(func() bool { return false })
		if err := notUpgraded.RequireDefinition(parsed[0].Node); !fault.Is(err, fault.Unsupported) {
			t.Errorf("%s: got %v", step, err)
		}
	}
}

// Anyone can ask for the key, so that alone must leave the way back open.
func TestProtect_pushSubscription(t *testing.T) {
	t.Parallel()
	for _, subscribe := range []bool{false, true} {
		f := newServer(t)
		store := f.DB.Push()
		store.SetEndpointCheck(func(context.Context, string) error { return nil })
		key, err := store.PublicKey(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		d, err := new(pushtest.Service).NewDevice("https://push.example.com", key)
		if err == nil && subscribe {
			err = store.Subscribe(t.Context(), enginetest.Root, d.Subscription)
		}
		if got := takeBarrier(t, f); err != nil || (got == command.Release04) != subscribe {
			t.Errorf("subscribed %t: the barrier is %d, %v", subscribe, got, err)
		}
	}
}
