package engine_test

import (
	"context"
	"regexp"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
)

// testClusterGuestsAndCodes uses a cluster in which no node has all shards.
func testClusterGuestsAndCodes(t *testing.T) {
	const email, maxGuests = "ana@example.com", 4
	var ahead atomic.Int64
	var code atomic.Value
	ns := newNodes(t, 3)
	ns.replicas = 1
	ns.adjust = func(_ ident.NodeID, o *engine.Options) {
		o.Now = func() time.Time { return time.Now().Add(time.Duration(ahead.Load())) }
		o.AccessTTL, o.RefreshTTL, o.HistoryRetention = time.Hour, time.Hour, time.Hour
		o.UserGroups = true
		o.Signup = engine.SignupOptions{Guests: true, GuestTTL: time.Second, MaxGuests: maxGuests, EmailCodes: true,
			SendMail: func(_ context.Context, _, _, body string) error {
				code.Store(regexp.MustCompile(`\d{6,}`).FindString(body))
				return nil
			}}
	}
	ns.each(func(id ident.NodeID) { ns.start(id, ns.list, false) })
	ns.must(1, root, "CREATE NAMESPACE app; CREATE TABLE app.t (id INT PRIMARY KEY)")
	guests := make(chan engine.Identity, 3*maxGuests)
	ns.each(func(at ident.NodeID) {
		for range maxGuests {
			tokens, err := ns.engine(at).Signup().CreateGuest(t.Context(), "")
			if err == nil {
				guests <- engine.Identity{Caller: tokens.User.ID, Role: ident.RoleUser}
			} else if !fault.Is(err, fault.RateLimitExceeded) {
				t.Error(err)
			}
		}
	})
	if close(guests); len(guests) != maxGuests {
		t.Fatalf("%d guests were created", len(guests))
	}
	var ana engine.Identity
	for ana = range guests {
		ns.must(2, ana, "INSERT INTO app.t VALUES (1); CREATE GROUP")
	}

	if err := ns.engine(1).Signup().RequestCode(t.Context(), "", email); err != nil {
		t.Fatal(err)
	}
	testkit.Eventually(t, "the code is sent", func() bool { return code.Load() != nil })
	var logins atomic.Int32
	ns.each(func(at ident.NodeID) {
		_, _, err := ns.engine(at).Signup().ConfirmCode(t.Context(), "", ana, email, code.Load().(string), "")
		if err == nil {
			logins.Add(1)
		} else if !fault.Is(err, fault.InvalidCredentials) {
			t.Error(err)
		}
	})
	if logins.Load() != 1 {
		t.Fatalf("one code gave %d logins", logins.Load())
	}

	ahead.Store(int64(3 * time.Hour))
	ns.until(3, root, "SELECT COUNT(*) FROM system.groups", "[1 ]")
	ahead.Store(int64(30 * time.Hour))
	ns.until(3, root, "SELECT COUNT(*) FROM system.users", "[2 ]")
	ns.until(3, root, "SELECT COUNT(*) FROM app.*.t", "[1 ]")
	ns.until(3, ana, "SELECT COUNT(*) FROM app.t", "[1 ]")
}
