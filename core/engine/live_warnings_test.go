package engine_test

import (
	"bytes"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/internal/privacy/sqlwarn"
	"github.com/kalamdb/kalamdb-go/internal/testkit/timelimit"
	"github.com/kalamdb/kalamdb-go/live"
)

// warningReader collects a live query's warnings, and polls only when it was told to.
type warningReader struct {
	t        *testing.T
	sub      *live.Subscription
	wake     chan struct{}
	warnings []string
	inFirst  int // how many came before the end of the snapshot
	cursor   live.Batch
}

func readWarnings(b *bench, who engine.Identity, sub engine.Subscription) *warningReader {
	b.T.Helper()
	r := &warningReader{t: b.T, wake: make(chan struct{}, 1)}
	sub.Notify = func() {
		select {
		case r.wake <- struct{}{}:
		default:
		}
	}
	var err error
	if r.sub, err = b.DB.Subscribe(b.T.Context(), who, sub); err != nil {
		b.T.Fatal(err)
	}
	b.T.Cleanup(func() { r.sub.Close(live.Unsubscribed) })
	next := &reader{t: b.T, sub: r.sub, wake: r.wake}
	for r.cursor.Status != live.Ready {
		r.take(next.next())
	}
	r.inFirst = len(r.warnings)
	for _, m := range next.msgs {
		r.take(m)
	}
	r.drain()
	return r
}

func (r *warningReader) take(m live.Message) {
	switch m := m.(type) {
	case live.Ack:
		r.warnings = append(r.warnings, m.Warnings...)
	case live.Warned:
		r.warnings = append(r.warnings, m.Warnings...)
	case live.Batch:
		r.cursor = m
	case live.Ended:
		r.t.Fatalf("the live query ended: %+v", m)
	}
}

func (r *warningReader) drain() {
	for more := true; more; {
		var msgs []live.Message
		var err error
		if msgs, more, err = r.sub.Poll(r.t.Context(), 100); err != nil {
			r.t.Fatal(err)
		}
		for _, m := range msgs {
			r.take(m)
		}
	}
}

// await reads until there is a warning. It fails if the subscriber is not woken for one.
func (r *warningReader) await() {
	r.t.Helper()
	next := &reader{t: r.t, sub: r.sub, wake: r.wake}
	select {
	case <-r.wake:
	case <-time.After(timelimit.Patience):
		r.t.Fatal("the commit did not wake the subscriber")
	}
	for len(r.warnings) == 0 || len(next.msgs) > 0 {
		r.take(next.next())
	}
}

// wantOneWithoutValue checks that the only warning is that of a row with text instead of a number.
func (r *warningReader) wantOneWithoutValue() {
	r.t.Helper()
	if r.drain(); len(r.warnings) != 1 || !strings.Contains(r.warnings[0], "a value is not a number") {
		r.t.Fatalf("the warnings are %q, want one about a number, without the value", r.warnings)
	}
}

// warnedQueries has each kind of live query. In them, ~ is compared with or added to a number.
var warnedQueries = map[string]string{
	"cheap":       "SELECT id FROM chat.notes WHERE n < ~ AND 0 < ~",
	"expensive":   "SELECT id FROM chat.notes WHERE ABS(n) < ~",
	"select list": "SELECT id, n + ~ AS m FROM chat.notes",
	"window":      "SELECT id FROM chat.notes WHERE n < ~ ORDER BY id LIMIT 5",
	"order":       "SELECT id FROM chat.notes ORDER BY n + ~ LIMIT 5",
	"aggregate":   "SELECT conv, COUNT(*) FROM chat.notes WHERE n < ~ GROUP BY conv",
	"join":        "SELECT m.id, t.tag FROM chat.notes m JOIN chat.tags t ON t.id = m.conv WHERE n < ~",
	"total":       "SELECT SUM(n + ~) FROM chat.notes m JOIN chat.tags t ON t.id = m.conv",
	"whole run":   "SELECT id, n + ~ AS m FROM chat.notes WHERE _deleted OR id > 0 ORDER BY id",
}

func TestEngine_LiveWarnings(t *testing.T) {
	for name, sql := range warnedQueries {
		t.Run(name, func(t *testing.T) {
			b := liveBench(t, live.Options{})
			insert := func(who engine.Identity, id int, topic string) {
				b.Run(who, "INSERT INTO chat.notes (conv, id, n, topic) VALUES (1, ?, 1, ?)", id, topic)
			}
			for _, who := range []engine.Identity{alice, bob} {
				b.Run(who, "INSERT INTO chat.tags VALUES (1, 'x')")
				insert(who, 1, "5")
			}

			ofParam := readWarnings(b, alice, engine.Subscription{
				SQL: strings.ReplaceAll(sql, "~", "$1"), Params: []value.Value{value.NewText("many")}})
			if ofParam.inFirst != 1 || len(ofParam.warnings) != 1 ||
				!strings.Contains(ofParam.warnings[0], "is not a number") {
				t.Errorf("a bad parameter has the warnings %q, %d in time", ofParam.warnings, ofParam.inFirst)
			}

			sub := engine.Subscription{SQL: strings.ReplaceAll(sql, "~", "topic")}
			first, second := readWarnings(b, alice, sub), readWarnings(b, alice, sub)
			other := readWarnings(b, bob, sub)
			if len(first.warnings) > 0 {
				t.Fatalf("good rows have the warnings %q", first.warnings)
			}
			for _, r := range []*warningReader{first, second} {
				select {
				case <-r.wake:
				default:
				}
			}
			for id := 2; id < 14; id++ { // more than one frame checks
				insert(alice, id, fmt.Sprint("secret", id))
			}
			first.await()
			second.await()
			late := readWarnings(b, alice, sub)
			for _, r := range []*warningReader{first, second, late} {
				r.wantOneWithoutValue()
				r.sub.Close(live.Unsubscribed)
			}
			fresh := readWarnings(b, alice, sub)
			if fresh.wantOneWithoutValue(); late.inFirst != 1 || fresh.inFirst != 1 {
				t.Error("the warning of a first result came after its last batch")
			}

			// Another owner shares the compiled query, but neither its warnings nor their count.
			insert(bob, 2, "6")
			if other.drain(); len(other.warnings) > 0 {
				t.Errorf("another owner has the warnings %q", other.warnings)
			}
			other.sub.Close(live.Unsubscribed)
			insert(bob, 3, "secret")
			sub.Options.From = &other.cursor.LastSeq
			resumed := readWarnings(b, bob, sub)
			resumed.wantOneWithoutValue()
		})
	}
}

// Queries that differ only in a bound share their updates, so only one of them evaluates the row.
func TestEngine_LiveWarningsOfSharedUpdate(t *testing.T) {
	b, members := sharedRoom(t, live.Options{}, 2)
	var readers []*warningReader
	for i, who := range members {
		readers = append(readers, readWarnings(b, who, engine.Subscription{
			SQL: strings.Replace(roomTimeline, "m.text", "m.text + 1 AS n", 1) + fmt.Sprint(i)}))
	}
	b.Run(members[0], `INSERT INTO chat."room".posts (id, text) VALUES (7, 'secret')`)
	for _, r := range readers {
		r.await()
		r.wantOneWithoutValue()
	}
}

func TestEngine_LiveWarningsOverAllGroups(t *testing.T) {
	b, members := sharedRoom(t, live.Options{}, 1)
	who := members[0]
	b.Run(root, "CREATE GROUP 'hall'; ALTER GROUP 'hall' ADD MEMBER 'member1' ROLE admin")
	sub := engine.Subscription{SQL: "SELECT _owner, id FROM chat.groups.posts WHERE text > 1"}
	early := readWarnings(b, who, sub)
	for _, group := range []string{"room", "hall"} {
		b.Run(who, `INSERT INTO chat."`+group+`".posts (id, text) VALUES (1, 'secret')`)
	}
	early.await()
	late := readWarnings(b, who, sub)
	early.wantOneWithoutValue()
	if late.wantOneWithoutValue(); late.inFirst != 1 {
		t.Error("the warning came after the last batch")
	}
}

func testClusterLiveWarnings(t *testing.T, ns *nodes) {
	const sql = "SELECT id FROM app.t WHERE n > 0"
	ns.must(1, root, "CREATE NAMESPACE app; CREATE USER TABLE app.t (id INT PRIMARY KEY, n TEXT)")
	var readers []*reader
	for _, n := range ns.list {
		r := ns.follow(n.ID, root, engine.Subscription{SQL: sql})
		expect[live.Ack](r)
		expect[live.Batch](r)
		readers = append(readers, r)
	}
	ns.must(1, root, "INSERT INTO app.t VALUES (1, 'secret')")
	for _, r := range readers {
		m := r.next()
		for _, isProgress := m.(live.Progress); isProgress; _, isProgress = m.(live.Progress) {
			m = r.next()
		}
		if w, _ := m.(live.Warned); len(w.Warnings) != 1 || !strings.Contains(w.Warnings[0], "a value is") {
			t.Errorf("got %+v, want a warning without the value", m)
		}
		if query := r.sub.Info().Query; query != sql {
			t.Errorf("the statement to name in the warning's summary is %q", query)
		}
		r.sub.Close(live.Unsubscribed)
	}
}

// This fails when the text of a warning no longer matches its entry in sqlwarn's table.
func TestEngine_warningSummaries(t *testing.T) {
	b := liveBench(t, live.Options{})
	b.Run(root, "CREATE TABLE chat.posts (id INT PRIMARY KEY) WITH (OWNERS = 'groups')")
	b.Run(alice, "INSERT INTO chat.notes (conv, id, n, topic) VALUES (1, 1, 1, 'secret')")
	check := func(sql string, warnings []string, want string) {
		t.Helper()
		if got := sqlwarn.Summaries(warnings); len(got) != 1 || !strings.Contains(got[0], want) {
			t.Errorf("%s: the warnings %q have the summaries %q, want %q", sql, warnings, got, want)
		}
	}
	for sql, want := range map[string]string{
		"SELECT topic + 1 FROM chat.notes":                          "is not a number",
		"SELECT CAST(topic AS SIGNED) FROM chat.notes":              "is not an integer",
		"SELECT CAST(topic AS DATE) FROM chat.notes":                "is not a valid date",
		"SELECT CAST(topic AS TIME) FROM chat.notes":                "is not a valid time",
		"SELECT CONVERT_TZ(NOW(), '+00:00', topic) FROM chat.notes": "is not a time zone",
		"SELECT STR_TO_DATE(topic, '%Y-%m-%d') FROM chat.notes":     "the format of STR_TO_DATE",
		"SELECT FROM_UNIXTIME(1e15)":                                "seconds since 1970",
		"SELECT CAST(topic AS CHAR(2)) FROM chat.notes":             "does not fit a cast",
		"SELECT id FROM chat.posts":                                 "names no group",
		"SELECT id FROM chat.notes USE INDEX (nothing)":             "an unknown index",
		"SELECT '1' || '2'":                                         "use CONCAT",
		"WITH c AS (SELECT 1) SELECT * FROM c USE INDEX (x)":        "on a view or CTE",
	} {
		check(sql, b.Run(alice, sql).Warnings, want)
	}
	b.Run(root, "CREATE TABLE chat.times (id INT PRIMARY KEY, day DATE, at TIME, doc JSON)")
	for _, c := range [][2]string{
		{"SELECT day - 1 FROM chat.times", "uses its digits"},
		{"SELECT id FROM chat.times WHERE day > id", "compared with a number"},
		{"SELECT id FROM chat.times WHERE doc->>'$.a' = TRUE", "compared with TRUE"},
		{"SELECT id FROM chat.times WHERE doc = '{}'", "is a JSON string"},
		{"SELECT CAST(1.5 AS DECIMAL)", "without a scale"},
		{"INSERT INTO chat.notes (conv, id, d) VALUES (1, 2, 0.0042)", "was rounded"},
		{"INSERT INTO chat.times (id, day) VALUES (1, '26-01-04')", "four-digit year"},
		{"INSERT INTO chat.times (id, at) VALUES (2, '2026-01-04 10:00:00')", "was dropped"},
		{"INSERT INTO chat.times (id, at) VALUES (3, 1230)", "without colons"},
		{"SELECT 9007199254740993 + '2'", "lost digits"},
		{"SELECT LOG(100)", "LOG10"},
		{"SELECT 2 ^ 3", "POW"},
		{"SELECT EXTRACT(WEEK FROM NOW())", "ISO week"},
		{"SELECT SUBSTRING('abc', 0, 2)", "position 1"},
		{"SELECT GROUP_CONCAT(topic, ',') FROM chat.notes", "SEPARATOR"},
		{"SELECT TRIM(BOTH 'ab' FROM 'abc')", "REGEXP_REPLACE"},
		{"CREATE TABLE chat.a (id INT PRIMARY KEY, x REAL)", "write DOUBLE"},
		{"CREATE TABLE chat.b (id INT PRIMARY KEY, x NUMERIC)", "without a scale"},
	} {
		who := alice
		if strings.HasPrefix(c[0], "CREATE") {
			who = root
		}
		check(c[0], b.Run(who, c[0]).Warnings, c[1])
	}
	check("a dba's read", b.Run(root, "SELECT id FROM chat.notes").Warnings, "namespace.*.table")
	for sql, want := range map[string]string{
		"SELECT id, n AS id FROM chat.notes":                       "give it an alias",
		"SELECT id FROM chat.notes JOIN chat.topics USING (topic)": "a SHARED table",
	} {
		check(sql, readWarnings(b, alice, engine.Subscription{SQL: sql}).warnings, want)
	}
}

func TestEngine_LogWarnings(t *testing.T) {
	for _, enabled := range []bool{true, false} {
		var log bytes.Buffer
		b := open(t, "", engine.Options{Storage: engine.Memory, LogWarnings: enabled,
			Logger: slog.New(slog.NewTextHandler(&log, nil))})
		b.Run(root, "CREATE NAMESPACE app; CREATE USER TABLE app.t (id INT PRIMARY KEY, n TEXT)")
		b.Run(root, "CREATE PROCEDURE app.p() DO (SELECT n + 2 AS n FROM app.t)")
		b.Run(root, "INSERT INTO app.t VALUES (1, 'secret')")
		for i := range 3 {
			b.Run(root, fmt.Sprintf("SELECT n + %d FROM app.t", i))
			b.Run(root, "CALL app.p()")
			readWarnings(b, root, engine.Subscription{SQL: "SELECT id FROM app.t WHERE n > 3"})
			readWarnings(b, root, engine.Subscription{SQL: "SELECT id FROM app.t WHERE id > 'secret'"})
		}
		b.Close()
		var got, want []string
		for line := range strings.Lines(log.String()) {
			if _, statement, _ := strings.Cut(line, "statement="); strings.Contains(line, "secret") {
				got = append(got, strings.Trim(statement, "\"\n"))
			}
		}
		if enabled {
			want = []string{"SELECT n + ? FROM app.t", "procedure app.p: SELECT n + ? AS n FROM app.t", "CALL app.p()",
				"live query: SELECT id FROM app.t WHERE n > ?", "live query: SELECT id FROM app.t WHERE id > ?"}
		}
		if !slices.Equal(got, want) {
			t.Errorf("with LogWarnings %v, the value was logged for %q, want %q", enabled, got, want)
		}
	}
}

func TestEngine_warnsOfAMissingSemicolon(t *testing.T) {
	b := liveBench(t, live.Options{})
	b.Run(root, "CREATE SHARED TABLE chat.log (id INT PRIMARY KEY)")
	for _, c := range []struct {
		sql   string
		warns bool
	}{
		{"SELECT id FROM chat.log\nBEGIN;", true},
		{"SELECT 1 -- a comment\n rollback", true},
		{"SELECT 1 UNION SELECT 2 START", true},
		{"SELECT * FROM (SELECT 1) COMMIT", true},
		{"SELECT 1 FROM chat.log a, chat.log END", true},
		{"INSERT INTO chat.log VALUES (1) COMMIT", true},
		{"INSERT INTO chat.log VALUES (1 + 1) ROLLBACK", true},
		{"INSERT INTO chat.log SELECT 3 BEGIN", true},
		{"UPDATE chat.log SET id = 4 WHERE id = 3 RETURNING id COMMIT", true},
		{"DELETE FROM chat.log ROLLBACK", true},
		{"CREATE VIEW chat.v AS SELECT id FROM chat.log BEGIN", true},
		{"CREATE SHARED TABLE chat.copy (PRIMARY KEY (id)) AS SELECT id FROM chat.log BEGIN", true},
		{"CREATE PROCEDURE chat.p() DO (DELETE FROM chat.log COMMIT)", true},
		{"SELECT * FROM chat.v", false},
		{"SELECT 1 AS begin", false},
		{"SELECT 1 `commit`", false},
		{"SELECT 1 start, 2 end FROM chat.log", false},
		{"SELECT CASE WHEN 1 THEN 2 END", false},
		{"SELECT commit.id FROM chat.log commit", false},
		{"SELECT id begin FROM chat.log ORDER BY begin", false},
	} {
		got := sqlwarn.Summaries(b.Run(root, c.sql).Warnings)
		if strings.Contains(fmt.Sprint(got), "write a semicolon") != c.warns {
			t.Errorf("%s warns %q", c.sql, got)
		}
	}
}
