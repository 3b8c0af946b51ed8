package engine_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/keyspace"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/job"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
)

const countUserShards = "SELECT COUNT(*) FROM system.shards WHERE holds = 'users'"

func TestSplit_repeatedRequestDoublesOnce(t *testing.T) {
	t.Parallel()
	b := open(t, "", engine.Options{Storage: engine.Memory, Shards: 1})
	l := &splitLoad{t: t, engines: []*engine.Engine{b.DB}}
	for _, request := range []string{"one", "one", "two"} {
		rows, err := l.run(root, request, "CLUSTER SPLIT")
		if err != nil {
			t.Fatal(err)
		}
		b.Run(root, "WAIT FOR JOB '"+strings.Fields(rows[0])[0]+"'")
	}
	b.Want(root, "4", countUserShards)
}

func TestSplit_waitsForJobsAndCanBeKilled(t *testing.T) {
	t.Parallel()
	held, release := heldFlush()
	b := open(t, t.TempDir(), engine.Options{Shards: 2, JobKinds: []job.Kind{held}})
	l := &splitLoad{t: t, engines: []*engine.Engine{b.DB}}
	b.Chat()
	for i := range 20 {
		b.Fill(engine.Identity{Caller: ident.UserID(fmt.Sprint("u", i)), Role: ident.RoleUser}, 1, 5)
	}
	blocker := b.Job(root, "FLUSH TABLE chat.messages")
	split := b.Job(root, "CLUSTER SPLIT")
	if again := b.Job(root, "CLUSTER SPLIT"); again != split {
		t.Errorf("job %s was started beside %s", again, split)
	}
	testkit.Eventually(t, "the split waits for the job", func() bool {
		message := b.Rows(root, "SELECT message FROM system.jobs WHERE job_id = $1", split)
		return strings.Contains(message, blocker)
	})
	l.job("COMPACT TABLE chat.messages") // other jobs are not held up meanwhile
	b.Run(root, "KILL JOB '"+split+"'; WAIT FOR JOB '"+split+"'")
	testkit.Eventually(t, "a job has cleaned up", func() bool {
		return b.Rows(root, "SELECT COUNT(*) FROM system.jobs WHERE kind = 'split' AND status = 'completed'") == "1"
	})
	b.Want(root, "2", countUserShards)
	for i := range 20 {
		b.Run(root, fmt.Sprintf("EXECUTE AS USER 'u%d' (DELETE FROM chat.messages WHERE id = 5)", i))
	}
	close(release)
	l.split(4)
	b.Want(root, "80", "SELECT COUNT(*) FROM chat.*.messages") // nothing of the first copy is back
	b.Sound("chat.messages")
}

// A transaction that has begun before the split commits only if nobody has changed what it read.
func TestSplit_openTransactions(t *testing.T) {
	t.Parallel()
	b := open(t, "", engine.Options{Storage: engine.Memory, Shards: 1})
	b.Run(root, "CREATE NAMESPACE app; CREATE TABLE app.t (id INT PRIMARY KEY, n INT)")
	type user struct {
		id      engine.Identity
		session *engine.Session
	}
	send := func(u user, sql string) error {
		return b.DB.Execute(t.Context(), u.id, engine.Request{SQL: sql, Session: u.session},
			func(*engine.Result) error { return nil })
	}
	var users []user
	for i := range 12 {
		u := user{engine.Identity{Caller: ident.UserID(fmt.Sprint("u", i)), Role: ident.RoleUser},
			b.DB.NewSession()}
		defer u.session.Close()
		if err := send(u, "INSERT INTO app.t VALUES (1, 0); BEGIN; UPDATE app.t SET n = n + 1"); err != nil {
			t.Fatal(err)
		}
		users = append(users, u)
	}
	b.Complete("CLUSTER SPLIT")
	for i, u := range users {
		want, changed := 0, i%2 == 0
		if changed {
			want = 10
			b.Run(u.id, "UPDATE app.t SET n = n + 10")
		}
		stayed := keyspace.Layout{Initial: 1, Count: 2}.Of(u.id.Caller) == 1
		switch err := send(u, "COMMIT"); {
		case err == nil && !changed:
			want++
		case !fault.Is(err, fault.TransactionConflict), stayed && !changed:
			t.Errorf("COMMIT as %s: %v", u.id.Caller, err)
		}
		b.Want(u.id, fmt.Sprint(want), "SELECT n FROM app.t")
	}
}
