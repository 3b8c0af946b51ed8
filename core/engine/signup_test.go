package engine_test

import (
	"fmt"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/internal/enginetest"
)

func TestEngine_Deny(t *testing.T) {
	t.Parallel()
	b := open(t, "", engine.Options{Storage: engine.Memory, Deny: []string{"add  member", "SET PASSWORD", "import", "DELETE", "SUBSCRIBE"}})
	b.Chat()
	b.Run(root, "CREATE USER 'alice' WITH PASSWORD 'long enough'; CREATE GROUP 'room'; ALTER GROUP 'room' ADD MEMBER 'alice' ROLE admin")
	for _, sql := range []string{
		"ALTER GROUP 'room' ADD MEMBER 'bob'", "ALTER USER 'alice' SET PASSWORD 'another one'", "IMPORT USER DATA FROM 'x'",
		"DELETE FROM chat.messages", "SELECT 1; DELETE FROM chat.messages", "BEGIN; DELETE FROM chat.messages; COMMIT",
		"EXECUTE AS USER 'alice' (DELETE FROM chat.messages)", "EXECUTE IN GROUP 'room' (DELETE FROM chat.messages)",
	} {
		if err := b.Fails(alice, fault.PermissionDenied, sql); !strings.Contains(err.Error(), "auth.deny") {
			t.Errorf("%s: %v", sql, err)
		}
	}
	_, err := b.DB.Subscribe(t.Context(), alice, engine.Subscription{SQL: "SELECT * FROM chat.messages"})
	if !fault.Is(err, fault.PermissionDenied) {
		t.Errorf("subscribe: %v", err)
	}
	b.Run(alice, "ALTER GROUP 'room' SET (name = 'other forms are allowed')")
	forAlice := service
	forAlice.As = "alice"
	b.Run(forAlice, "ALTER GROUP 'room' ADD MEMBER 'bob'")

	_, err = enginetest.Open("", engine.Options{Storage: engine.Memory, Deny: []string{"CREATE FLOWS"}})
	if !fault.Is(err, fault.InvalidParameter) {
		t.Errorf("an unknown kind: %v", err)
	}
}

func TestEngine_ServiceCreatesOrdinaryUsers(t *testing.T) {
	t.Parallel()
	b := open(t, "", engine.Options{Storage: engine.Memory})
	b.Run(service, "CREATE USER 'ana' WITH PASSWORD 'long enough' EMAIL 'ana@example.com'")
	b.Want(root, "user", "SELECT role FROM system.users WHERE id = 'ana'")
	b.Run(root, "DROP USER 'ana'")
	for _, rest := range []string{
		"'x' ROLE service", "'x' ROLE dba", "'x' ROLE monitor", "'x' WITH API KEY", "'x' STORAGE 'local'", "'ana'", "IF NOT EXISTS 'ana'",
	} {
		b.Fails(service, fault.PermissionDenied, "CREATE USER "+rest)
	}
	b.Fails(alice, fault.PermissionDenied, "CREATE USER 'x'")
	b.Run(root, "RESTORE USER 'ana'")
}

// testClusterSignUp uses a cluster in which no node has all shards.
func testClusterSignUp(t *testing.T) {
	ns := newNodes(t, 3)
	ns.replicas = 1
	ns.adjust = func(_ ident.NodeID, o *engine.Options) {
		o.Signup, o.Deny = engine.SignupOptions{Enabled: true, PerHour: 1000}, []string{"DELETE"}
	}
	ns.each(func(id ident.NodeID) { ns.start(id, ns.list, false) })
	signUp := func(at ident.NodeID, user, email string) error {
		_, _, err := ns.engine(at).Signup().SignUp(t.Context(), "", user, "long enough", email)
		return err
	}
	ns.must(1, root, "CREATE NAMESPACE app; CREATE TABLE app.t (id INT PRIMARY KEY)")
	for i := range 6 {
		owner := engine.Identity{Caller: ident.UserID(fmt.Sprint("Owner", i)), Role: ident.RoleUser}
		ns.must(1, owner, "INSERT INTO app.t VALUES (1)")
		ns.each(func(at ident.NodeID) {
			if err := signUp(at, fmt.Sprint("owner", i), ""); !fault.Is(err, fault.AlreadyExists) {
				t.Errorf("sign-up as %s at node %d: %v", owner.Caller, at, err)
			}
			if _, err := ns.ask(at, owner, "INSERT IGNORE INTO app.t VALUES (1); DELETE FROM app.t"); !fault.Is(err, fault.PermissionDenied) {
				t.Errorf("a denied statement at node %d: %v", at, err)
			}
		})
		for _, contender := range []func(ident.NodeID) error{
			func(at ident.NodeID) error { return signUp(at, fmt.Sprint([]string{"ana", "Ana", "ANA"}[at-1], i), "") },
			func(at ident.NodeID) error {
				return signUp(at, fmt.Sprint("u", at, "-", i), fmt.Sprint(i, "@example.com"))
			},
		} {
			var created atomic.Int32
			ns.each(func(at ident.NodeID) {
				if err := contender(at); err == nil {
					created.Add(1)
				} else if !fault.Is(err, fault.AlreadyExists) {
					t.Errorf("node %d: %v", at, err)
				}
			})
			if created.Load() != 1 {
				t.Fatalf("%d conflicting sign-ups succeeded", created.Load())
			}
		}
	}
}
