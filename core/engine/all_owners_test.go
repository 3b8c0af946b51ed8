package engine_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/live"
)

func TestEngine_SelectAllOwners(t *testing.T) {
	t.Parallel()
	b := withProfiles(t, t.TempDir(), engine.Options{})
	b.Run(alice, "INSERT INTO app.m VALUES (1, 'a', 'x'), (2, 'a', 'gone')")
	b.Run(alice, "DELETE FROM app.m WHERE id = 2")
	b.Run(root, "INSERT INTO app.m VALUES (1, 'r', 'x')")
	b.RunJob("FLUSH TABLE app.m", "completed")
	b.Run(bob, "INSERT INTO app.m VALUES (1, 'b', 'y')")
	b.Run(root, "CREATE INDEX by_body ON app.m (body)")
	b.Want(root, "alice 1 a x\nbob 1 b y\nroom 1 alice hi\nroom 2 bob ho\nroot 1 r x", "SELECT * FROM app.*.m ORDER BY _owner, id")
	b.Want(service, "alice\nbob\nroom", "SELECT DISTINCT _owner FROM app . * . m ORDER BY 1") // not those of a dba
	b.Want(root, "alice\nroot", "SELECT _owner FROM app.*.m WHERE body = 'x' ORDER BY 1")
	b.Want(root, "2", "SELECT COUNT(*) FROM app.*.m WHERE _owner = $1", "room")
	b.Want(root, "gone", "SELECT body FROM app.*.m WHERE _deleted")
	b.Want(root, "Alice x\nBob y", "SELECT p.name, m.body FROM app.*.p p JOIN app.*.m m ON m._owner = p._owner ORDER BY 1")
	b.Client(service).OK("5", `BEGIN; INSERT INTO app."new".m (id) VALUES (1); SELECT COUNT(*) FROM app.*.m; ROLLBACK`)

	b.Fails(alice, fault.PermissionDenied, "SELECT * FROM app.*.m")
	b.Fails(as(service, "alice"), fault.PermissionDenied, "SELECT * FROM app.*.m")
	b.Fails(root, fault.InvalidSQL, "SELECT * FROM system.*.tables")
	_, err := b.DB.Subscribe(t.Context(), root, engine.Subscription{SQL: "SELECT * FROM app.*.p"})
	if !fault.Is(err, fault.LiveUnsupportedQuery) {
		t.Errorf("subscribing to all owners: %v", err)
	}
	b.Want(root, "app\nroot", "SELECT DISTINCT actor FROM system.audit_log WHERE acting_for = '*' AND object = 'app.m' ORDER BY 1")

	b.Run(root, "DROP GROUP 'room'")
	b.Want(root, "0", "SELECT COUNT(*) FROM app.*.m WHERE _owner LIKE 'room'")
}

func TestEngine_WarnsOfOwnRows(t *testing.T) {
	t.Parallel()
	b := profilesInMemory(t)
	warns := func(who engine.Identity, sql string, want bool) {
		t.Helper()
		if got := b.Run(who, sql).Warnings; want != (len(got) == 1 && strings.Contains(got[0], "app.*.")) {
			t.Errorf("%s as %s: warnings %q", sql, who.Caller, got)
		}
	}
	warns(root, "SELECT * FROM app.p", true)
	warns(root, "SELECT COUNT(*) FROM app.p", true)
	b.Want(root, "0", "SELECT COUNT(*) FROM app.p")
	b.Want(root, "1\n2\n3", "SELECT 1 UNION ALL SELECT 2 UNION ALL SELECT id FROM app.p UNION ALL SELECT 3")
	warns(root, `SELECT * FROM app."root".p`, false)
	warns(root, "SELECT * FROM app.*.p WHERE id = 9", false)
	warns(as(root, "u1"), "SELECT * FROM app.p", false)
	warns(person(1), "SELECT * FROM app.p", false)
	b.Run(root, "INSERT INTO app.p (id) VALUES (1)")
	warns(root, "SELECT * FROM app.p", false)
	warns(root, "SELECT * FROM app.p WHERE name = 'Alice'", true)
	b.Run(root, "CREATE TABLE app.mine (id INT PRIMARY KEY)")
	b.Run(root, "INSERT INTO app.mine VALUES (1)")
	warns(root, "SELECT * FROM app.mine WHERE id = 2", false)
}

// finished waits for a job, and returns its status, message and error.
func (b *bench) finished(job string) string {
	b.T.Helper()
	b.Run(root, "WAIT FOR JOB '"+job+"'")
	return strings.TrimSpace(b.Rows(root, "SELECT status, message, error FROM system.jobs WHERE job_id = $1", job))
}

func (b *bench) wantJob(who engine.Identity, want, sql string, params ...any) {
	b.T.Helper()
	if got := b.finished(b.Run(who, sql, params...).Rows[0][0].Str()); !strings.HasPrefix(got, want) {
		b.T.Errorf("%s ended as %q, want %q", sql, got, want)
	}
}

// withCounters creates app.c, in which each owner has rows with n = 0.
func (b *bench) withCounters(owners, rows int) {
	b.Run(root, "CREATE TABLE app.c (id INT PRIMARY KEY, n INT, v TEXT, CHECK (n < 100))")
	b.Run(root, "CREATE INDEX by_n ON app.c (n)")
	for i := range owners {
		b.Run(person(i), counterRows(rows))
	}
}

func counterRows(count int) string {
	values := make([]string, count)
	for id := range values {
		values[id] = fmt.Sprintf("(%d, 0, '')", id)
	}
	return "INSERT INTO app.c VALUES " + strings.Join(values, ", ")
}

func TestEngine_WriteAllOwners(t *testing.T) {
	t.Parallel()
	b := profilesInMemory(t)
	b.withCounters(20, 2)
	b.Run(inRoom(alice), counterRows(2500)) // takes three steps
	v := b.view(person(3), "SELECT * FROM app.c", false)
	v.check()

	b.wantJob(service, "completed 2540 rows of 21 owners updated", "UPDATE app.*.c SET n = n + $1 WHERE n < 5", 1)
	b.wantJob(root, "completed 21 rows", "UPDATE app.*.c SET v = CONCAT(v, 'x') WHERE id = 1")
	b.wantJob(root, "completed 1 rows", "UPDATE app.*.c t SET v = t._owner WHERE id IN (2000) AND _owner = $1", "room")
	b.Want(root, "1  2518\n1 room 1\n1 x 21", "SELECT n, v, COUNT(*) FROM app.*.c GROUP BY n, v ORDER BY v")
	v.check()

	b.wantJob(root, "completed 2540 rows", "UPDATE app.*.c SET n = n")
	b.Run(person(4), "INSERT INTO app.p (id, name) VALUES (1, 'four')")
	b.wantJob(root, "completed 2 rows of 1 owners deleted",
		"DELETE FROM app.*.c WHERE EXISTS (SELECT 1 FROM app.*.p p WHERE p._owner = c._owner)")

	b.Run(person(5), "UPDATE app.c SET n = 99")
	b.wantJob(root, "failed 2536 rows of 19 owners updated", "UPDATE app.*.c SET n = n + 1")
	b.Want(root, "1", "SELECT COUNT(*) FROM system.jobs WHERE error LIKE '%failed for 1 owners%User u5: %'")
	b.Want(root, "2 2536\n99 2", "SELECT n, COUNT(*) FROM app.*.c GROUP BY n ORDER BY n")

	b.Run(root, "INSERT INTO app.c (id) VALUES (1)")
	b.wantJob(service, "completed", "DELETE FROM app.*.c AS x WHERE x._owner <> ''")
	b.Want(root, "root", "SELECT _owner FROM app.*.c")
}

func TestEngine_WriteAllOwnersRefuses(t *testing.T) {
	t.Parallel()
	b := profilesInMemory(t)
	b.Fails(alice, fault.PermissionDenied, "DELETE FROM app.*.p")
	b.Fails(as(root, "alice"), fault.PermissionDenied, "DELETE FROM app.*.p")
	b.Fails(root, fault.InvalidSQL, "INSERT INTO app.*.p (id) VALUES (1)")
	b.Fails(root, fault.ColumnNotFound, "UPDATE app.*.p SET nothing = 1")
	b.Fails(root, fault.PayloadTooLarge, "UPDATE app.*.p SET name = $1", strings.Repeat("x", 70_000))
	for _, sql := range []string{
		"UPDATE app.*.p SET id = 2", "DELETE FROM app.*.p LIMIT 1", "DELETE FROM app.*.p RETURNING id",
		"UPDATE app.*.p p JOIN app.*.m m ON m.id = p.id SET p.name = 'x'",
		"DELETE FROM app.*.p WHERE id NOT IN (SELECT id FROM app.m)",
		"DELETE FROM app.*.p WHERE id = (SELECT MAX(id) FROM app.*.p)",
	} {
		b.Fails(root, fault.Unsupported, sql)
	}
	b.Client(root).Refused(fault.Unsupported, "BEGIN; DELETE FROM app.*.p")
	b.Want(root, "0", "SELECT COUNT(*) FROM system.jobs WHERE kind IN ('update', 'delete')")
}

func TestEngine_WriteAllOwnersOncePerRequest(t *testing.T) {
	t.Parallel()
	b := withProfiles(t, t.TempDir(), engine.Options{})
	b.withCounters(3, 1)
	send := func(sql string) (job string, err error) {
		err = b.DB.Execute(t.Context(), root, engine.Request{SQL: sql, RequestID: "once"}, func(r *engine.Result) error {
			table, err := r.Whole(t.Context())
			job = table.Rows[0][0].Str()
			return err
		})
		return job, err
	}
	first, err := send("UPDATE app.*.c SET n = n + 1")
	if err != nil {
		t.Fatal(err)
	}
	b.finished(first)
	b.Close()
	b.Open()
	if second, err := send("UPDATE app.*.c SET n = n + 1"); second != first {
		t.Errorf("the repeated request started job %q, %v", second, err)
	}
	if _, err := send("UPDATE app.*.c SET n = n + 2"); !fault.Is(err, fault.InvalidParameter) {
		t.Errorf("another statement with the same id: %v", err)
	}
	b.Want(root, "3", "SELECT SUM(n) FROM app.*.c")
}

// The job is interrupted several times, between owners and between the steps of one owner.
func TestEngine_WriteAllOwnersResumes_system(t *testing.T) {
	t.Parallel()
	o := engine.Options{Shards: 2}
	o.Jobs.Attempts = 100
	b := withProfiles(t, t.TempDir(), o)
	owners := 24
	if testing.Short() {
		owners = 8
	}
	b.withCounters(owners, 1100)
	total := owners * 1100
	changed := func() int { return int(b.Run(root, "SELECT COUNT(*) FROM app.*.c WHERE n > 0").Rows[0][0].Int()) }
	job, interrupted := b.Job(root, "UPDATE app.*.c SET n = n + 1"), 0
	for done := 0; done < total && interrupted < 4; interrupted++ {
		before := done
		testkit.Eventually(t, "the job to make progress", func() bool {
			done = changed()
			return done > before
		})
		b.Close()
		b.Open()
	}
	t.Logf("interrupted %d times", interrupted)
	if got, want := b.finished(job), fmt.Sprintf("completed %d rows of %d owners updated", total, owners); got != want {
		t.Errorf("the job ended as %q, want %q", got, want)
	}
	b.Want(root, fmt.Sprint("1 ", total), "SELECT n, COUNT(*) FROM app.*.c GROUP BY n")

	killed := b.Job(root, "UPDATE app.*.c SET n = n + 1")
	if _, err := b.DB.Query(t.Context(), root, "KILL JOB '"+killed+"'"); err != nil {
		t.Logf("the job was faster than KILL JOB: %v", err)
	}
	b.finished(killed)
	b.Want(root, "0", "SELECT COUNT(*) FROM app.*.c WHERE n > 2")
	b.wantJob(root, fmt.Sprintf("completed %d rows", total), "DELETE FROM app.*.c")
}

// testClusterOtherOwners uses the rows of other owners where each node has one of three shards.
func testClusterOtherOwners(t *testing.T, ns *nodes) {
	ns.addPeople()
	everywhere := func(who engine.Identity, sql, want string) {
		t.Helper()
		for id := range ns.open {
			if got := ns.must(id, who, sql); got != want {
				t.Errorf("node %d: %s returns %s, want %s", id, sql, got, want)
			}
		}
	}
	ns.must(1, root, "CREATE INDEX by_n ON app.t (n)")
	ns.must(1, root, "CREATE TABLE app.big (id INT PRIMARY KEY, n INT, v TEXT)")
	ns.must(1, root, "CREATE INDEX by_n ON app.big (n)")
	ns.must(1, root, "CREATE GROUP 'room'")
	for i := range people {
		ns.must(1, root, fmt.Sprintf("CREATE GROUP 'g%d'", i))
		ns.must(1, root, fmt.Sprintf("ALTER GROUP 'g%d' ADD MEMBER 'u0'", i))
		ns.must(1, root, fmt.Sprintf("ALTER GROUP 'room' ADD MEMBER 'u%d'", i))
		ns.must(1, root, fmt.Sprintf("EXECUTE IN GROUP 'g%d' (INSERT INTO app.t VALUES (1, 7, 'kept'), (2, 7, 'gone'))", i))
		ns.must(1, root, fmt.Sprintf("EXECUTE IN GROUP 'g%d' (DELETE FROM app.t WHERE id = 2)", i))
		ns.must(1, person(i), "INSERT INTO app.big WITH RECURSIVE s (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM s WHERE i < 300) "+
			"SELECT i, 300 - i, REPEAT('x', 1000) FROM s") // more than a page
	}
	ns.ends(2, ns.job(1, "FLUSH TABLE app.t"), "completed")
	ns.must(1, root, "ALTER GROUP 'g8' DROP MEMBER 'u0'")
	everywhere(root, "SELECT COUNT(*), SUM(n), COUNT(DISTINCT _owner), MAX(v) FROM app.*.t", "[54 153 18 kept ]")
	everywhere(root, "SELECT COUNT(*), MAX(v) FROM app.*.t WHERE n = 3", "[9 c ]")
	everywhere(root, "SELECT COUNT(*), SUM(id), SUM(LENGTH(v)) FROM app.*.big", "[2700 406350 2700000 ]")
	everywhere(root, "SELECT COUNT(*), SUM(LENGTH(v)) FROM app.*.big WHERE n >= 10", "[2610 2610000 ]")
	everywhere(root, "SELECT COUNT(*), MAX(v) FROM app.*.t WHERE _deleted", "[9 gone ]")
	everywhere(person(0), "SELECT COUNT(*), MAX(v) FROM app.groups.t", "[8 kept ]")
	everywhere(person(0), "SELECT COUNT(*), COUNT(v) FROM app.groups.t WHERE _deleted", "[8 0 ]")

	ns.must(1, root, "ALTER TABLE app.t SET (READERS = 'users')")
	everywhere(person(1), "SELECT COUNT(*) FROM app.*.t", "[45 ]")
	everywhere(inRoom(person(1)), "SELECT COUNT(*) FROM app.@members.t WHERE id = 2", "[9 ]")
	for i := range people {
		everywhere(person(1), fmt.Sprintf(`SELECT p.id FROM app."u%d".t p JOIN app.t o ON o.id = p.id ORDER BY p.n DESC LIMIT 2`, i), "[4  3 ]")
		everywhere(person(1), fmt.Sprintf(`SELECT MAX(id) FROM app."u%d".t`, i), "[4 ]")
		everywhere(person(1), fmt.Sprintf(`SELECT COUNT(*) FROM app."g%d".t`, i), "[0 ]")
	}
	everywhere(person(0), `SELECT (SELECT COUNT(*) FROM app."g1".t)`, "[1 ]")

	members := ns.follow(2, inRoom(person(1)), engine.Subscription{SQL: "SELECT _owner, id, v FROM app.@members.t WHERE id = 0"})
	expect[live.Ack](members)
	if rows := expect[live.Batch](members).Rows; len(rows) != people {
		t.Fatalf("the members' rows are %v", texts(rows))
	}
	for i := range people {
		one := ns.follow(ident.NodeID(1+i%3), person(1), engine.Subscription{SQL: fmt.Sprintf(`SELECT id, v FROM app."u%d".t`, i)})
		expect[live.Ack](one)
		expect[live.Batch](one)
		ns.must(1, person(i), "UPDATE app.t SET v = 'new' WHERE id = 0")
		expect[live.Changed](one)
		one.sub.Close(live.Unsubscribed)
		if got, want := texts(expect[live.Changed](members).Rows), fmt.Sprintf("u%d|0|new", i); !slices.Equal(got, []string{want}) {
			t.Errorf("the change is %v, want %s", got, want)
		}
	}
	ns.must(1, root, "ALTER GROUP 'room' DROP MEMBER 'u4'")
	if c := expect[live.Changed](members); c.Type != live.Delete {
		t.Errorf("a member who leaves is %+v", c.Event)
	}

	ns.ends(3, ns.job(2, "UPDATE app.*.t SET n = n + 1"), "completed 54 rows of 18 owners updated")
	everywhere(root, "SELECT SUM(n) FROM app.*.t", "[207 ]")
	ns.must(1, root, "CREATE TABLE app.copy LIKE app.t")
	ns.must(1, root, "CREATE SHARED TABLE app.s (who TEXT PRIMARY KEY)")
	ns.must(1, root, "INSERT INTO app.s SELECT DISTINCT _owner FROM app.*.t")
	ns.ends(3, ns.job(2, "INSERT INTO app.*.copy SELECT * FROM app.*.t"), "completed 54 rows of 18 owners inserted")
	ns.ends(1, ns.job(3, "INSERT INTO app.*.copy SELECT who, 10, 1, '' FROM app.s"), "completed 18 rows inserted")
	for id := range ns.open {
		ns.must(id, root, fmt.Sprintf("INSERT INTO app.*.copy (_owner, id, n) VALUES ('u1', 2%d, 1), ('u2', 2%[1]d, 1), ('g3', 2%[1]d, 1)", id))
	}
	everywhere(root, "SELECT COUNT(*), SUM(n) FROM app.*.copy", "[81 234 ]")
	ns.must(1, root, "ALTER TABLE app.t SET (READERS = '')")
	for id := range ns.open {
		if _, err := ns.ask(id, person(1), "SELECT COUNT(*) FROM app.*.t"); !fault.Is(err, fault.PermissionDenied) {
			t.Errorf("node %d, without READERS: %v", id, err)
		}
	}
	testkit.Eventually(t, "the live query to end", func() bool {
		_, ended := members.next().(live.Ended)
		return ended
	})
}
