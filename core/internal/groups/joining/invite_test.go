package joining_test

import (
	"bytes"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/internal/enginetest"
	"github.com/kalamdb/kalamdb-go/core/internal/groups/joining"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
)

func TestInvite_link(t *testing.T) {
	t.Parallel()
	f := inMemory(t)
	token := f.Rows(alice, "CREATE INVITE FOR GROUP $1 ROLE $2 WITH (uses = $3, expires = $4)", "room", "reader", 2, "1h")
	f.Want(alice, token+" The room reader  2 alice", "SELECT token, group_name, role, user_id, uses_left, created_by FROM system.invites")
	f.Want(alice, "room", join, token) // a member uses nothing up, and keeps the role
	f.Want(bob, "room", join, token)
	f.Want(bob, "room", join, token)
	f.Want(service, "1", "SELECT uses_left FROM system.invites")

	for _, outsider := range []engine.Identity{bob, eve, actingFor(service, "bob")} {
		f.Want(outsider, "", "SHOW INVITES")
		f.Fails(outsider, fault.PermissionDenied, "DROP INVITE $1", token)
	}
	f.Fails(bob, fault.PermissionDenied, "CREATE INVITE FOR GROUP 'room'")
	f.Fails(eve, fault.GroupNotFound, "CREATE INVITE FOR GROUP 'room'")
	for _, bad := range []string{"", "x", token[1:], "0" + token[1:], token + "A", token + "\n"} {
		f.Fails(eve, fault.NotFound, join, bad)
	}

	f.Want(actingFor(service, "carl"), "room", join, token)
	f.Fails(eve, fault.NotFound, join, token)
	f.Want(alice, "", "SHOW INVITES")
	f.wantMembers("room", "alice admin, bob reader, carl reader")
	f.Want(bob, "room 3", "SELECT id, members FROM system.groups")
}

func TestInvite_lastUseIsTakenOnce(t *testing.T) {
	t.Parallel()
	f := inMemory(t)
	token := f.invite(alice, "WITH (uses = 3)")
	var joined atomic.Int32
	var all sync.WaitGroup
	for i := range 24 {
		all.Go(func() {
			if _, err := f.DB.Query(t.Context(), user(fmt.Sprint("u", i)), join, token); err == nil {
				joined.Add(1)
			} else if !fault.Is(err, fault.NotFound) {
				t.Error(err)
			}
		})
	}
	all.Wait()
	if joined.Load() != 3 {
		t.Errorf("%d users joined", joined.Load())
	}
	f.Want(alice, "4", "SELECT members FROM system.groups")
}

func TestInvite_repeatedRequest(t *testing.T) {
	t.Parallel()
	f := open(t, t.TempDir(), engine.Options{})
	const create = "CREATE INVITE FOR GROUP 'room' WITH (uses = 1)"
	token := f.send(alice, "r1", create)
	f.Close()
	f.Open()
	if again := f.send(alice, "r1", create); again != token {
		t.Errorf("the repeat returned another token")
	}
	f.Want(alice, "1", "SELECT COUNT(*) FROM system.invites")
	for range 2 { // the second is a late copy, which must not undo the removal
		if id := f.send(bob, "r2", "JOIN GROUP BY INVITE '"+token+"'"); id != "room" {
			t.Errorf("joined %q", id)
		}
		f.send(alice, "r3", "ALTER GROUP 'room' DROP MEMBER 'bob'")
	}
	f.wantMembers("room", "alice admin")
}

func TestInvite_personal(t *testing.T) {
	t.Parallel()
	f := inMemory(t)
	const forBob = "WITH (user = 'bob')"
	declined := f.invite(alice, forBob)
	f.Want(bob, declined+" The room 1", "SELECT token, group_name, uses_left FROM system.invites")
	f.Want(eve, "", "SHOW INVITES")
	f.Fails(eve, fault.NotFound, join, declined)
	f.Fails(bob, fault.GroupNotFound, "SHOW MEMBERS OF 'room'")
	f.Run(bob, "DROP INVITE $1", declined)
	f.Fails(bob, fault.NotFound, join, declined)
	f.Fails(alice, fault.NotFound, "DROP INVITE $1", declined)
	f.Run(alice, "DROP INVITE IF EXISTS $1", declined)

	// A second invitation must not let him back in after a removal, however he joined.
	for _, enter := range []func(string){
		func(token string) { f.Run(bob, join, token) },
		func(string) { f.Run(alice, "ALTER GROUP 'room' ADD MEMBER 'bob'") },
	} {
		first, spare := f.invite(alice, forBob), f.invite(service, "ROLE admin "+forBob)
		enter(first)
		f.wantMembers("room", "alice admin, bob writer")
		f.Fails(alice, fault.AlreadyExists, "CREATE INVITE FOR GROUP 'room' "+forBob)
		f.Run(alice, "ALTER GROUP 'room' DROP MEMBER 'bob'")
		f.Fails(bob, fault.NotFound, join, first)
		f.Fails(bob, fault.NotFound, join, spare)
	}
}

func TestInvite_endsWithItsCreatorsRights(t *testing.T) {
	t.Parallel()
	for name, sql := range map[string]string{
		"removed": "ALTER GROUP 'room' DROP MEMBER 'bob'; ALTER GROUP 'room' ADD MEMBER 'bob' ROLE admin",
		"demoted": "ALTER GROUP 'room' SET MEMBER 'bob' ROLE writer; ALTER GROUP 'room' SET MEMBER 'bob' ROLE admin",
		"dropped": "DROP USER 'bob'",
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := inMemory(t)
			f.Run(root, "CREATE USER 'bob'; ALTER GROUP 'room' ADD MEMBER 'bob' ROLE admin")
			link, personal, other := f.invite(bob, "ROLE admin"), f.invite(bob, "WITH (user = 'eve')"), f.invite(alice, "")
			f.Run(root, sql)
			f.Want(alice, other, "SELECT token FROM system.invites")
			f.Want(eve, "", "SHOW INVITES")
			f.Fails(eve, fault.NotFound, join, link)
			f.Fails(eve, fault.NotFound, join, personal)
			f.Run(eve, join, other)
		})
	}
	t.Run("a service that became a user", func(t *testing.T) {
		t.Parallel()
		f := inMemory(t)
		f.Run(root, "CREATE USER 'app' ROLE service")
		token := f.invite(service, "")
		f.Run(bob, join, token)
		f.Run(root, "ALTER USER 'app' SET ROLE user")
		f.Fails(eve, fault.NotFound, join, token)
	})
}

func TestInvite_groupDroppedAndCreatedAgain(t *testing.T) {
	t.Parallel()
	f := inMemory(t)
	f.Run(alice, "ALTER GROUP 'room' SET (join = 'open')")
	tokens := []string{f.invite(service, ""), f.invite(alice, "WITH (user = 'bob')")}
	for _, sql := range []string{"DROP GROUP 'room'", "CREATE GROUP 'room'; ALTER GROUP 'room' ADD MEMBER 'alice' ROLE admin"} {
		f.Run(root, sql)
		for _, token := range tokens {
			f.Fails(bob, fault.NotFound, join, token)
		}
		f.Fails(bob, fault.GroupNotFound, "JOIN GROUP 'room'")
		f.Want(bob, "", "SHOW OPEN GROUPS")
		f.Want(bob, "", "SHOW INVITES")
		f.Want(root, "", "SHOW INVITES")
	}
}

func TestInvite_expiresAndIsSwept(t *testing.T) {
	t.Parallel()
	now, move := enginetest.Clock(time.Now())
	f, stored := openInspected(t, "", engine.Options{Now: now})
	short, standard := f.invite(alice, "WITH (expires = '1h', user = 'bob')"), f.invite(alice, "WITH (user = 'eve')")
	gone := f.Rows(alice, "CREATE GROUP")
	f.Run(alice, "CREATE INVITE FOR GROUP $1 WITH (user = 'eve')", gone)
	f.Run(alice, "DROP GROUP $1", gone)
	move(time.Hour)
	f.Fails(bob, fault.NotFound, join, short)
	f.Want(bob, "", "SHOW INVITES")
	f.Want(alice, standard, "SELECT token FROM system.invites")
	f.awaitCount(stored, catalog.KeptReceivedInvites, 1)
	f.awaitCount(stored, catalog.KeptInvites, 1)
	move(joining.DefaultExpiry)
	f.Fails(eve, fault.NotFound, join, standard)
}

func TestInvite_limitPerPair(t *testing.T) {
	t.Parallel()
	f := inMemory(t)
	var token string
	for range joining.MaxInvitesPerPair {
		token = f.invite(alice, "WITH (user = 'bob')")
	}
	f.Fails(alice, fault.QuotaExceeded, "CREATE INVITE FOR GROUP 'room' WITH (user = 'bob')")
	f.Want(alice, fmt.Sprint(joining.MaxInvitesPerPair), "SELECT COUNT(*) FROM system.invites")
	f.Run(alice, "DROP INVITE $1", token)
	f.invite(alice, "WITH (user = 'bob')")
}

func TestInvite_limits_system(t *testing.T) {
	t.Parallel()
	f := inMemory(t)
	for range joining.MaxInvitesPerGroup {
		f.invite(alice, "")
	}
	f.Fails(service, fault.QuotaExceeded, "CREATE INVITE FOR GROUP 'room'")
	other := f.Rows(alice, "CREATE GROUP")
	f.Fails(alice, fault.QuotaExceeded, "CREATE INVITE FOR GROUP $1", other)
	for range joining.MaxInvitesReceived {
		f.Run(service, "CREATE INVITE FOR GROUP $1 WITH (user = 'bob')", other)
	}
	f.Fails(eve, fault.QuotaExceeded, "CREATE INVITE FOR GROUP $1 WITH (user = 'bob')", f.Rows(eve, "CREATE GROUP"))
}

func TestInvite_tokenIsNotLogged(t *testing.T) {
	t.Parallel()
	var log bytes.Buffer
	f := open(t, "", engine.Options{SlowStatements: time.Nanosecond,
		Logger: slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelDebug}))})
	token := f.invite(alice, "")
	f.Run(bob, join, token)
	f.Run(alice, "DROP INVITE '"+token+"'")
	seen := f.Fails(eve, fault.NotFound, "JOIN GROUP BY INVITE '"+token+"'").Error()
	f.Want(root, "alice CREATE INVITE success\nbob JOIN GROUP BY INVITE success\n"+
		"alice DROP INVITE success\neve JOIN GROUP BY INVITE NOT_FOUND",
		"SELECT actor, kind, outcome FROM system.audit_log WHERE kind LIKE '%INVITE' AND object = 'room' ORDER BY id")
	for _, table := range catalog.SystemTables() {
		seen += f.Rows(root, "SELECT * FROM "+table.FullName())
	}
	f.Close()
	if seen += log.String(); strings.Contains(seen, token[:26]) || !strings.Contains(log.String(), "BY INVITE") {
		t.Errorf("the token is in the log or a system table, or the statement is not:\n%s", seen)
	}
}

func TestOpenGroups(t *testing.T) {
	t.Parallel()
	f := inMemory(t)
	closed := f.Fails(bob, fault.GroupNotFound, "JOIN GROUP 'room'").Error()
	if missing := f.Fails(bob, fault.GroupNotFound, "JOIN GROUP 'none'").Error(); strings.ReplaceAll(missing, "none", "room") != closed {
		t.Errorf("the error reveals that the group exists:\n%s\n%s", closed, missing)
	}
	f.Run(alice, "ALTER GROUP $1 SET (join = $2)", "room", "open")
	f.Run(alice, "ALTER GROUP 'room' SET (join = 'open')")
	f.Run(service, "CREATE GROUP 'lobby' WITH (join = 'open')")
	f.Fails(in(bob, "room"), fault.GroupNotFound, "SELECT * FROM chat.m")
	f.Want(bob, "room", "JOIN GROUP $1", "room")
	f.Run(in(bob, "room"), write)
	f.Want(bob, "lobby   0\nroom The room writer 2", "SELECT id, name, role, members FROM system.open_groups")
	f.Fails(bob, fault.PermissionDenied, "ALTER GROUP 'room' SET (join = 'invite')")

	f.Run(alice, "ALTER GROUP 'room' SET (name = 'Renamed'); ALTER GROUP 'room' SET MEMBER 'bob' ROLE reader")
	f.Run(bob, "JOIN GROUP 'room'")
	f.Want(bob, "Renamed reader open", "SELECT name, role, join_policy FROM system.groups")
	f.Run(alice, "ALTER GROUP 'room' SET (join = 'invite')")
	f.Fails(eve, fault.GroupNotFound, "JOIN GROUP 'room'")
	f.Want(eve, "lobby", "SELECT id FROM system.open_groups")
}
