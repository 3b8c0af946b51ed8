package engine_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/system"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/live"
	"github.com/kalamdb/kalamdb-go/sql/result"
)

// inbox follows all groups of a user as a client does, beside what a SELECT answers.
type inbox struct {
	*viewer
	place string               // the cursor
	seen  map[string]clock.Seq // the last commit that was told of each group
	again int                  // resyncs

	omitted int // groups, as last reported
	leaves  int // of whole groups
}

func (b *bench) inbox(who engine.Identity, sql string, o live.SubscribeOptions) *inbox {
	b.T.Helper()
	in := &inbox{viewer: &viewer{bench: b, who: who, sql: sql},
		seen: make(map[string]clock.Seq)}
	in.open(o, nil)
	return in
}

// reconnect goes on behind the cursor. What was told behind it comes again, and is passed over by
// the seq, which orders the changes of one group.
func (in *inbox) reconnect() {
	in.T.Helper()
	for in.part {
		in.poll(1)
	}
	in.sub.Close(live.Unsubscribed)
	if in.place == "" {
		in.rows = nil
	}
	in.open(live.SubscribeOptions{BatchSize: in.options.BatchSize, Groups: in.place}, nil)
}

func (in *inbox) poll(most int) (more bool) {
	in.T.Helper()
	if in.waiting {
		in.waiting = false
		in.sub.NextBatch()
	}
	msgs, more, err := in.sub.Poll(in.T.Context(), most)
	if err != nil {
		in.T.Fatal(err)
	}
	for _, m := range msgs {
		switch m := m.(type) {
		case live.Batch:
			if m.Status == live.Ready {
				in.place = m.Groups
			}
			err = in.take(m)
		case live.Progress:
			in.place, in.omitted = m.Groups, m.OmittedGroups
		case live.Ack:
			in.omitted, err = m.OmittedGroups, in.take(m)
		case live.Changed:
			in.part = !m.Commit
			owner := ownerIn(m.Event)
			if in.left(m.Event) {
				delete(in.seen, owner)
				in.leaves++
				break
			}
			if m.Seq != 0 && m.Seq <= in.seen[owner] {
				break
			}
			if m.Commit {
				in.seen[owner] = m.Seq
			}
			err = in.change(m.Event)
		case live.Resync:
			in.place, in.rows, in.again = "", nil, in.again+1
			clear(in.seen)
		case live.Ended:
			in.T.Fatalf("%s ended: %+v", in.sql, m)
		default:
			err = in.take(m)
		}
		if err != nil {
			in.T.Fatalf("%s: %v\nrows %s", in.sql, err, texts(in.rows))
		}
	}
	return more || in.waiting
}

// ownerIn returns whose row an event is about.
func ownerIn(e *live.Event) string {
	columns, rows := e.Columns, e.Rows
	if len(e.Old) > 0 {
		columns, rows = e.OldColumns, e.Old
	}
	at := slices.IndexFunc(columns, func(c result.Column) bool { return c.Name == system.ColOwner })
	return rows[0][at].Str()
}

// left drops the rows of a group when an event tells that it was left.
func (in *inbox) left(e *live.Event) bool {
	if e.Reason != live.Leave || len(e.OldColumns) != 1 || e.OldColumns[0].Name != system.ColOwner {
		return false
	}
	at := slices.IndexFunc(in.columns, func(c result.Column) bool { return c.Name == system.ColOwner })
	in.rows = slices.DeleteFunc(in.rows, func(r []value.Value) bool { return r[at] == e.Old[0][0] })
	return true
}

// agree waits until the client has what a SELECT answers.
func (in *inbox) agree() {
	in.T.Helper()
	res, err := in.DB.Query(in.T.Context(), in.who, in.sql)
	if err != nil {
		in.T.Fatalf("%s: %v", in.sql, err)
	}
	want := texts(res.Rows)
	slices.Sort(want)
	var got []string
	defer func() {
		if in.T.Failed() {
			in.T.Logf("%s\ngot  %q\nwant %q", in.sql, got, want)
		}
	}()
	testkit.Eventually(in.T, "the live query to have what SELECT answers", func() bool {
		for in.poll(5) {
		}
		got = texts(in.rows)
		slices.Sort(got)
		return slices.Equal(got, want)
	})
}

// TestEngine_groupsAtOnce joins and leaves groups and changes rows of them at random, under live
// queries over all of them: each has what a SELECT answers, and goes on behind its cursor.
func TestEngine_groupsAtOnce(t *testing.T) {
	t.Parallel()
	seed := testkit.Seed(t)
	steps := 600
	if testing.Short() {
		steps = 150
	}
	b := liveBench(t, live.Options{RerunInterval: -1})
	r := rand.New(rand.NewPCG(seed, 11))
	const groups = 7
	id := func() string { return fmt.Sprintf("room-%d", r.IntN(groups)) }
	for i := range groups {
		b.Run(root, fmt.Sprintf("CREATE GROUP 'room-%d'", i))
	}
	b.Run(root, "ALTER GROUP 'room-1' ADD MEMBER 'alice'")
	b.Run(root, `INSERT INTO chat."room-1".notes (conv, id, n) VALUES (1, 1, 1), (1, 2, 2)`)
	var all []*inbox
	for _, sql := range []string{
		"SELECT * FROM chat.groups.notes",
		"SELECT _owner, conv, id, topic FROM chat.groups.notes WHERE n > 2",
		"SELECT _owner, COUNT(*), MAX(id) FROM chat.groups.notes GROUP BY _owner",
		"SELECT _owner, topic, SUM(n) FROM chat.groups.notes GROUP BY topic, _owner",
	} {
		all = append(all, b.inbox(alice, sql, live.SubscribeOptions{BatchSize: 1 + r.IntN(5)}))
	}
	member := map[string]bool{"room-1": true}
	for range steps {
		g := id()
		switch n := r.IntN(20); {
		case n == 0 && !member[g]:
			member[g] = true
			b.Run(root, fmt.Sprintf("ALTER GROUP '%s' ADD MEMBER 'alice' ROLE writer", g))
		case n == 1 && member[g]:
			member[g] = false
			b.Run(root, fmt.Sprintf("ALTER GROUP '%s' DROP MEMBER 'alice'", g))
		case n == 2:
			b.MoveRows("notes", "alice", false)
		case n == 3:
			b.Run(alice, "REPLACE INTO chat.notes (conv, id) VALUES (1, 1)") // rows of her own
		default:
			who := root
			who.Group = ident.GroupID(g)
			b.mayRun(who, randomWrite(r))
		}
		for _, in := range all {
			switch r.IntN(12) {
			case 0, 1, 2:
				in.poll(1 + r.IntN(4))
			case 3:
				in.agree()
			case 4:
				in.reconnect()
			}
		}
	}
	for _, in := range all {
		in.agree()
		testkit.Eventually(t, in.sql+" to go on behind its cursor", func() bool {
			before := in.again
			in.reconnect()
			in.agree()
			return in.again == before
		})
	}
}

func TestEngine_groupsTable(t *testing.T) {
	t.Parallel()
	b := liveBench(t, live.Options{MaxGroups: 2})
	for _, g := range []string{"a", "b", "c"} {
		b.Run(root, "CREATE GROUP '"+g+"'")
		b.Run(root, `INSERT INTO chat."`+g+`".notes (conv, id, topic) VALUES (1, 1, '`+g+`'), (2, 1, 'x')`)
	}
	b.Run(root, "ALTER GROUP 'a' ADD MEMBER 'alice' ROLE reader")
	b.Run(root, "ALTER GROUP 'b' ADD MEMBER 'alice' ROLE writer")
	b.Run(root, "ALTER GROUP 'b' ADD MEMBER 'app'")
	b.Run(alice, "INSERT INTO chat.notes (conv, id, topic) VALUES (1, 1, 'own')")

	b.Want(alice, "a 1 a\nb 1 b", "SELECT _owner, id, topic FROM chat.groups.notes WHERE conv = 1 ORDER BY _owner")
	b.Want(alice, "a 1 1  a ", "SELECT * FROM chat.groups.notes WHERE conv = 1 AND _owner = 'a'")
	b.Want(alice, "a 2 2\nb 2 2", "SELECT _owner, MAX(conv), COUNT(*) FROM chat.groups.notes GROUP BY _owner ORDER BY _owner")
	b.Want(alice, "b b", "SELECT g._owner, g.topic FROM chat.groups.notes g JOIN chat.notes n "+
		"ON n.conv = g.conv AND n.id = g.id WHERE g.topic <> 'a'")
	b.Want(alice, "4", "SELECT COUNT(*) FROM chat.groups.notes")
	b.Want(alice, "x", "SELECT DISTINCT topic FROM chat.groups.notes WHERE conv = 2")
	b.Want(bob, "0", "SELECT COUNT(*) FROM chat.groups.notes")
	b.Want(service, "b", "SELECT DISTINCT _owner FROM chat.groups.notes")
	b.Want(as(service, "alice"), "4", "SELECT COUNT(*) FROM chat.groups.notes")

	b.Fails(alice, fault.InvalidSQL, "INSERT INTO chat.groups.notes (conv, id) VALUES (5, 5)")
	b.Fails(alice, fault.InvalidSQL, "DELETE FROM chat.groups.notes WHERE conv = 1")
	b.Fails(alice, fault.InvalidSQL, "SELECT * FROM chat.groups.topics")
	b.Fails(alice, fault.PermissionDenied, `SELECT * FROM chat."groups".notes`)

	for _, sql := range []string{
		"SELECT id, topic FROM chat.groups.notes", "SELECT COUNT(*) FROM chat.groups.notes",
		"SELECT _owner AS room, conv, id FROM chat.groups.notes",
		"SELECT * FROM chat.groups.notes ORDER BY id LIMIT 3",
		"SELECT g._owner, g.conv, g.id FROM chat.groups.notes g JOIN chat.notes n ON n.id = g.id",
	} {
		_, err := b.DB.Subscribe(t.Context(), alice, engine.Subscription{SQL: sql})
		if !fault.Is(err, fault.LiveUnsupportedQuery) || !strings.Contains(err.Error(), "_owner") {
			t.Errorf("%s: %v", sql, err)
		}
	}
	in := b.inbox(alice, "SELECT * FROM chat.groups.notes", live.SubscribeOptions{})
	in.agree()
	if n := len(b.DB.LiveQueries("")); n != 1 {
		t.Errorf("%d live queries are listed, not 1", n)
	}
	b.Run(root, "ALTER GROUP 'c' ADD MEMBER 'alice' ROLE reader")
	b.Want(alice, "6", "SELECT COUNT(*) FROM chat.groups.notes") // live.groups does not limit a SELECT
}
