package engine_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/keyspace"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/internal/enginetest"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/live"
)

func watchBench(t *testing.T) *bench {
	b := open(t, "", engine.Options{Storage: engine.Memory, UserGroups: true, Live: live.Options{RerunInterval: -1}})
	b.Run(root, "CREATE GROUP 'room' WITH (name = 'Room'); ALTER GROUP 'room' ADD MEMBER 'alice' ROLE admin")
	return b
}

// receives checks the events since the last call. It must be used inside synctest.
func (v *viewer) receives(want string) {
	v.T.Helper()
	synctest.Wait()
	v.check()
	if got := v.told(); got != want {
		v.T.Errorf("%s: got %q, want %q", v.sql, got, want)
	}
}

func TestEngine_liveMembers(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := watchBench(t)
		const members = "SELECT user_id, role FROM system.group_members WHERE group_id = 'room'"
		b.Run(alice, "ALTER GROUP 'room' ADD MEMBER 'bob'")
		first, second := b.view(bob, members, false), b.view(alice, members, false)
		first.receives("")
		second.receives("")
		b.Run(alice, "ALTER GROUP 'room' SET MEMBER 'bob' ROLE reader")
		first.receives("update bob|reader.")
		second.receives("update bob|reader.")
		b.Want(bob, "system group_members room", "SELECT namespace, table_name, acting_for FROM system.live_queries")
		b.Run(root, "CREATE NAMESPACE other") // a change of the catalogue does not end it
		second.reconnect()
		second.receives("")

		// The result is shared, and outlives the member who subscribed first.
		b.Run(alice, "ALTER GROUP 'room' DROP MEMBER 'bob'; ALTER GROUP 'room' ADD MEMBER 'carl'")
		second.receives("delete bob|reader; insert carl|writer.")
		wantRevoked(t, first.sub)
		if len(second.resyncs) > 0 {
			t.Errorf("resuming without a change caused %v", second.resyncs)
		}
		b.Run(alice, "DROP GROUP 'room'")
		wantRevoked(t, second.sub)

		b.Run(root, "CREATE GROUP 'empty'")
		count := b.view(service, "SELECT COUNT(*) FROM system.group_members WHERE role <> 'reader' AND group_id = 'empty'", false)
		count.receives("")
		b.Run(root, "ALTER GROUP 'empty' ADD MEMBER 'bob'")
		count.receives("update 1.")
	})
}

func wantRevoked(t *testing.T, sub *live.Subscription) {
	t.Helper()
	msgs, _, err := sub.Poll(t.Context(), 10)
	if err != nil || len(msgs) != 1 {
		t.Fatalf("got %v, %v; want the end", msgs, err)
	}
	if end, ok := msgs[0].(live.Ended); !ok || end.Reason != live.Revoked || !fault.Is(end.Err, fault.GroupNotFound) {
		t.Errorf("got %+v, want the end", msgs[0])
	}
}

func TestEngine_liveGroupTablesRefuse(t *testing.T) {
	t.Parallel()
	b := watchBench(t)
	b.Chat()
	for _, c := range []struct {
		who  engine.Identity
		sql  string
		code fault.Code
	}{
		{bob, "SELECT * FROM system.group_members WHERE group_id = 'room'", fault.GroupNotFound},
		{as(service, "bob"), "SELECT * FROM system.group_members WHERE group_id = 'room'", fault.GroupNotFound},
		{service, "SELECT * FROM system.group_members WHERE group_id = 'none'", fault.GroupNotFound},
		{alice, "SELECT * FROM system.group_members", fault.LiveUnsupportedQuery},
		{alice, "SELECT * FROM system.group_members WHERE group_id = 'room' OR role = 'admin'", fault.LiveUnsupportedQuery},
		{alice, "SELECT * FROM system.group_members WHERE user_id = 'alice'", fault.LiveUnsupportedQuery},
		{alice, "SELECT * FROM system.groups g JOIN chat.messages m ON m.content = g.id", fault.LiveUnsupportedQuery},
		{alice, "SELECT * FROM system.invites", fault.LiveUnsupportedQuery},
		{service, "SELECT * FROM system.groups", fault.UserRequired},
		{engine.Identity{Caller: "alice", Role: ident.RoleMonitor}, "SELECT * FROM system.groups", fault.PermissionDenied},
	} {
		if _, err := b.DB.Subscribe(t.Context(), c.who, engine.Subscription{SQL: c.sql}); !fault.Is(err, c.code) {
			t.Errorf("%s as %s: %v, want %s", c.sql, c.who.Caller, err, c.code)
		}
	}
}

func TestEngine_liveGroups(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := watchBench(t)
		v := b.view(bob, "SELECT id, name, role FROM system.groups", false)
		v.receives("")
		b.Run(bob, "JOIN GROUP BY INVITE $1", b.Rows(alice, "CREATE INVITE FOR GROUP 'room'"))
		v.receives("insert room|Room|writer.")
		b.Run(alice, "ALTER GROUP 'room' SET (name = 'Ours')")
		v.receives("update room|Ours|writer.")
		<-time.After(time.Minute) // several polls find nothing
		b.Run(alice, "ALTER GROUP 'room' SET MEMBER 'bob' ROLE admin")
		v.receives("update room|Ours|admin.")
		v.reconnect()
		v.receives("")
		b.Run(alice, "DROP GROUP 'room'")
		v.receives("delete room|Ours|admin.")
		if got := b.Rows(bob, "EXPLAIN LIVE SELECT * FROM system.groups"); !strings.Contains(got, "follows system.groups\nkey id") {
			t.Errorf("EXPLAIN LIVE says:\n%s", got)
		}

		v.sub.Close(live.Unsubscribed)
		if used := b.DB.MemoryBudget().Stats().Used; used != 0 {
			t.Errorf("%d bytes are still charged", used)
		}
		<-time.After(time.Minute) // the pollers stop, and start again
		v = b.view(as(service, "bob"), "SELECT peer FROM system.groups", false)
		v.receives("")
		b.Run(alice, "OPEN DIRECT GROUP WITH 'bob'")
		v.receives("insert alice.")
	})
}

func TestEngine_liveGroupsWakeOnlyTheAffected(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := watchBench(t)
		watch := func(who engine.Identity, sql string) (woken func() bool) {
			var notified atomic.Bool
			sub, err := b.DB.Subscribe(t.Context(), who, engine.Subscription{SQL: sql, Notify: func() { notified.Store(true) }})
			if err != nil {
				t.Fatal(err)
			}
			return func() bool {
				synctest.Wait()
				for more := true; more; {
					if _, more, err = sub.Poll(t.Context(), 100); err != nil {
						t.Fatal(err)
					}
				}
				return notified.Swap(false)
			}
		}
		queries := []func() bool{
			watch(alice, "SELECT id, name, role FROM system.groups"),
			watch(alice, "SELECT id FROM system.groups WHERE members > 1"),
			watch(alice, "SELECT * FROM system.group_members WHERE group_id = 'room'"),
			watch(bob, "SELECT * FROM system.groups"),
		}
		woken := func() (list []int) {
			for i, wasWoken := range queries {
				if wasWoken() {
					list = append(list, i)
				}
			}
			return list
		}
		woken()
		for sql, want := range map[string][]int{
			"CREATE GROUP 'other'; ALTER GROUP 'other' ADD MEMBER 'eve'": nil,
			"CREATE INVITE FOR GROUP 'room' WITH (user = 'bob')":         nil,
			"ALTER GROUP 'room' ADD MEMBER 'eve'":                        {1, 2},
			"ALTER GROUP 'room' SET (name = 'Ours')":                     {0, 1},
		} {
			if b.Run(root, sql); !slices.Equal(woken(), want) {
				t.Errorf("%s did not wake exactly the queries %v", sql, want)
			}
		}
	})
}

// After random changes, the live results equal those of a SELECT.
func TestEngine_liveGroupsRandom(t *testing.T) {
	t.Parallel()
	random := rand.New(rand.NewPCG(uint64(testkit.Seed(t)), 0))
	synctest.Test(t, func(t *testing.T) {
		b := watchBench(t)
		views := []*viewer{
			b.view(bob, "SELECT * FROM system.groups", false),
			b.view(bob, "SELECT id, name, role, peer FROM system.groups ORDER BY name, id LIMIT 3", true),
			b.view(alice, "SELECT role, COUNT(*) FROM system.groups GROUP BY role", false),
		}
		changes := []string{
			"CREATE GROUP '{g}' WITH (join = 'open')", "JOIN GROUP '{g}'", "ALTER GROUP '{g}' ADD MEMBER '{u}' ROLE admin",
			"ALTER GROUP '{g}' SET MEMBER '{u}' ROLE reader", "ALTER GROUP '{g}' DROP MEMBER '{u}'", "DROP GROUP '{g}'",
			"ALTER GROUP '{g}' SET (name = '{u}')", "OPEN DIRECT GROUP WITH '{u}'", "BLOCK USER '{u}'", "UNBLOCK USER '{u}'",
		}
		users := []ident.UserID{"alice", "bob", "eve", ""}
		for range 600 {
			sql := strings.NewReplacer("{g}", fmt.Sprint("g", random.IntN(4)), "{u}", string(users[random.IntN(3)])).
				Replace(changes[random.IntN(len(changes))])
			if _, err := b.DB.Query(t.Context(), as(service, users[random.IntN(4)]), sql); fault.Is(err, fault.Internal) {
				t.Fatalf("%s: %v", sql, err)
			}
			if random.IntN(3) == 0 {
				synctest.Wait()
				views[random.IntN(len(views))].check()
			}
		}
	})
}

// eventually waits until the viewer has the rows, in any order.
func (v *viewer) eventually(want ...string) {
	v.T.Helper()
	slices.Sort(want)
	testkit.Eventually(v.T, fmt.Sprintf("%s to have %q", v.sql, want), func() bool {
		v.drain()
		return slices.Equal(slices.Sorted(slices.Values(texts(v.rows))), want)
	})
}

// testClusterJoining runs where each shard is on one node only.
func testClusterJoining(t *testing.T) {
	ns := startNodesWith(t, 3, 1)
	ns.untilPlaced(5)
	ns.must(1, root, "CREATE NAMESPACE app; CREATE TABLE app.t (id INT PRIMARY KEY)")
	one := func(at int, id engine.Identity, sql string) string {
		t.Helper()
		return strings.Trim(ns.must(ident.NodeID(1+at%3), id, sql), "[ ]")
	}
	view := func(at int, id engine.Identity, sql string) *viewer {
		b := &bench{&enginetest.Fixture{T: t, DB: ns.engine(ident.NodeID(1 + at%3))}}
		return b.view(id, sql, false)
	}
	var lists []*viewer
	for at := range 3 {
		lists = append(lists, view(at, bob, "SELECT name, role FROM system.groups WHERE join_policy <> 'direct'"))
	}
	var want []string
	for i := range 6 {
		g, peer := fmt.Sprint("g", i), fmt.Sprint("u", i)
		one(i, root, "CREATE GROUP '"+g+"' WITH (join = 'open'); ALTER GROUP '"+g+"' ADD MEMBER 'alice' ROLE admin")
		members := view(i, alice, "SELECT user_id FROM system.group_members WHERE group_id = '"+g+"'")
		members.eventually("alice")
		token := one(i, alice, "CREATE INVITE FOR GROUP '"+g+"' ROLE reader WITH (user = 'bob')")
		if got := one(i+1, bob, "SELECT token FROM system.invites"); got != token {
			t.Fatalf("bob's invitations are %q", got)
		}
		one(i+2, bob, "JOIN GROUP BY INVITE '"+token+"'")
		one(i, plainUser(peer), "JOIN GROUP '"+g+"'")
		members.eventually("alice", "bob", peer)
		one(i, alice, "ALTER GROUP '"+g+"' SET (name = 'name of "+g+"')")
		want = append(want, "name of "+g+"|reader")
		lists[i%3].eventually(want...)

		direct := one(i, as(service, "bob"), "OPEN DIRECT GROUP WITH '"+peer+"'")
		if again := one(i+1, plainUser(peer), "OPEN DIRECT GROUP WITH 'bob'"); again != direct {
			t.Errorf("the direct groups %s and %s", direct, again)
		}
		write := "EXECUTE IN GROUP '" + direct + "' (REPLACE INTO app.t VALUES (1))"
		one(i, plainUser(peer), write)
		one(i, bob, "BLOCK USER '"+peer+"'")
		if _, err := ns.ask(1, plainUser(peer), write); !fault.Is(err, fault.PermissionDenied) {
			t.Errorf("a blocked user's write: %v", err)
		}
	}
	for at, list := range lists {
		list.eventually(want...)
		if got := one(at, bob, "SELECT (SELECT COUNT(*) FROM system.open_groups), COUNT(*) FROM system.blocked_users"); got != "6 6" {
			t.Errorf("the numbers of open groups and blocks are %s", got)
		}
	}
}

// testClusterGroupListSurvivesFailover stops the leader of a group's shard.
func testClusterGroupListSurvivesFailover(t *testing.T) {
	ns := startNodes(t, 3)
	ns.must(1, root, "CREATE GROUP 'g' WITH (name = 'before'); ALTER GROUP 'g' ADD MEMBER 'bob'")
	leader := ns.leader(keyspace.ShardOf(ident.GroupID("g").Owner(), ns.shards))
	other := leader%3 + 1
	list := (&bench{&enginetest.Fixture{T: t, DB: ns.engine(other)}}).view(bob, "SELECT name FROM system.groups", false)
	list.eventually("before")
	ns.stop(leader)
	ns.until(other, root, "ALTER GROUP 'g' SET (name = 'after'); SELECT 1", "[1 ]")
	list.eventually("after")
}
