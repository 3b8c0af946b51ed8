package joining_test

import (
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/files"
	"github.com/kalamdb/kalamdb-go/core/limit"
)

func TestDirect_openedAtOnce(t *testing.T) {
	t.Parallel()
	f := inMemory(t)
	for i := range 10 {
		users, ids := []string{"alice", fmt.Sprint("u", i)}, make([]string, 6)
		var all sync.WaitGroup
		for j := range ids {
			all.Go(func() {
				got, err := f.DB.Query(t.Context(), user(users[j%2]), "OPEN DIRECT GROUP WITH $1", users[1-j%2])
				if err != nil {
					t.Error(err)
					return
				}
				ids[j] = got.Rows[0][0].Str()
			})
		}
		all.Wait()
		for _, id := range ids {
			f.Want(user(users[1]), id+" writer 2 direct alice", "SELECT id, role, members, join_policy, peer FROM system.groups")
		}
	}
}

func TestDirect_nobodyElseEnters(t *testing.T) {
	t.Parallel()
	f := inMemory(t)
	id := f.direct(alice, "bob")
	for _, sql := range []string{
		"ALTER GROUP $1 ADD MEMBER 'eve'", "ALTER GROUP $1 SET MEMBER 'alice' ROLE admin", "ALTER GROUP $1 SET (join = 'open')",
		"ALTER GROUP $1 SET (name = 'x')", "CREATE INVITE FOR GROUP $1",
	} {
		f.Fails(alice, fault.PermissionDenied, sql, id)
		f.Fails(root, fault.PermissionDenied, sql, id)
		f.Fails(eve, fault.GroupNotFound, sql, id)
	}
	f.Fails(eve, fault.GroupNotFound, "JOIN GROUP $1", id)
	f.Fails(alice, fault.PermissionDenied, "ALTER GROUP $1 DROP MEMBER 'bob'", id)
	f.Fails(bob, fault.PermissionDenied, "DROP GROUP $1", id)
	f.Fails(alice, fault.InvalidParameter, "OPEN DIRECT GROUP WITH 'alice'")
	f.Run(in(alice, id), write)
	f.Fails(in(bob, id), fault.PermissionDenied, "DELETE FROM chat.m")

	f.Run(root, "DROP GROUP $1", id)
	f.Fails(root, fault.InvalidParameter, "CREATE GROUP $1", id)
	f.Want(in(bob, f.direct(bob, "alice")), "0", "SELECT COUNT(*) FROM chat.m")
}

func TestDirect_leaving(t *testing.T) {
	t.Parallel()
	f := inMemory(t)
	id := f.direct(alice, "bob")
	f.Run(in(alice, id), write)
	f.Run(bob, "ALTER GROUP $1 DROP MEMBER 'bob'", id)
	f.Fails(in(bob, id), fault.GroupNotFound, "SELECT * FROM chat.m")
	f.Want(in(bob, f.direct(bob, "alice")), "hello", "SELECT body FROM chat.m")

	f.Run(bob, "ALTER GROUP $1 DROP MEMBER 'bob'", id)
	f.Run(alice, "ALTER GROUP $1 DROP MEMBER 'alice'", id)
	f.Want(root, "room", "SELECT id FROM system.groups")
	f.Want(in(bob, f.direct(alice, "bob")), "", "SELECT body FROM chat.m")
}

// The inbox trusts the groups whose changed_by is the user.
func TestJoining_recordsWhoChoseTheGroup(t *testing.T) {
	t.Parallel()
	f := inMemory(t)
	const chosenBy = "SELECT changed_by FROM system.group_members WHERE user_id = CURRENT_USER()"
	f.direct(alice, "bob")
	f.direct(alice, "bob")
	f.Want(bob, "alice", chosenBy)
	f.direct(bob, "alice")
	f.direct(alice, "bob")
	f.Want(bob, "bob", chosenBy)
	f.Run(eve, join, f.invite(alice, ""))
	f.Want(eve, "eve", chosenBy)
}

func TestDirect_settings(t *testing.T) {
	t.Parallel()
	f := open(t, t.TempDir(), engine.Options{UserLimits: limit.Limits{Groups: 1}})
	id := f.direct(alice, "bob")
	f.Fails(alice, fault.QuotaExceeded, "OPEN DIRECT GROUP WITH 'eve'")
	f.Want(eve, "", "SHOW GROUPS")
	f.Want(alice, id, "OPEN DIRECT GROUP WITH 'bob'")
	f.direct(bob, "eve") // the first group counts only for alice

	f.Close()
	f.Opts.UserGroups, f.Opts.UserLimits = false, limit.Limits{}
	f.Open()
	f.Fails(alice, fault.PermissionDenied, "OPEN DIRECT GROUP WITH 'eve'")
	f.Want(eve, f.direct(actingFor(service, "alice"), "eve"), "OPEN DIRECT GROUP WITH 'alice'")
}

func TestBlock(t *testing.T) {
	t.Parallel()
	f := open(t, t.TempDir(), engine.Options{})
	id := f.direct(alice, "bob")
	f.Run(in(alice, id), write)
	f.invite(alice, "WITH (user = 'bob')")
	f.Run(bob, "BLOCK USER $1", "alice")
	f.Run(bob, "BLOCK USER 'alice'")
	f.Fails(bob, fault.InvalidParameter, "BLOCK USER 'bob'")
	f.Close()
	f.Open()
	f.Want(bob, "alice", "SELECT user_id FROM system.blocked_users")
	f.Want(alice, "", "SHOW BLOCKED USERS")
	f.Want(bob, "", "SHOW INVITES")
	for _, blocked := range []engine.Identity{alice, actingFor(service, "alice")} {
		for _, sql := range []string{
			write, "UPDATE chat.m SET body = 'x'", "DELETE FROM chat.m", "OPEN DIRECT GROUP WITH 'bob'",
			"CREATE INVITE FOR GROUP 'room' WITH (user = 'bob')", "ALTER GROUP 'room' ADD MEMBER 'bob'",
		} {
			f.Fails(in(blocked, id), fault.PermissionDenied, sql)
		}
	}
	file := files.Sent{Ref: files.Ref{Namespace: "chat", Path: "x"}}
	if _, err := f.DB.Files().Put(t.Context(), in(alice, id), file, -1, strings.NewReader("x")); !fault.Is(err, fault.PermissionDenied) {
		t.Errorf("a blocked user's upload: %v", err)
	}
	f.Want(in(alice, id), "hello", "SELECT body FROM chat.m")
	f.Run(service, "CREATE INVITE FOR GROUP 'room' WITH (user = 'bob'); ALTER GROUP 'room' ADD MEMBER 'bob'")
	f.Run(in(alice, "room"), write)

	// Leaving and being added again does not end the block.
	f.Run(alice, "ALTER GROUP $1 DROP MEMBER 'alice'", id)
	f.Run(in(bob, f.direct(bob, "alice")), write)
	f.Run(alice, "UNBLOCK USER 'bob'")
	f.Fails(in(alice, id), fault.PermissionDenied, write)
	f.Run(bob, "UNBLOCK USER $1", "alice")
	f.Run(in(alice, id), write)
	f.Want(bob, "", "SHOW BLOCKED USERS")

	f.Run(bob, "BLOCK USER 'eve'") // before there is a group
	f.Fails(eve, fault.PermissionDenied, "OPEN DIRECT GROUP WITH 'bob'")
	f.Fails(in(eve, f.direct(bob, "eve")), fault.PermissionDenied, write)
}

func TestBlock_stopsWritesInFlight(t *testing.T) {
	t.Parallel()
	f := inMemory(t)
	id := f.direct(alice, "bob")
	tx := f.Client(in(alice, id))
	tx.OK("", "BEGIN; "+write)
	f.Run(bob, "BLOCK USER 'alice'")
	tx.Refused(fault.TransactionConflict, "COMMIT")
	f.Want(in(bob, id), "0", "SELECT COUNT(*) FROM chat.m")

	f.Run(bob, "UNBLOCK USER 'alice'")
	var writers, started sync.WaitGroup
	for range 4 {
		started.Add(1)
		writers.Go(func() {
			_, err := f.DB.Query(t.Context(), in(alice, id), write)
			for started.Done(); err == nil; {
				_, err = f.DB.Query(t.Context(), in(alice, id), write)
			}
			if !fault.Is(err, fault.PermissionDenied) {
				t.Error(err)
			}
		})
	}
	started.Wait()
	f.Run(bob, "BLOCK USER 'alice'")
	count := f.Rows(in(bob, id), "SELECT COUNT(*) FROM chat.m")
	writers.Wait()
	f.Want(in(bob, id), count, "SELECT COUNT(*) FROM chat.m")
}

func TestDirect_creatorDropsIt(t *testing.T) {
	t.Parallel()
	f := inMemory(t)
	id := f.direct(alice, "bob")
	f.Run(in(bob, id), write)
	f.Run(alice, "DROP GROUP $1", id)
	f.Fails(in(bob, id), fault.GroupNotFound, "SELECT * FROM chat.m")
}

func TestDirect_blockedCreatorLeavesAndStopsPaying(t *testing.T) {
	t.Parallel()
	const block, leave = "BLOCK USER 'alice'", "ALTER GROUP $1 DROP MEMBER 'alice'"
	for _, leavesFirst := range []bool{false, true} {
		f := open(t, "", engine.Options{UserLimits: limit.Limits{Rows: 2, Groups: 1, ChargeGroups: true}})
		id := f.direct(alice, "bob")
		f.Run(in(bob, id), write+"; "+write)
		if leavesFirst {
			f.Run(alice, leave, id)
			f.Fails(alice, fault.QuotaExceeded, write)
			f.Run(bob, block)
		} else {
			f.Run(bob, block)
			f.Fails(alice, fault.PermissionDenied, "DROP GROUP $1", id)
			f.Fails(actingFor(service, "alice"), fault.PermissionDenied, "DROP GROUP $1", id)
			f.Fails(alice, fault.QuotaExceeded, write)
			f.Fails(alice, fault.QuotaExceeded, "CREATE GROUP")
			f.Run(alice, leave, id)
		}
		f.Run(alice, write+"; CREATE GROUP")
		f.Run(bob, write) // it has not passed to him
		f.Run(bob, "UNBLOCK USER 'alice'")
		f.direct(alice, "bob")
		f.Fails(alice, fault.PermissionDenied, "DROP GROUP $1", id)
		f.Want(in(bob, id), "2", "SELECT COUNT(*) FROM chat.m")
	}
}

func TestDirect_doesNotReserveIDsForSignUp(t *testing.T) {
	t.Parallel()
	f := open(t, "", engine.Options{Signup: engine.SignupOptions{Enabled: true}})
	f.Fails(alice, fault.UserNotFound, "OPEN DIRECT GROUP WITH 'zoe'")
	f.direct(alice, "clerk:zoe")
	f.Run(root, "CREATE USER 'zoe' WITH PASSWORD 'long enough'")
	f.direct(alice, "zoe")
}
