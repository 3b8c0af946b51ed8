package engine_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/internal/identity/principal"
	"github.com/kalamdb/kalamdb-go/internal/storedsql/migrationlock"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/live"
)

const threadProcedure = `PROCEDURE desk.thread(company TEXT, wanted INT) DO (
	SELECT m.id, m.body FROM @group(company).messages m
	JOIN @group(company).conversations c ON c.id = m.conversation
	WHERE c.id = wanted AND c.customer = CURRENT_USER() AND NOT m.internal ORDER BY m.id DESC LIMIT 3)`

var callSchema = []string{
	"CREATE NAMESPACE desk",
	"CREATE USER TABLE desk.conversations (id INT PRIMARY KEY, customer TEXT)",
	`CREATE USER TABLE desk.messages (id INT PRIMARY KEY, conversation INT, internal BOOLEAN,
		body TEXT)`,
	"CREATE " + threadProcedure,
	"GRANT EXECUTE ON PROCEDURE desk.thread TO user, writer",
	"CREATE GROUP 'acme'",
	`INSERT INTO desk."acme".conversations VALUES (1, 'alice'), (2, 'bob')`,
	`INSERT INTO desk."acme".messages VALUES (1, 1, FALSE, 'hello'), (2, 1, TRUE, 'secret'),
		(3, 2, FALSE, 'for bob')`,
}

const aliceThread = "CALL desk.thread('acme', 1)"

func callBench(t *testing.T) *bench {
	t.Helper()
	b := open(t, "", engine.Options{Storage: engine.Memory, Live: live.Options{RerunInterval: -1}})
	for _, sql := range callSchema {
		b.Run(root, sql)
	}
	return b
}

// grantCall defines desk.p and lets users call it.
func (b *bench) grantCall(definition string) {
	b.T.Helper()
	b.Run(root, "CREATE OR REPLACE PROCEDURE desk.p"+definition)
	b.Run(root, "GRANT EXECUTE ON PROCEDURE desk.p TO user, writer")
}

// shows compares a viewer with the plain statement and with want.
func (v *viewer) shows(want ...string) {
	v.T.Helper()
	if v.check(); !slices.Equal(texts(v.rows), want) {
		v.T.Fatalf("%s shows %q, want %q", v.sql, texts(v.rows), want)
	}
}

// lastMessages polls a subscription until it ends, and returns its other messages and its end.
func lastMessages(t *testing.T, sub *live.Subscription) (before []live.Message, _ live.Ended) {
	t.Helper()
	for {
		msgs, more, err := sub.Poll(t.Context(), 100)
		for _, m := range msgs {
			if end, ok := m.(live.Ended); ok {
				return before, end
			}
			before = append(before, m)
		}
		if err != nil || !more {
			t.Fatalf("the subscription has not ended: %v, %v", before, err)
		}
	}
}

func (b *bench) refusesLive(who engine.Identity, sql string, code fault.Code, says string) {
	b.T.Helper()
	_, err := b.DB.Subscribe(b.T.Context(), who, engine.Subscription{SQL: sql})
	if !fault.Is(err, code) || !strings.Contains(err.Error(), says) ||
		strings.Contains(err.Error(), "hidden_") {
		b.T.Errorf("%s: got %v, want %s with %q", sql, err, code, says)
	}
}

func TestEngine_LiveCallShowsOnlyItsResult(t *testing.T) {
	t.Parallel()
	b := callBench(t)
	mine, others := b.view(alice, aliceThread, true), b.view(bob, aliceThread, true)
	named := b.view(alice, `CALL desk.thread USING ('{"company": "acme", "wanted": 1}')`, true)
	mine.shows("1|hello")
	for _, step := range [][2]string{
		{"INSERT INTO %s VALUES (4, 1, TRUE, 'note'), (5, 2, FALSE, 'x')", ""},
		{"INSERT INTO %s VALUES (6, 1, FALSE, 'an')", "insert 6|an @0."},
		{"UPDATE %s SET body = CONCAT(body, 'swer') WHERE id = 6", "update 6 @0."},
		{"UPDATE %s SET internal = FALSE WHERE id = 4", "insert 4|note @1."},
		{"UPDATE %s SET internal = TRUE WHERE id = 4", "delete 4|note @1."},
	} {
		b.Run(root, fmt.Sprintf(step[0], `desk."acme".messages`))
		mine.check()
		if got := mine.told(); got != step[1] {
			t.Errorf("%s: got the events %q, want %q", step[0], got, step[1])
		}
		others.shows()
		named.check()
	}
	if err := mine.sub.LoadOlder(1); !fault.Is(err, fault.LiveUnsupportedQuery) {
		t.Errorf("LoadOlder returned %v", err)
	}
	b.Fails(alice, fault.PermissionDenied, fmt.Sprintf("TRACE DELIVERY '%s' FOR 2", mine.sub.ID()))
	b.Fails(alice, fault.PermissionDenied, "EXPLAIN LIVE "+aliceThread)
	if plan := b.Rows(root, "EXPLAIN LIVE "+aliceThread); !strings.Contains(plan, "desk.messages") {
		t.Errorf("the plan is %s", plan)
	}
	b.Run(alice, "SUBSCRIBE TO "+aliceThread)
	for _, table := range []string{"live_queries", "statements", "queries", "slow_queries"} {
		res, err := b.DB.Query(t.Context(), alice, "SELECT * FROM system."+table)
		if all := strings.Join(texts(res.Rows), "\n"); strings.Contains(all, "conversations") ||
			strings.Contains(all, "messages") || table == "live_queries" && (err != nil || all == "") {
			t.Errorf("system.%s has %s: %v", table, all, err)
		}
	}

	mine.reconnect()
	if mine.shows("6|answer", "1|hello"); len(mine.resyncs) != 1 {
		t.Errorf("a resume got the resyncs %v", mine.resyncs)
	}
	b.Run(root, `UPDATE desk."acme".conversations SET customer = 'bob' WHERE id = 1`)
	mine.shows()
	others.shows("6|answer", "1|hello")
}

func TestEngine_LiveCallMaterializesPlainFilter(t *testing.T) {
	t.Parallel()
	b := callBench(t)
	b.grantCall(`(wanted INT) DO (RAISE 'too small' WHEN wanted < 1; STEP next SELECT wanted + 1 AS n;
		SELECT body, wanted FROM desk."acme".messages WHERE conversation = STEP.next.n AND NOT body)`)
	b.refusesLive(alice, "CALL desk.p(0)", fault.Raised, "too small")
	sub, err := b.DB.Subscribe(t.Context(), alice, engine.Subscription{
		SQL: "SUBSCRIBE TO CALL desk.p(1)", Options: live.SubscribeOptions{From: new(clock.Seq(1))}})
	if err != nil {
		t.Fatal(err)
	}
	v := &viewer{bench: b, who: alice, sql: "CALL desk.p(1)", sub: sub}
	v.shows("for bob|1")
	b.Run(root, `UPDATE desk."acme".messages SET conversation = 1 WHERE id = 3`)
	msgs, _, err := sub.Poll(t.Context(), 10)
	if err != nil || len(msgs) != 1 {
		t.Fatalf("got %v, %v; want one change and no warning", msgs, err)
	}
	e := msgs[0].(live.Changed)
	if e.Reason != "" || len(e.OldColumns) != 2 || e.OldColumns[1].Name != "wanted" {
		t.Errorf("the removal is %+v", e.Event)
	}
}

func TestEngine_LiveCallKeyOfJoin(t *testing.T) {
	t.Parallel()
	b := callBench(t)
	const join = ` FROM desk."acme".messages m JOIN desk."acme".conversations c ON `
	for query, keyed := range map[string]bool{
		"SELECT m.id" + join + "c.id = m.conversation": true,
		"SELECT c.id" + join + "c.id = m.conversation": false,
		"SELECT m.id" + join + "c.customer <> m.body":  false,
	} {
		b.grantCall("() DO (" + query + ")")
		v := b.view(alice, "CALL desk.p()", false)
		if v.check(); v.keyed != keyed {
			t.Errorf("%s has the columns %+v", query, v.columns)
		}
	}
}

func TestEngine_LiveCallConcealsErrors(t *testing.T) {
	t.Parallel()
	b := callBench(t)
	b.grantCall(`() DO (SELECT JSON_TYPE(body) FROM desk."acme".messages WHERE id = 2)`)
	forAlice := root
	forAlice.As = "alice"
	var viewers []*viewer
	b.Run(root, `UPDATE desk."acme".messages SET body = '1' WHERE id = 2`)
	for _, who := range []engine.Identity{root, alice, forAlice} {
		viewers = append(viewers, b.view(who, "CALL desk.p()", false))
		viewers[len(viewers)-1].check()
	}
	b.Run(root, `UPDATE desk."acme".messages SET body = 'secret' WHERE id = 2`)
	for _, v := range viewers {
		_, end := lastMessages(t, v.sub)
		plain := b.Fails(v.who, fault.InvalidSQL, v.sql)
		if end.Err == nil || end.Err.Error() != plain.Error() ||
			strings.Contains(end.Err.Error(), "secret") != (v == viewers[0]) {
			t.Errorf("%+v: the call ended with %v, and a plain one with %v", v.who, end.Err, plain)
		}
	}
}

// A seq may depend on the shard, but not on whose rows were written.
func TestEngine_LiveCallDoesNotDateHiddenWrites(t *testing.T) {
	t.Parallel()
	b := open(t, "", engine.Options{Storage: engine.Memory, Shards: 1, Live: live.Options{RerunInterval: -1}})
	for _, sql := range callSchema {
		b.Run(root, sql)
	}
	for i, query := range []string{
		"SELECT id FROM %s WHERE id = 0",
		"SELECT id FROM %s WHERE body LIKE 'none%%'",
		"SELECT ROW_NUMBER() OVER (ORDER BY id) FROM %s WHERE body LIKE 'none%%'",
	} {
		b.grantCall("() DO (" + fmt.Sprintf(query, `desk."acme".messages`) + ")")
		first := b.view(alice, "CALL desk.p()", false)
		first.shows()
		b.Run(root, `INSERT INTO desk."acme".messages (id) VALUES ($1)`, 10+i)
		first.shows()
		_, last := b.Written(fmt.Sprintf(`INSERT INTO desk.messages (id) VALUES (%d)`, i))
		second := b.view(alice, first.sql, false)
		if second.shows(); second.cursor < last {
			t.Errorf("%s: the snapshot has the seq %d, and the shard %d", query, second.cursor, last)
		}
		if p, ok := first.sub.Progress(); ok {
			t.Errorf("%s: got %+v", query, p)
		}
	}
}

func TestEngine_LiveCallOfViewInNamedOwner(t *testing.T) {
	t.Parallel()
	b := callBench(t)
	b.Run(root, "CREATE VIEW desk.v AS SELECT id FROM desk.messages")
	const advice = "name the view's tables"
	got := b.Run(root, "CREATE PROCEDURE desk.p(g TEXT) DO (SELECT id FROM @group(g).v)").Warnings
	if !strings.Contains(fmt.Sprint(got), advice) {
		t.Errorf("the warnings are %q", got)
	}
	b.refusesLive(root, "CALL desk.p('acme')", fault.LiveUnsupportedQuery, advice)
}

func TestEngine_LiveCallServesGuestsAndNotVisitors(t *testing.T) {
	t.Parallel()
	b := open(t, "", engine.Options{Storage: engine.Memory, RootPassword: "long enough",
		Signup: engine.SignupOptions{Guests: true}})
	for _, sql := range callSchema {
		b.Run(root, sql)
	}
	b.Run(root, "GRANT EXECUTE ON PROCEDURE desk.thread TO visitor")
	visitor := engine.Identity{Caller: principal.Visitor, Role: ident.RoleUser}
	b.Run(visitor, aliceThread)
	b.refusesLive(visitor, aliceThread, fault.PermissionDenied, "as a guest")

	tokens, err := b.DB.Signup().CreateGuest(t.Context(), "")
	if err != nil {
		t.Fatal(err)
	}
	b.Run(root, `UPDATE desk."acme".conversations SET customer = $1`, string(tokens.User.ID))
	b.view(engine.Identity{Caller: tokens.User.ID, Role: ident.RoleUser}, aliceThread, true).shows("1|hello")
}

// A migration may drop a procedure and create it again. The lock's error makes a client retry.
func TestEngine_LiveCallDuringMigration(t *testing.T) {
	t.Parallel()
	b := callBench(t)
	b.Run(root, "ALTER NAMESPACE desk SET (kalam_locked = 'messages')")
	b.view(alice, aliceThread, true).shows("1|hello")
	b.Run(root, "DROP PROCEDURE desk.thread")
	_, err := b.DB.Subscribe(t.Context(), alice, engine.Subscription{SQL: aliceThread})
	if !migrationlock.Refused(err) {
		t.Errorf("got %v, want the lock's error", err)
	}
	b.Run(root, "ALTER NAMESPACE desk SET (kalam_locked = '')")
	b.refusesLive(alice, aliceThread, fault.NotFound, "does not exist")
}

func TestEngine_LiveCallIsAudited(t *testing.T) {
	t.Parallel()
	b := callBench(t)
	b.view(alice, aliceThread, true).drain() // no plain CALL, which has entries of its own
	testkit.Eventually(t, "the use of the group's tables is audited", func() bool {
		return b.Rows(root, "SELECT DISTINCT object FROM system.audit_log WHERE actor = 'alice' "+
			"AND acting_for LIKE '%acme' ORDER BY 1") == "desk.conversations\ndesk.messages"
	})
}

func TestEngine_LiveCallRefusals(t *testing.T) {
	t.Parallel()
	b := callBench(t)
	b.Run(root, "CREATE SHARED TABLE desk.hidden_table (id INT PRIMARY KEY)")
	b.Run(root, "CREATE VIEW desk.hidden_view AS SELECT id FROM desk.hidden_table")
	const messages = "SELECT id FROM messages"
	for body, says := range map[string]string{
		"SELECT id FROM hidden_table":                          "SHARED or system",
		messages + " WHERE id IN (SELECT id FROM hidden_view)": "SHARED or system",
		"SELECT * FROM system.groups":                          "SHARED or system",
		"SELECT id FROM desk.groups.messages":                  "one owner",
		"SELECT id FROM desk.*.messages":                       "one owner",
		messages + " UNION SELECT id FROM @user('x').messages": "same user or group",
		messages + " WHERE _deleted":                           "deleted rows",
		messages + " WHERE NOW() > '2020-01-01'":               "NOW",
		messages + " WHERE IS_MEMBER(body)":                    "IS_MEMBER",
		"RAISE 'no' WHEN IS_MEMBER('x'); " + messages:          "IS_MEMBER",
		"RAISE 'no' WHEN IS_GUEST(); " + messages:              "store it in a row",
		messages + " WHERE NOT IS_GUEST()":                     "store it in a row",
		"RAISE 'no' WHEN NOW() IS NULL; " + messages:           "as an argument",
		"SELECT 1":                 "at least one table",
		messages + "; " + messages: "only the last step",
		"RAISE 'no' WHEN RAND() > 2; " + messages: "RAND",
		"SELECT id FROM @user(UUID()).messages":   "UUID",
		messages + "; RAISE 'no' WHEN FALSE":      "last step is not a SELECT",
		"DELETE FROM messages; " + messages:       "it writes",
	} {
		b.grantCall("() DO (" + body + ")")
		b.refusesLive(alice, "CALL desk.p()", fault.LiveUnsupportedQuery, says)
	}
	b.grantCall("() SQL SECURITY INVOKER DO (" + messages + ")")
	b.refusesLive(alice, "CALL desk.p()", fault.LiveUnsupportedQuery, "INVOKER")
	b.Run(root, "REVOKE EXECUTE ON PROCEDURE desk.p FROM user")
	b.refusesLive(alice, "CALL desk.p()", fault.PermissionDenied, "no EXECUTE")
	b.refusesLive(alice, "CALL desk.thread('acme', RAND())", fault.LiveUnsupportedQuery, "RAND")
	b.refusesLive(alice, "CALL desk.thread('acme', (SELECT MAX(id) FROM desk.messages))",
		fault.LiveUnsupportedQuery, "only the last step")
	b.refusesLive(alice, "CALL desk.missing()", fault.NotFound, "does not exist")
}

// The subscriber can't tell a missing owner from one without matching rows.
func TestEngine_LiveCallOutlivesItsOwner(t *testing.T) {
	t.Parallel()
	b := callBench(t)
	b.grantCall("(company TEXT) DO (SELECT COUNT(*) FROM @group(company).messages WHERE id > 100)")
	b.view(alice, "CALL desk.p(NULL)", false).shows("0")
	b.view(alice, "CALL desk.p(' ')", false).shows("0")
	v := b.view(alice, "CALL desk.p('later')", false)
	first := v.sub
	v.shows("0")
	b.Run(root, "CREATE GROUP 'later'")
	if v.shows("0"); v.told() != "" {
		t.Error("the group's creation has caused events")
	}
	b.Run(root, `INSERT INTO desk."later".messages (id) VALUES (101)`)
	v.shows("1")
	b.Run(root, "DROP GROUP 'later'")
	if v.shows("0"); v.sub != first || v.resyncs != nil {
		t.Errorf("the call was reopened, or got the resyncs %v", v.resyncs)
	}

	b.grantCall("(who TEXT) DO (SELECT body FROM @user(who).messages)")
	b.Run(root, "CREATE USER 'carol' WITH PASSWORD 'plum-Kettle-47'")
	b.Run(root, `INSERT INTO desk."carol".messages (id, body) VALUES (1, 'shared')`)
	v = b.view(alice, "CALL desk.p('carol')", false)
	first = v.sub
	v.shows("shared")
	b.Run(root, "ALTER USER 'carol' SET PASSWORD 'pear-Kettle-48'")
	if v.shows("shared"); v.resyncs != nil {
		t.Errorf("the owner's new password has caused the resyncs %v", v.resyncs)
	}
	b.Run(root, "DROP USER 'carol'")
	v.shows()
	b.Run(root, "RESTORE USER 'carol'")
	if v.shows("shared"); v.sub != first {
		t.Error("the call was reopened")
	}
	b.Complete("ERASE USER 'carol'")
	if v.shows(); v.sub != first {
		t.Error("the erasure has reopened the call")
	}
}

func TestEngine_LiveCallEndsWithItsRights(t *testing.T) {
	t.Parallel()
	member := alice
	member.Group = "acme"
	service := engine.Identity{Caller: "backend", Role: ident.RoleService}
	for change, code := range map[string]fault.Code{
		"REVOKE EXECUTE ON PROCEDURE desk.thread FROM writer": fault.PermissionDenied,
		"DROP PROCEDURE desk.thread":                          fault.NotFound,
		"ALTER USER 'backend' SET ROLE user":                  fault.PermissionDenied,
		"DROP USER 'backend'":                                 fault.PermissionDenied,
		"ALTER GROUP 'acme' SET MEMBER 'alice' ROLE reader":   fault.PermissionDenied,
		"ALTER GROUP 'acme' DROP MEMBER 'alice'":              fault.GroupNotFound,
	} {
		b := callBench(t)
		b.Run(root, "CREATE USER 'alice' WITH PASSWORD 'plum-Kettle-47'")
		b.Run(root, "CREATE USER 'backend' WITH PASSWORD 'plum-Kettle-47' ROLE service")
		b.Run(root, "ALTER GROUP 'acme' ADD MEMBER 'alice' ROLE writer")
		b.Run(root, "DROP PROCEDURE desk.thread")
		b.Run(service, "CREATE "+threadProcedure)
		b.Run(service, "GRANT EXECUTE ON PROCEDURE desk.thread TO writer")
		b.refusesLive(member, "CALL desk.thread('other', 1)", fault.LiveUnsupportedQuery, "without a")
		idle, busy := b.view(member, aliceThread, true), b.view(member, aliceThread, true)
		idle.shows("1|hello")
		busy.shows("1|hello")
		b.Run(root, change)
		if before, _ := lastMessages(t, idle.sub); before != nil {
			t.Errorf("%s: got %v", change, before)
		}
		b.Run(root, `INSERT INTO desk."acme".messages VALUES (9, 1, FALSE, 'late')`)
		if before, _ := lastMessages(t, busy.sub); before != nil {
			t.Errorf("%s: got %v", change, before)
		}
		b.refusesLive(member, aliceThread, code, "")
	}
}

func TestEngine_LiveCallReopens(t *testing.T) {
	t.Parallel()
	b := callBench(t)
	b.Run(root, "CREATE USER 'alice' WITH PASSWORD 'plum-Kettle-47'")
	b.Run(root, "ALTER GROUP 'acme' ADD MEMBER 'alice'")
	v := b.view(alice, aliceThread, true)
	v.shows("1|hello")
	b.Run(root, "ALTER GROUP 'acme' DROP MEMBER 'alice'") // she does not call as a member
	v.shows("1|hello")
	for _, sql := range []string{
		"GRANT EXECUTE ON PROCEDURE desk.thread TO reader",
		"REVOKE EXECUTE ON PROCEDURE desk.thread FROM writer",
		"CREATE OR REPLACE " + threadProcedure,
	} {
		b.Run(root, sql)
		if v.shows("1|hello"); v.resyncs != nil {
			t.Fatalf("%s has caused the resyncs %v", sql, v.resyncs)
		}
	}
	b.Run(root, "CREATE OR REPLACE "+strings.Replace(threadProcedure, "m.id, m.body", "m.body", 1))
	v.shows("hello")
	b.Run(root, "ALTER TABLE desk.conversations ADD COLUMN closed BOOLEAN")
	if v.shows("hello"); len(v.resyncs) != 2 {
		t.Errorf("got the resyncs %v", v.resyncs)
	}
	b.Run(root, "DROP TABLE desk.conversations")
	if _, end := lastMessages(t, v.sub); end.Reason != live.TableDropped || end.Err != nil {
		t.Errorf("the call ended with %+v", end)
	}
}

// testClusterLiveCall subscribes at every node, of which only one has the owner's shard.
func testClusterLiveCall(t *testing.T) {
	ns := withPeople(t, 1, nil)
	for _, sql := range callSchema {
		ns.must(1, root, sql)
	}
	var threads, counts []*reader
	ns.must(1, root, "CREATE PROCEDURE desk.total(g TEXT) DO (SELECT COUNT(*) FROM @group(g).messages)")
	for id := range ns.open {
		r := ns.follow(id, alice, engine.Subscription{SQL: aliceThread})
		expect[live.Ack](r)
		if rows := texts(expect[live.Batch](r).Rows); !slices.Equal(rows, []string{"1|hello"}) {
			t.Fatalf("node %d shows %q", id, rows)
		}
		count := ns.follow(id, root, engine.Subscription{SQL: "CALL desk.total('later')"})
		expect[live.Ack](count)
		expect[live.Batch](count)
		threads, counts = append(threads, r), append(counts, count)
	}
	ns.must(2, root, "CREATE GROUP 'later'")
	ns.must(2, root, `INSERT INTO desk."later".messages (id) VALUES (1)`)
	for _, r := range counts {
		if rows := texts(expect[live.Changed](r).Rows); !slices.Equal(rows, []string{"1"}) {
			t.Errorf("the new group's count is %q", rows)
		}
	}
	ns.must(2, root, "CREATE OR REPLACE "+strings.Replace(threadProcedure, "m.id, m.body", "m.body", 1))
	for _, r := range threads {
		expect[live.Schema](r)
		expect[live.Resync](r)
		if rows := texts(expect[live.Batch](r).Rows); !slices.Equal(rows, []string{"hello"}) {
			t.Errorf("the replaced procedure shows %q", rows)
		}
	}
	ns.must(3, root, "REVOKE EXECUTE ON PROCEDURE desk.thread FROM user")
	ns.must(1, root, `INSERT INTO desk."acme".messages VALUES (9, 1, FALSE, 'late')`)
	for _, r := range threads {
		if end := expect[live.Ended](r); !fault.Is(end.Err, fault.PermissionDenied) {
			t.Errorf("the call ended with %+v", end)
		}
	}
}
