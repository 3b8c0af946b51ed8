package engine_test

import (
	"fmt"
	"io"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/files"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/live"
	"github.com/kalamdb/kalamdb-go/sql/plan"
)

func inRoom(id engine.Identity) engine.Identity {
	id.Group = "room"
	return id
}

// withProfiles creates profiles of alice and bob, and a room with both and two messages.
func withProfiles(t *testing.T, dir string, o engine.Options) *bench {
	t.Helper()
	o.Live.RerunInterval = -1
	b := open(t, dir, o)
	for _, sql := range []string{
		"CREATE NAMESPACE app",
		"CREATE TABLE app.p (id INT PRIMARY KEY, name TEXT, photo FILE) WITH (READERS = 'users')",
		"CREATE TABLE app.m (id INT PRIMARY KEY, sender TEXT, body TEXT)",
		"CREATE GROUP 'room'", "ALTER GROUP 'room' ADD MEMBER 'alice'", "ALTER GROUP 'room' ADD MEMBER 'bob'",
	} {
		b.Run(root, sql)
	}
	b.Run(alice, "INSERT INTO app.p (id, name) VALUES (1, 'Alice')")
	b.Run(bob, "INSERT INTO app.p (id, name) VALUES (1, 'Bob')")
	b.Run(inRoom(alice), "INSERT INTO app.m VALUES (1, 'alice', 'hi'), (2, 'bob', 'ho')")
	return b
}

func profilesInMemory(t *testing.T) *bench {
	t.Helper()
	return withProfiles(t, "", engine.Options{Storage: engine.Memory})
}

// endOf polls a live query until it ends.
func endOf(t *testing.T, s *live.Subscription) (end live.Ended) {
	t.Helper()
	testkit.Eventually(t, "the live query to end", func() bool {
		msgs, _, err := s.Poll(t.Context(), 100)
		if err != nil {
			t.Fatal(err)
		}
		ended := false
		for _, m := range msgs {
			end, ended = m.(live.Ended)
		}
		return ended
	})
	return end
}

func TestEngine_ReadersOption(t *testing.T) {
	t.Parallel()
	b := profilesInMemory(t)
	if got := b.Rows(root, "SHOW CREATE TABLE app.p"); !strings.Contains(got, "READERS = 'users'") {
		t.Errorf("SHOW CREATE TABLE returns %s", got)
	}
	b.Want(root, "p", "SELECT name FROM system.tables WHERE readers = 'users'")
	b.Fails(root, fault.InvalidParameter, "ALTER TABLE app.p SET (READERS = 'everyone')")
	b.Fails(root, fault.InvalidParameter, "CREATE SHARED TABLE app.s (id INT PRIMARY KEY) WITH (READERS = 'users')")
	b.Fails(alice, fault.PermissionDenied, "ALTER TABLE app.m SET (READERS = 'users')")

	b.Want(bob, "Alice", `SELECT name FROM app."alice".p`)
	b.Want(bob, "", `SELECT name FROM app."nobody".p`)
	for _, sql := range []string{
		`SELECT * FROM app."alice".m`, `UPDATE app."alice".p SET name = 'x'`, `DELETE FROM app."alice".p`,
		`INSERT INTO app."alice".p (id) VALUES (2)`, `SELECT * FROM app."alice".user_files`,
	} {
		b.Fails(bob, fault.PermissionDenied, sql)
	}
	b.Fails(engine.Identity{Caller: "m", Role: ident.RoleMonitor}, fault.PermissionDenied, `SELECT * FROM app."alice".p`)
	b.Client(bob).Refused(fault.Unsupported, `BEGIN; SELECT * FROM app."alice".p FOR UPDATE`)

	b.Run(inRoom(alice), "INSERT INTO app.p (id, name) VALUES (1, 'the room')")
	b.Want(bob, "the room", `SELECT name FROM app."room".p`)
	b.Want(person(1), "", `SELECT name FROM app."room".p`)
	b.Want(person(1), "alice\nbob", "SELECT _owner FROM app.*.p ORDER BY 1")

	b.Run(alice, "INSERT INTO app.p (id, name) VALUES (2, 'secret')")
	b.Run(alice, "DELETE FROM app.p WHERE id = 2")
	b.Want(alice, "secret", `SELECT name FROM app."alice".p WHERE _deleted`)
	for _, from := range []string{`app."alice".p`, "app.*.p", "app.@members.p"} {
		b.Want(inRoom(bob), "0", "SELECT COUNT(*) FROM "+from+" WHERE _deleted")
	}

	b.Run(root, "ALTER TABLE app.p SET (READERS = '')")
	for _, from := range []string{`app."alice".p`, "app.*.p", "app.@members.p"} {
		b.Fails(inRoom(bob), fault.PermissionDenied, "SELECT name FROM "+from)
	}
}

func TestEngine_SubscribeToProfile(t *testing.T) {
	t.Parallel()
	b := profilesInMemory(t)
	const sql = `SELECT id, name FROM app."alice".p`
	v := b.view(bob, sql, false)
	v.check()
	b.Run(alice, "UPDATE app.p SET name = 'Ali'")
	v.check()
	b.Fails(bob, fault.PermissionDenied, fmt.Sprintf("TRACE DELIVERY '%s' FOR 1", v.sub.ID()))

	v.sub.Close(live.Unsubscribed)
	b.Run(alice, "INSERT INTO app.p (id, name) VALUES (2, 'secret')")
	b.Run(alice, "DELETE FROM app.p WHERE id = 2")
	for _, from := range []clock.Seq{v.cursor, 0} {
		resumed := &viewer{bench: b, who: bob, sql: sql}
		resumed.open(live.SubscribeOptions{From: &from}, nil)
		if resumed.check(); len(resumed.resyncs) != 1 || len(resumed.events) > 0 {
			t.Errorf("cursor %d replays %q, with resyncs %v", from, resumed.told(), resumed.resyncs)
		}
	}
	b.view(alice, sql+" WHERE _deleted ORDER BY id", true).drain()
	for _, rest := range []string{" WHERE _deleted", " WHERE _deleted ORDER BY id", " WHERE _deleted ORDER BY id LIMIT 5"} {
		deleted := b.view(bob, sql+rest, false)
		if deleted.drain(); len(deleted.rows) > 0 {
			t.Errorf("%s shows %v", rest, texts(deleted.rows))
		}
	}

	b.Run(root, "CREATE USER 'carol' WITH PASSWORD 'a long password' ROLE user")
	ofCarol := b.view(bob, `SELECT id, name FROM app."carol".p`, false)
	b.Run(root, "ALTER USER 'carol' SET PASSWORD 'another long password'")
	b.Run(as(service, "carol"), "INSERT INTO app.p (id, name) VALUES (1, 'Carol')")
	ofCarol.check()
	b.Run(root, "DROP USER 'carol'")
	if end := endOf(t, ofCarol.sub); end.Reason != live.Revoked {
		t.Errorf("the profile of a dropped user ends with %+v", end)
	}
	b.Fails(bob, fault.PermissionDenied, `SELECT * FROM app."carol".p`)
	b.Want(bob, "2", "SELECT COUNT(*) FROM app.*.p")

	var open []*live.Subscription
	for _, sql := range []string{sql, "SELECT * FROM app.@members.p"} {
		s, err := b.DB.Subscribe(t.Context(), inRoom(bob), engine.Subscription{SQL: sql, GoesOn: true})
		if err != nil {
			t.Fatal(err)
		}
		open = append(open, s)
	}
	b.Run(root, "ALTER TABLE app.p SET (READERS = '')")
	for _, s := range open {
		if end := endOf(t, s); !fault.Is(end.Err, fault.PermissionDenied) {
			t.Errorf("without READERS, a live query ends with %+v", end)
		}
	}
}

func TestEngine_ProfileFiles(t *testing.T) {
	t.Parallel()
	b := withProfiles(t, t.TempDir(), engine.Options{})
	put := func(path string) string {
		sent := files.Sent{Ref: files.Ref{Namespace: "app", Path: path}, Type: "text/plain"}
		stored, err := b.DB.Files().Put(t.Context(), alice, sent, -1, strings.NewReader(path))
		if err != nil {
			t.Fatal(err)
		}
		return stored.ID
	}
	want := func(id, content string) {
		t.Helper()
		_, r, err := b.DB.Files().Open(t.Context(), inRoom(bob), files.Ref{Namespace: "app", Path: id, User: "alice"})
		var got []byte
		if err == nil {
			got, err = io.ReadAll(r)
		}
		if string(got) != content || (content == "") != fault.Is(err, fault.FileNotFound) {
			t.Errorf("got %q, %v; want %q", got, err, content)
		}
	}
	photo, private := put("photo"), put("private")
	b.Run(root, "ALTER TABLE app.m ADD COLUMN attached FILE")
	b.Run(alice, "INSERT INTO app.m (id, attached) VALUES (1, $1)", private)
	want(photo, "")
	b.Run(alice, "UPDATE app.p SET photo = $1", photo)
	want(photo, "photo")
	want(private, "")
	want("photo", "")
	b.Run(alice, "DELETE FROM app.p")
	want(photo, "")
	b.Run(alice, "INSERT INTO app.p (id, photo) VALUES (1, $1)", photo)
	b.Run(root, "ALTER TABLE app.p SET (READERS = '')")
	want(photo, "")
}

const messagesWithNames = "SELECT m.id, m.body, p.name FROM app.m m LEFT JOIN app.@members.p p ON p._owner = m.sender AND p.id = 1"

func TestEngine_SelectMembers(t *testing.T) {
	t.Parallel()
	b := profilesInMemory(t)
	b.Run(person(1), "INSERT INTO app.p (id, name) VALUES (1, 'Stranger')")
	b.Want(inRoom(bob), "alice 1 Alice \nbob 1 Bob ", "SELECT * FROM app.@members.p ORDER BY _owner")
	b.Want(root, "2", "EXECUTE IN GROUP 'room' (SELECT COUNT(*) FROM app.@MEMBERS.p)")
	b.Want(inRoom(bob), "Alice", "SELECT name FROM app.@members.p WHERE _owner IN ('alice', 'u1', '', 'alice')")
	b.Want(inRoom(bob), "1 hi Alice\n2 ho Bob", messagesWithNames+" ORDER BY m.id")
	b.Run(root, "ALTER GROUP 'room' DROP MEMBER 'alice'")
	b.Want(inRoom(bob), "1 hi \n2 ho Bob", messagesWithNames+" ORDER BY m.id")

	b.Fails(inRoom(alice), fault.GroupNotFound, "SELECT * FROM app.@members.p")
	b.Fails(bob, fault.InvalidParameter, "SELECT * FROM app.@members.p")
	b.Fails(inRoom(root), fault.PermissionDenied, "SELECT * FROM app.@members.m")
	b.Fails(inRoom(bob), fault.InvalidSQL, "DELETE FROM app.@members.p")
	b.Fails(inRoom(bob), fault.InvalidSQL, "INSERT INTO app.@members.p (id) VALUES (3)")
	b.Fails(inRoom(bob), fault.InvalidSQL, "SELECT * FROM app.@others.p")
}

// Random changes of profiles, members and messages: each live query must equal its SELECT.
func TestEngine_LiveMembersEqualSelect(t *testing.T) {
	t.Parallel()
	b := profilesInMemory(t)
	r := rand.New(rand.NewPCG(testkit.Seed(t), 43))
	viewers := []*viewer{
		b.view(inRoom(bob), "SELECT * FROM app.@members.p", false),
		b.view(inRoom(bob), "SELECT _owner, id, name FROM app.@members.p ORDER BY name, _owner, id LIMIT 3", true),
		b.view(inRoom(bob), "SELECT COUNT(*) FROM app.@members.p WHERE name > 'n4'", false),
		b.view(inRoom(bob), "SELECT _owner, COUNT(*) FROM app.@members.p GROUP BY _owner", false),
		b.view(inRoom(bob), messagesWithNames, false),
		b.view(inRoom(bob), messagesWithNames+" ORDER BY m.id DESC LIMIT 4", true),
		b.view(inRoom(bob), "SELECT COUNT(*) FROM app.m m JOIN app.@members.p p ON p._owner = m.sender", false),
		b.view(inRoom(bob), "SELECT id, (SELECT MAX(name) FROM app.@members.p WHERE _owner = sender) FROM app.m", false),
		b.view(inRoom(alice), "SELECT g.id, p._owner FROM app.p g JOIN app.@members.p p ON p.name = g.name", false),
	}
	member := make(map[ident.UserID]bool)
	for range 200 {
		who, name := person(r.IntN(6)), fmt.Sprintf("n%d", r.IntN(9))
		switch r.IntN(7) {
		case 0:
			verb := map[bool]string{false: "ADD", true: "DROP"}[member[who.Caller]]
			b.Run(root, fmt.Sprintf("ALTER GROUP 'room' %s MEMBER '%s'", verb, who.Caller))
			member[who.Caller] = !member[who.Caller]
		case 1:
			b.Run(who, "DELETE FROM app.p WHERE id = $1", r.IntN(2))
		case 2:
			b.Run(inRoom(bob), "REPLACE INTO app.m VALUES ($1, $2, 'x')", r.IntN(30), string(who.Caller))
		case 3:
			b.Run(inRoom(bob), "REPLACE INTO app.p (id, name) VALUES ($1, $2)", r.IntN(2), name)
		default:
			b.Run(who, "REPLACE INTO app.p (id, name) VALUES ($1, $2)", r.IntN(2), name)
		}
		for _, v := range viewers {
			if r.IntN(30) == 0 {
				v.reconnect()
			}
			if before := v.cursor; r.IntN(3) > 0 {
				v.events, v.resyncs = nil, nil
				if v.check(); len(v.resyncs) == 0 && len(v.events) > 0 && v.events[0].Seq <= before {
					t.Fatalf("%s: seq %d follows the cursor %d", v.sql, v.events[0].Seq, before)
				}
			}
		}
	}
}

func TestEngine_LiveMembersFollowAccounts(t *testing.T) {
	t.Parallel()
	b := profilesInMemory(t)
	b.Run(root, "CREATE USER 'carol' WITH PASSWORD 'a long password' ROLE user")
	b.Run(root, "ALTER GROUP 'room' ADD MEMBER 'carol'")
	b.Run(as(service, "carol"), "INSERT INTO app.p (id) VALUES (1)")
	v := b.view(inRoom(bob), "SELECT * FROM app.@members.p", false)
	for _, step := range []struct {
		sql  string
		rows int
	}{{"SELECT 1", 3}, {"DROP USER 'carol'", 2}, {"RESTORE USER 'carol'", 3}, {"TRUNCATE TABLE app.p", 0}} {
		b.Run(root, step.sql)
		if v.check(); len(v.rows) != step.rows {
			t.Errorf("after %s, the rows are %v", step.sql, texts(v.rows))
		}
	}
	b.Run(root, "ALTER GROUP 'room' DROP MEMBER 'bob'")
	if end := endOf(t, v.sub); end.Reason != live.Revoked {
		t.Errorf("the live query of a removed member ends with %+v", end)
	}
}

func TestEngine_ProfileChangeCostsOnlyItsSubscribers(t *testing.T) {
	t.Parallel()
	b := profilesInMemory(t)
	for i := range 100 {
		b.Run(root, fmt.Sprintf("ALTER GROUP 'room' ADD MEMBER 'u%d'", i))
		b.Run(person(i), "INSERT INTO app.p (id, name) VALUES (1, 'x')")
	}
	meter := &readMeter{}
	b.DB.WrapQueryEngine(func(e plan.Engine) plan.Engine {
		meter.Engine = e
		return meter
	})
	list := b.view(inRoom(bob), "SELECT * FROM app.@members.p", false)
	chat := b.view(inRoom(bob), messagesWithNames+" ORDER BY m.id DESC LIMIT 50", true)
	list.drain()
	chat.drain()
	for _, c := range []struct {
		who      engine.Identity
		sql      string
		mostRows int64
	}{
		{person(7), "UPDATE app.p SET name = 'y'", 6},
		{inRoom(bob), "INSERT INTO app.m VALUES (3, 'u8', 'hey')", 3},
		{person(500), "INSERT INTO app.p (id) VALUES (1)", 0},
		{person(7), "INSERT INTO app.m (id) VALUES (1)", 0},
	} {
		b.Run(c.who, c.sql)
		selects, rows := meter.measure(func() { list.drain(); chat.drain() })
		if rows > c.mostRows || c.mostRows == 0 && selects > 0 {
			t.Errorf("%s caused %d queries over %d rows", c.sql, selects, rows)
		}
	}
	list.check()
	chat.check()
}
