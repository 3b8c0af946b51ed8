package engine_test

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/dialect"
	"github.com/kalamdb/kalamdb-go/sql/engine"
	"github.com/kalamdb/kalamdb-go/sql/result"
	"github.com/kalamdb/kalamdb-go/store"
)

func messages() *ddl.Table {
	id := column("id", kind(value.Int64))
	id.Default = ddl.FuncDefault(ddl.FuncSnowflake)
	at := column("at", kind(value.Timestamp))
	at.Default = ddl.FuncDefault(ddl.FuncNow)
	return tableDef(500, "messages", ddl.UserTable, []int{0, 1},
		column("room", kind(value.Text)), id, column("body", kind(value.Text)), at)
}

func rooms() *ddl.Table {
	return tableDef(501, "rooms", ddl.SharedTable, []int{0},
		column("id", kind(value.Int32)), column("title", ddl.Type{Kind: value.Text, Length: 10}))
}

// chatWorld has only the tables messages and rooms. Users may not write to rooms.
func chatWorld(t testing.TB) *world {
	w := newWorld(t).calledBy(alice)
	w.define(messages(), rooms())
	return w
}

// cached runs work, and checks that it needs no new plan.
func (w *world) cached(work func()) {
	w.t.Helper()
	_, before, _ := w.engine.PlanStats()
	work()
	if _, misses, _ := w.engine.PlanStats(); misses != before {
		w.t.Errorf("%d statements were planned, want none", misses-before)
	}
}

func TestPlanCache_SharesPlansBetweenLiteralsAndOwners(t *testing.T) {
	w := chatWorld(t)
	for i := range 10 {
		w.run(fmt.Sprintf("INSERT INTO messages (room, id) VALUES ('%c', %d)", 'a'+i, i))
		w.calledBy(caller{id: "svc", role: ident.RoleService, as: ident.UserID(fmt.Sprint("u", i))}).
			want("", fmt.Sprintf("SELECT * FROM chat.u%d.messages WHERE room = 'a'", i))
	}
	if hits, misses, entries := w.engine.PlanStats(); hits != 18 || misses != 2 || entries != 2 {
		t.Errorf("20 statements of 2 shapes: %d hits, %d misses, %d entries", hits, misses, entries)
	}
	if n, again := w.engine.ClearPlans(), w.engine.ClearPlans(); n != 2 || again != 0 {
		t.Errorf("cleared %d and then %d statements, want 2 and 0", n, again)
	}
}

func TestPlanCache_KeepsUsersApart(t *testing.T) {
	w := chatWorld(t)
	users := map[string]*world{"alice": w, "bob": w.as("bob"),
		"carol": w.calledBy(caller{id: "svc", role: ident.RoleService, as: "carol"})}
	for owner, u := range users {
		u.run("INSERT INTO chat.user.messages (room, id, body) VALUES ('a', 1, ?)", owner)
	}
	var wg sync.WaitGroup
	for owner, u := range users {
		wg.Go(func() {
			for range 40 {
				for _, sql := range []string{
					"SELECT body FROM messages WHERE room = 'a' AND id = 1",
					"SELECT body FROM messages WHERE room = 'a' ORDER BY id DESC LIMIT 5",
					"SELECT body FROM chat.user.messages", "SELECT body FROM chat." + owner + ".messages",
					"SELECT CURRENT_USER_ID()", "SELECT body FROM messages WHERE body = UPPER('') OR body = LOWER(CURRENT_USER())",
					"SELECT (SELECT MAX(body) FROM messages)",
					"WITH c AS (SELECT DISTINCT body FROM messages) SELECT a.body FROM c a JOIN c b USING (body)",
				} {
					u.want(owner, sql)
				}
				u.fails(fault.PermissionDenied, "SELECT body FROM chat.mallory.messages")
			}
		})
	}
	wg.Wait()
}

// denied refuses one table, for reading or only for writing.
type denied struct {
	table      ident.TableName
	onlyWrites bool
}

func (d denied) CheckTable(t *ddl.Table, _ ident.UserID, write bool) error {
	if t.Name == d.table && (write || !d.onlyWrites) {
		return fault.New(fault.PermissionDenied, "no access to %s", t.Name)
	}
	return nil
}

func TestPlanCache_ChecksRightsOnEveryRun(t *testing.T) {
	w := chatWorld(t)
	for _, sql := range []string{
		"SELECT * FROM rooms", "SELECT * FROM rooms WHERE FALSE", "SELECT * FROM rooms LIMIT 0",
		"SELECT m.id FROM messages m LEFT JOIN rooms r ON r.id = m.id", "SELECT (SELECT MAX(id) FROM rooms) FROM messages",
		"SELECT 1 WHERE TRUE OR EXISTS (SELECT * FROM rooms)", "WITH r AS (SELECT * FROM rooms) SELECT * FROM r, r s",
		"SELECT id FROM (SELECT id, (SELECT COUNT(*) FROM rooms) n FROM messages) d", "SELECT 1 UNION SELECT id FROM rooms",
		"INSERT INTO messages (room) SELECT title FROM rooms", "DELETE FROM messages WHERE id IN (SELECT id FROM rooms)",
		"DELETE FROM messages RETURNING (SELECT MAX(id) FROM rooms)",
		"INSERT INTO messages (room) VALUES ('a') ON DUPLICATE KEY UPDATE body = (SELECT MAX(title) FROM rooms)",
	} {
		w.env.Rights = denied{}
		w.run(sql)
		w.env.Rights = denied{table: "rooms"}
		w.cached(func() { w.fails(fault.PermissionDenied, sql) })
	}
	for _, sql := range []string{
		"REPLACE INTO rooms VALUES (1, 'x')", "UPDATE rooms SET title = CONCAT(title, 'x') WHERE id = 1", "DELETE FROM rooms",
		"UPDATE messages m, rooms r SET m.body = 'x', r.title = 'y'", "DELETE m, r FROM messages m, rooms r",
	} {
		w.env.Rights = denied{}
		w.run(sql)
		w.env.Rights = denied{table: "rooms", onlyWrites: true}
		w.cached(func() { w.fails(fault.PermissionDenied, sql) })
	}
	const returning = "DELETE FROM messages RETURNING id"
	w.run(returning)
	w.env.Rights = writeOnly{}
	w.fails(fault.PermissionDenied, returning)
}

// Whose rows a table name means must not depend on which statement ran before.
func TestPlanCache_KeepsOwnerFormsApart(t *testing.T) {
	w, fresh := newWorld(t), freshEngine()
	w.create("CREATE USER TABLE q (id BIGINT PRIMARY KEY)")
	for i, id := range []ident.UserID{"alice", "groups", "room"} {
		w.as(id).run("INSERT INTO q VALUES (?)", i)
	}
	groups := memberships{"room", "groups"}
	w.env.Groups = groups
	for i, g := range groups {
		w.calledBy(caller{id: "svc", role: ident.RoleService, as: "alice", group: g}).
			run("INSERT INTO q VALUES (?), (?)", 10+i, 20+i)
	}
	owners := []string{"alice", "room", "groups", "GROUPS", `"groups"`, "`groups`", "user", `"user"`}
	callers := []caller{alice, {id: "groups", role: ident.RoleUser}, {id: "svc", role: ident.RoleService, as: "room"}}
	for _, form := range []string{
		"SELECT * FROM chat.%s.q", "SELECT COUNT(*) FROM chat.%s.q",
		"SELECT _owner, MAX(id) FROM chat.%s.q GROUP BY _owner ORDER BY _owner",
		"INSERT INTO chat.%s.q VALUES (99)", "DELETE FROM chat.%s.q WHERE id = 1",
	} {
		for _, first := range owners {
			for _, second := range owners {
				w.engine.ClearPlans()
				w.calledBy(alice).outcome(fmt.Sprintf(form, first))
				for _, c := range callers {
					w.calledBy(c).agrees(fresh, false, fmt.Sprintf(form, second))
				}
			}
		}
	}
}

func TestPlanCache_FollowsTheCatalogue(t *testing.T) {
	w := chatWorld(t)
	const all = "SELECT * FROM messages"
	w.run("INSERT INTO messages (room, id, at) VALUES ('a', 1, NULL)")
	w.want("a|1|NULL|NULL", all)
	next := messages() // dropped and created again, with other columns
	next.ID, next.Columns = 600, next.Columns[:3]
	w.define(next)
	if res := w.want("", all); len(res.Columns) != 3 {
		t.Errorf("the second table has the columns %v", res.Columns)
	}
	w.create("CREATE USER TABLE other.messages (n INT PRIMARY KEY)")
	w.run("INSERT INTO other.messages VALUES (7)")
	w.env.Namespace = "other"
	w.want("7", all)
	w.define()
	w.fails(fault.TableNotFound, all)
}

func TestPlanCache_IgnoresAnIndexThatIsIncompleteInTheView(t *testing.T) {
	w := newWorld(t)
	w.fill(25)
	old := w.db.View()
	defer old.Release()

	def := *w.tables[0]
	def.Indexes = []ddl.Index{{ID: 1, Name: "by_body", Columns: []ident.ColumnID{4}}}
	w.define(&def)
	const query = "SELECT COUNT(*) FROM messages WHERE body = 'text 7'"
	check := func(view *store.View, read int64) {
		t.Helper()
		env := w.env
		env.View = view
		res, err := w.execute(t.Context(), query, &env)
		if w.must(err); show(res.rows) != "4" || res.read != read {
			t.Errorf("got %s from %d rows, want 4 from %d", show(res.rows), res.read, read)
		}
	}
	check(nil, 100)

	var b store.Batch
	tab := w.stored(&def, "alice")
	for _, vals := range w.run("SELECT * FROM messages").rows {
		entries, err := def.Entries(vals)
		w.must(err)
		tab.PutEntry(&b, "alice", def.KeyOf(vals), entries[0])
	}
	tab.CompleteIndex(&b, 1)
	w.must(w.db.Commit(&b, false))
	check(nil, 4)   // the plan without the index was not kept
	check(old, 100) // the cached plan is not used
	w.cached(func() { check(nil, 4) })
}

func TestPlanCache_GeneratesNewIDs(t *testing.T) {
	w := newWorld(t)
	w.create(`CREATE USER TABLE ids (id BIGINT PRIMARY KEY DEFAULT SNOWFLAKE_ID(),
		u UUID DEFAULT UUID_V7(), l VARCHAR(26) DEFAULT ULID())`)
	for range 2 {
		w.affects(2, "INSERT INTO ids VALUES (SNOWFLAKE_ID(), UUID_V7(), ULID()), (DEFAULT, DEFAULT, DEFAULT)")
	}
	w.want("4|4|4", "SELECT COUNT(DISTINCT id), COUNT(DISTINCT u), COUNT(DISTINCT l) FROM ids")
	w.want("2026", "SELECT YEAR(NOW()) + 0")
	w.env.Now = testNow.AddDate(1, 0, 0)
	w.cached(func() { w.want("2027", "SELECT YEAR(NOW()) + 0") })
}

func TestPlanCache_IsBounded(t *testing.T) {
	w := chatWorld(t)
	const statements, frequent = 300, "SELECT id FROM messages WHERE room = 'a'"
	w.run(frequent)
	for i := range statements { // of more than 200 KB each
		w.run(fmt.Sprintf("SELECT id AS c%d /*%s*/ FROM messages", i, strings.Repeat(" ", 200<<10)))
		w.cached(func() { w.run(frequent) })
	}
	if _, _, entries := w.engine.PlanStats(); entries > 200 {
		t.Errorf("%d of %d large statements are cached", entries, statements)
	}
}

func TestRun_StopsBetweenRows(t *testing.T) {
	w := chatWorld(t)
	w.run("INSERT INTO messages (room, id) VALUES ('a', 1)")
	env := w.env
	env.View = w.db.View()
	defer env.View.Release()
	for _, sql := range []string{"SELECT * FROM messages", "SELECT room, COUNT(*) FROM messages GROUP BY room"} {
		ctx, cancel := context.WithCancel(t.Context())
		res, err := w.engine.Run(ctx, &dialect.Statement{Text: sql}, &env)
		w.must(err)
		cancel()
		if _, err := res.Rows.Next(ctx); !fault.Is(err, fault.Cancelled) {
			t.Errorf("%s: got %v after it was cancelled", sql, err)
		}
		w.must(res.Rows.Close())
		w.must(res.Rows.Close())
		if res, err = w.engine.Run(ctx, &dialect.Statement{Text: sql}, &env); err == nil {
			_, err = result.All(ctx, res.Rows)
		}
		if !fault.Is(err, fault.Cancelled) {
			t.Errorf("%s: got %v with a cancelled context", sql, err)
		}
	}
}

func TestRun_ReportsDamagedRows(t *testing.T) {
	w := chatWorld(t)
	_, writes := w.outcome("INSERT INTO messages (room, id) VALUES ('a', 1)")
	writes[0].Payload = writes[0].Payload[:len(writes[0].Payload)-1]
	w.apply(writes)
	for _, sql := range []string{
		"SELECT * FROM messages", "SELECT * FROM messages WHERE room = 'a' AND id = 1",
		"SELECT COUNT(at) FROM messages", "SELECT at FROM messages",
		"UPDATE messages SET body = 'x' WHERE room = 'a' AND id = 1",
		"DELETE FROM messages WHERE room = 'a' AND id = 1",
	} {
		w.fails(fault.Corruption, sql)
	}
}

func TestAggregate_HoldsOnlyItsGroups(t *testing.T) {
	w := newWorldWith(t, engine.Options{MaxMemoryBytes: 1 << 20})
	for i := range 20 { // 2 MB in all
		w.run("INSERT INTO rooms VALUES (?, ?)", i, fmt.Sprint(10+i, strings.Repeat("x", 100_000)))
	}
	w.fails(fault.ResultTooLarge, "SELECT COUNT(*), MAX(id) FROM rooms GROUP BY title")
	w.want("1|0; 1|1", "SELECT COUNT(*), MAX(id) FROM rooms WHERE id < 2 GROUP BY title ORDER BY 2")
	w.want("29x|0", "SELECT LEFT(MAX(title), 3), MIN(id) FROM rooms")
}

func TestAggregate_RefusesAnInfiniteSum(t *testing.T) {
	w := newWorld(t)
	w.run("INSERT INTO kinds (id, ratio) VALUES (1, 1e308), (2, 1e308), (3, NULL)")
	w.fails(fault.ValueOutOfRange, "SELECT SUM(ratio) FROM kinds")
	w.want("true; true; NULL", "SELECT AVG(ratio) = 1e308 FROM kinds GROUP BY id")
}
