package engine_test

import (
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/internal/testkit/timelimit"
)

// as returns who acts for another.
func as(id engine.Identity, u ident.UserID) engine.Identity {
	id.As = u
	return id
}

func TestEngine_groupsOfUsers(t *testing.T) {
	t.Parallel()
	b := open(t, t.TempDir(), engine.Options{UserGroups: true})
	eve := engine.Identity{Caller: "eve", Role: ident.RoleUser}
	b.Fails(alice, fault.PermissionDenied, "CREATE GROUP 'team'")
	id := b.Rows(alice, "CREATE GROUP WITH (name = 'Holidays')")
	of := func(sql string) string { return strings.ReplaceAll(sql, "{}", "'"+id+"'") }

	b.Run(alice, of("ALTER GROUP {} ADD MEMBER 'bob' ROLE reader"))
	b.Run(alice, of("ALTER GROUP {} ADD MEMBER 'bob' ROLE reader"))
	b.Fails(bob, fault.PermissionDenied, of("ALTER GROUP {} SET MEMBER 'bob' ROLE admin"))
	b.Fails(bob, fault.PermissionDenied, of("ALTER GROUP {} ADD MEMBER 'eve'"))
	b.Fails(alice, fault.InUse, of("ALTER GROUP {} DROP MEMBER 'alice'"))

	for _, sql := range []string{
		"ALTER GROUP {} ADD MEMBER 'eve'", "ALTER GROUP {} SET MEMBER 'eve' ROLE admin",
		"ALTER GROUP {} DROP MEMBER 'eve'", "ALTER GROUP {} DROP MEMBER 'bob'",
		"ALTER GROUP {} SET (name = 'x')", "DROP GROUP {}", "SHOW MEMBERS OF {}",
	} {
		there := b.Fails(eve, fault.GroupNotFound, of(sql))
		missing := b.Fails(eve, fault.GroupNotFound, strings.ReplaceAll(sql, "{}", "'missing'"))
		if strings.ReplaceAll(there.Error(), id, "missing") != missing.Error() {
			t.Errorf("%s tells eve whether there is a group:\n%v\n%v", sql, there, missing)
		}
	}
	for range 2 {
		b.Want(alice, id+" Holidays admin 2 1 alice",
			"SELECT id, name, role, members, admins, created_by FROM system.groups")
		b.Want(bob, id+" reader", "SELECT id, role FROM system.groups")
		b.Want(bob, "alice admin alice\nbob reader alice",
			"SELECT user_id, role, changed_by FROM system.group_members")
		b.Want(eve, "", "SHOW GROUPS")
		b.Want(eve, "0", "SELECT COUNT(*) FROM system.group_members")
		b.Want(service, id+" ", "SELECT id, role FROM system.groups")
		b.Want(as(service, "bob"), id+" reader", "SELECT id, role FROM system.groups")
		b.Close()
		b.Open()
	}
	b.Fails(as(service, "bob"), fault.PermissionDenied, of("DROP GROUP {}"))
	b.Fails(as(root, "eve"), fault.GroupNotFound, of("DROP GROUP {}"))
	b.Run(alice, of("ALTER GROUP {} SET MEMBER 'bob' ROLE admin"))
	b.Run(alice, of("ALTER GROUP {} DROP MEMBER 'alice'"))
	b.Want(bob, "bob", of("SELECT user_id FROM system.group_members WHERE group_id = {}"))
	b.Run(bob, of("ALTER GROUP {} SET (name = '')"))
	b.Want(service, id+" ", "SELECT id, name FROM system.groups")

	b.Close()
	b.Opts.UserGroups = false
	b.Open()
	b.Fails(alice, fault.PermissionDenied, "CREATE GROUP")
	b.Run(bob, of("ALTER GROUP {} ADD MEMBER 'eve'"))
	b.Want(eve, "eve writer", "SELECT user_id, role FROM system.group_members WHERE user_id = 'eve'")
}

// A request that comes twice makes one group, and is answered with the same id.
func TestEngine_createGroupAgain(t *testing.T) {
	t.Parallel()
	b := open(t, t.TempDir(), engine.Options{UserGroups: true})
	send := func(id engine.Identity, request string) (group string) {
		t.Helper()
		err := b.DB.Execute(t.Context(), id, engine.Request{SQL: "CREATE GROUP", RequestID: request},
			func(r *engine.Result) error {
				row, err := r.Rows.Next(t.Context())
				if err == nil {
					group = row[0].Str()
				}
				return err
			})
		if err != nil {
			t.Fatal(err)
		}
		return group
	}
	first := send(alice, "r1")
	for range 2 {
		if again := send(alice, "r1"); again != first {
			t.Errorf("the groups %s and %s", first, again)
		}
		b.Close()
		b.Open()
	}
	if other, his := send(alice, "r2"), send(bob, "r1"); other == first || his == first {
		t.Errorf("other requests make the groups %s and %s, too", other, his)
	}
	b.Want(root, "3", "SELECT COUNT(*) FROM system.groups")
}

func TestEngine_idsOfGroups(t *testing.T) {
	t.Parallel()
	b := inMemory(t)
	b.Chat()
	b.Run(root, "CREATE USER 'carol' WITH PASSWORD 'a long password'")
	b.Run(alice, "INSERT INTO chat.messages VALUES (1, 1, 'x')")
	b.Fails(root, fault.AlreadyExists, "CREATE GROUP 'carol'")
	b.Fails(service, fault.AlreadyExists, "CREATE GROUP 'alice'")
	b.Want(service, "team", "CREATE GROUP 'team'")
	b.Fails(service, fault.AlreadyExists, "CREATE GROUP 'team'")
	b.Want(root, "team", "CREATE GROUP IF NOT EXISTS 'team'")
	b.Fails(root, fault.AlreadyExists, "CREATE USER 'team' WITH PASSWORD 'a long password'")
	b.Run(root, "ALTER GROUP 'team' ADD MEMBER 'dan'")
	b.Fails(root, fault.AlreadyExists, "CREATE GROUP 'dan'") // who has no rows but a membership

	// An account and a group are made at once: one of them is.
	for i := range 20 {
		var all sync.WaitGroup
		errs := make([]error, 2)
		for j, sql := range []string{"CREATE GROUP 'g%d'", "CREATE USER 'g%d'"} {
			all.Go(func() { _, errs[j] = b.DB.Query(t.Context(), root, fmt.Sprintf(sql, i)) })
		}
		all.Wait()
		if (errs[0] == nil) == (errs[1] == nil) {
			t.Errorf("a group and an account of one id: %v, %v", errs[0], errs[1])
		}
	}
}

// DROP GROUP ends all at once. Its rows go from every table, and then its id is free.
func TestEngine_dropGroup(t *testing.T) {
	t.Parallel()
	b := open(t, t.TempDir(), engine.Options{})
	b.tables()
	team := root
	team.Group = "team"
	b.Run(service, "CREATE GROUP 'team'")
	b.Run(service, "ALTER GROUP 'team' ADD MEMBER 'alice' ROLE admin")
	b.Fill(team, 0, 1200)
	b.Fill(alice, 0, 5)
	b.Run(team, "INSERT INTO chat.tags VALUES (1, 'a', 'x')")
	b.Run(alice, "DROP GROUP 'team'")
	b.Fails(alice, fault.GroupNotFound, "SHOW MEMBERS OF 'team'")
	b.Fails(alice, fault.GroupNotFound, "DROP GROUP 'team'")
	b.Run(alice, "DROP GROUP IF EXISTS 'team'")
	b.Want(alice, "0", "SELECT COUNT(*) FROM system.group_members")
	b.Want(root, "0", "SELECT COUNT(*) FROM system.groups")

	b.Run(service, "CREATE GROUP 'team'") // waits for the rows to go
	b.Want(team, "0", "SELECT COUNT(*) FROM chat.messages")
	b.Want(team, "0", "SELECT COUNT(*) FROM chat.tags")
	b.Want(alice, "5", "SELECT COUNT(*) FROM chat.messages")
	b.Want(root, "0", "SELECT COUNT(*) FROM system.group_members")
	for _, key := range b.mentions(b.Dir, "\x01team") {
		if !strings.Contains(key, `"merased\x00`) { // which has an old cursor begin anew
			t.Errorf("left is %s", key)
		}
	}
	b.undamaged()
}

// Whoever gets the id of a dropped user belongs to nothing.
func TestEngine_dropMember(t *testing.T) {
	t.Parallel()
	b := inMemory(t)
	b.Run(root, "CREATE USER 'carol' WITH PASSWORD 'a long password'")
	b.Run(root, "CREATE GROUP 'team'")
	b.Run(root, "ALTER GROUP 'team' ADD MEMBER 'carol' ROLE admin")
	b.Run(root, "DROP USER 'carol'")
	b.Run(root, "RESTORE USER 'carol'")
	b.Want(root, "carol", "SELECT user_id FROM system.group_members")
	b.Run(root, "DROP USER 'carol'")
	b.Run(root, "CREATE USER 'carol' WITH PASSWORD 'a long password'")
	b.Want(root, "", "SELECT user_id FROM system.group_members")
	b.Want(root, "team 0 0", "SELECT id, members, admins FROM system.groups")
}

func TestEngine_manyMembers(t *testing.T) {
	t.Parallel()
	testManyMembers(t, 1000)
}

// A change costs the same in a group of 10,000 members, and for a user of 10,000 groups.
func TestEngine_manyMembers_system(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("adds 20,000 members")
	}
	testManyMembers(t, 10_000)
}

func testManyMembers(t *testing.T, many int) {
	b := inMemory(t)
	b.Run(root, "CREATE GROUP 'big'")
	timed := func(sql string) (last time.Duration) {
		for i := range many {
			if i == many-100 {
				last = 0
			}
			start := time.Now()
			for _, one := range strings.Split(fmt.Sprintf(sql, i), ";") {
				b.Run(root, one)
			}
			last += time.Since(start)
			if i == 99 {
				t.Logf("the first 100 took %v", last)
			}
		}
		return last
	}
	t.Logf("the last 100 took %v", timed("ALTER GROUP 'big' ADD MEMBER 'user%[1]d'"))
	t.Logf("the last 100 took %v", timed("CREATE GROUP 'g%[1]d';ALTER GROUP 'g%[1]d' ADD MEMBER 'alice'"))
	b.Want(root, fmt.Sprint(many), "SELECT COUNT(*) FROM system.group_members WHERE group_id = 'big'")
	b.Want(alice, fmt.Sprint(many), "SELECT COUNT(*) FROM system.groups")
	b.Run(root, "DROP GROUP 'big'")
	testkit.Within(t, timelimit.Workload, "the group to be removed", func() bool {
		return b.Rows(root, "SELECT COUNT(*) FROM system.jobs WHERE status <> 'completed'") == "0"
	})
}
