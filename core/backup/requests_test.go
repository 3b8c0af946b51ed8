package backup_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/internal/enginetest"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
)

const restoreEverything = "RESTORE DATABASE FROM STORAGE safe"

// retry sends a request with an id, and returns its count and message, or its error code.
func (s *server) retry(who engine.Identity, id, sql string) (answer string) {
	err := s.Execute(s.t.Context(), who, engine.Request{SQL: sql, RequestID: id, Retry: true}, func(r *engine.Result) error {
		answer += fmt.Sprint(r.Affected, r.Message)
		return nil
	})
	if err != nil {
		return string(fault.CodeOf(err))
	}
	return answer
}

const countingTable = "CREATE NAMESPACE a; CREATE TABLE a.t (id INT AUTO_INCREMENT PRIMARY KEY, s TEXT)"

func TestRestore_requests(t *testing.T) {
	t.Parallel()
	for _, kind := range []string{"", "INCREMENTAL", "CONTINUOUS"} {
		t.Run(kind, func(t *testing.T) {
			safe, o := t.TempDir(), engine.Options{Shards: 4}
			o.Backups.MergeInterval = time.Millisecond
			s := start(t, safe, o)
			s.script(root, countingTable)
			s.job(backUpAll + " " + kind)
			const insert = "INSERT INTO a.t (s) VALUES ('x'), ('y')"
			const namesBob = "INSERT INTO a.t (s) VALUES ('bob') RETURNING s"
			send := func(s *server) (answers string) {
				for i := range 8 {
					answers += s.retry(user(fmt.Sprint("u", i)), "r", insert) + s.retry(root, fmt.Sprint(i), "CREATE GROUP")
					s.ship()
				}
				return answers
			}
			want := send(s)
			s.retry(user("bob"), "r", insert)
			s.retry(user("ann"), "r", namesBob)
			until := " UNTIL '" + moment() + "'"
			if kind == "" {
				until = ""
				s.job(backUpAll)
			}
			s.retry(user("late"), "r", insert)
			if s.ship(); kind == "INCREMENTAL" {
				s.job(backUpAll + " " + kind)
			}
			s.eraseUser("bob")
			s.stop()

			s = start(t, safe, engine.Options{Shards: 6})
			s.retry(user("u0"), "r", insert) // too early, so it records an error
			s.job(restoreEverything + until)
			if got := send(s); got != want {
				t.Errorf("the retries answer %s, want %s", got, want)
			}
			s.expect(root, "SELECT COUNT(*) FROM a.*.t", "17")
			s.expect(root, "SELECT COUNT(*) FROM system.groups", "8")
			s.run(root, "CREATE USER 'bob'")
			for _, forgotten := range []string{"late", "bob", "ann"} {
				s.retry(user(forgotten), "r", "INSERT INTO a.t (s) VALUES ('new')")
				s.expect(user(forgotten), "SELECT COUNT(*) FROM a.t WHERE s = 'new'", "1")
			}
			s.expect(user("bob"), "SELECT id FROM a.t", "1")
		})
	}
}

func TestRestore_numberedRequests(t *testing.T) {
	t.Parallel()
	safe := t.TempDir()
	now, move := enginetest.Clock(time.Now())
	s := start(t, safe, engine.Options{Now: now})
	s.script(root, countingTable)
	const insert = "INSERT INTO a.t (s) VALUES ('x')"
	s.retry(user("ann"), "kalam-seq:old:1", insert)
	s.retry(user("ann"), "kalam-seq:new:1", insert)
	move(48 * time.Hour)
	s.job(backUpAll)
	s.retry(user("ann"), "kalam-seq:new:9", insert)
	s.retry(user("ann"), "kalam-seq:new:10", insert)
	s.job(backUpAll + " INCREMENTAL")
	s.stop()
	move(96 * time.Hour)
	s = start(t, safe, engine.Options{Now: now, Shards: 3})
	s.job(restoreEverything)
	for _, id := range []string{"old:1", "new:10"} {
		if got := s.retry(user("ann"), "kalam-seq:"+id, insert); got != string(fault.AlreadyApplied) {
			t.Errorf("%s: %s", id, got)
		}
	}
}

func TestRestore_counters(t *testing.T) {
	t.Parallel()
	safe := t.TempDir()
	s := start(t, safe, engine.Options{})
	s.script(root, countingTable+"; CREATE SHARED TABLE a.s (id INT AUTO_INCREMENT PRIMARY KEY)")
	use := func(who engine.Identity, table string) {
		s.script(who, "INSERT INTO "+table+" (id) VALUES (7); DELETE FROM "+table)
	}
	use(user("ann"), "a.t")
	s.job(backUpAll)
	use(user("bob"), "a.t")
	use(root, "a.s")
	before := moment()
	s.run(root, "DROP TABLE a.t")
	s.awaitCleanup()
	s.job(backUpAll + " INCREMENTAL")
	s.job("RESTORE NAMESPACE a AS b FROM STORAGE safe UNTIL '" + before + "'")
	s.job(backUpAll + " INCREMENTAL")
	other := start(t, safe, engine.Options{Shards: 3})
	other.job(restoreEverything)
	for _, s := range []*server{s, other} {
		for name, want := range map[string]string{"ann": "8", "bob": "8", "cat": "1"} {
			s.expect(user(name), "INSERT INTO b.t (id) VALUES (NULL) RETURNING id", want)
		}
		s.expect(root, "INSERT INTO b.s VALUES (NULL) RETURNING id", "8")
	}
}

func TestRestore_schedulesAndBudgets(t *testing.T) {
	t.Parallel()
	safe, o := t.TempDir(), engine.Options{Shards: 1}
	o.Backups.Verify = time.Hour
	s := start(t, safe, o)
	s.script(root, "RUN FLOW system.try_backups; ALTER FLOW system.try_backups SET (schedule = '1 2 * * *')")
	budget, tables := catalog.KeptModelBudgets.Of("ann"), s.Owners().Tables.On(1)
	if err := tables.Tell(t.Context(), budget); err != nil {
		t.Fatal(err)
	}
	if err := tables.Put(t.Context(), budget, "calls", map[string]any{"calls": 5, "at": time.Now()}, 0); err != nil {
		t.Fatal(err)
	}
	s.job(backUpAll)
	s = start(t, safe, o)
	s.wantJob(restoreEverything, "completed", "1 schedules of system flows", "left out: ", "exports, ")
	var got struct {
		Schedule    string
		Runs, Calls int
	}
	_, err := s.Owners().Get(catalog.KeptSchedules, "try_backups", &got)
	_, failed := s.Owners().Tables.On(1).Get(budget, "calls", &got)
	if fmt.Sprint(got) != "{1 2 * * * 0 5}" {
		t.Error(got, err, failed)
	}
}

func TestRestore_intoAnEarlierChain(t *testing.T) {
	t.Parallel()
	const insert = "INSERT INTO a.t (s) VALUES ('x')"
	safe, ann := t.TempDir(), user("ann")
	s := start(t, safe, engine.Options{})
	s.script(root, countingTable+" WITH (HISTORY = '1d')")
	s.retry(ann, "r", insert)
	s.run(ann, insert)
	past := moment()
	s.run(ann, "DELETE FROM a.t WHERE id = 2")
	s.job(backUpAll)
	for _, kind := range []string{"incremental", "continuous"} {
		path := " PATH '" + kind + "' "
		s = start(t, safe, engine.Options{})
		s.job(backUpAll + path + kind)
		before := moment()
		s.job(restoreEverything + " PATH 'backups'")
		if s.ship(); kind == "incremental" {
			s.job(backUpAll + path + kind)
		}
		s = start(t, safe, engine.Options{})
		s.job(restoreEverything + path)
		s.retry(ann, "r", insert)
		s.expect(ann, insert+" RETURNING id", "3")
		s.expect(ann, "SELECT id FROM a.t AS OF TIMESTAMP '"+past+"'", "1, 2")

		s = start(t, safe, engine.Options{})
		s.job(restoreEverything + path + "UNTIL '" + before + "'")
		s.script(root, countingTable)
		s.retry(ann, "r", insert)
		s.expect(ann, "SELECT id FROM a.t", "1")
	}
}
