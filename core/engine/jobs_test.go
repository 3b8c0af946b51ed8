package engine_test

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/job"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
)

// heldFlush is a flush that runs until it is let go, in place of the real one.
func heldFlush() (job.Kind, chan error) {
	let := make(chan error)
	return job.Kind{Name: job.Flush, Resume: true, Run: func(ctx context.Context, w *job.Work) error {
		w.Say("user %s", w.Params[job.ForUser])
		select {
		case err := <-let:
			return err
		case <-ctx.Done():
			return ctx.Err()
		}
	}}, let
}

func TestEngine_Jobs(t *testing.T) {
	t.Parallel()
	kind, let := heldFlush()
	dir := t.TempDir()
	b := open(t, dir, engine.Options{RootPassword: "a password", JobKinds: []job.Kind{kind}})
	b.Chat()
	id := b.Job(service, "FLUSH TABLE chat.messages FOR USER 'alice'")
	const state = "SELECT kind, status, namespace, table_name, user_id, parameters, attempts " +
		"FROM system.jobs"
	wantState := func(want string) {
		t.Helper()
		testkit.Eventually(t, "the jobs to be "+want, func() bool {
			return b.Rows(root, state) == want
		})
	}
	wantState(`flush running chat messages app {"user":"alice"} 1`)
	err := b.Fails(root, fault.StatementTimeout, "WAIT FOR JOB '"+id+"' TIMEOUT '1s'")
	if !strings.Contains(err.Error(), "running") {
		t.Errorf("%v", err)
	}
	b.Want(service, "user alice", "SELECT message FROM system.jobs")
	b.Want(alice, "", "SELECT * FROM system.jobs")
	b.Want(alice, "", "SHOW JOBS")
	b.Fails(alice, fault.NotFound, "KILL JOB '"+id+"'")
	b.Fails(alice, fault.NotFound, "WAIT FOR JOB '"+id+"'")
	b.Fails(alice, fault.PermissionDenied, "FLUSH TABLE chat.messages")

	b.Close() // it is taken up again
	b.Open()
	wantState(`flush running chat messages app {"user":"alice"} 2`)
	let <- nil
	wantEnd := func(id, status, message string) {
		t.Helper()
		r := b.Run(root, "WAIT FOR JOB '"+id+"'").Rows[0]
		if r[0].Str() != id || r[2].Str() != status || r[4].Text() != message {
			t.Errorf("job %s ended as %v", id, r)
		}
	}
	wantEnd(id, "completed", "user alice")
	b.Fails(root, fault.InvalidParameter, "KILL JOB '"+id+"'")

	second := b.Job(root, "STORAGE FLUSH TABLE chat.messages")
	b.Run(service, "KILL JOB '"+second+"'")
	wantEnd(second, "cancelled", "killed by app")
	b.Want(root, "app root KILL JOB  success 1", auditRows)
	b.Want(root, "2", "SELECT count(*) FROM system.jobs")
	b.Want(root, "jobs_cancelled 1\njobs_completed 1\njobs_running 0", `SELECT name, value
		FROM system.stats WHERE name IN ('jobs_completed', 'jobs_cancelled', 'jobs_running')`)
}

func TestEngine_FlushAll(t *testing.T) {
	t.Parallel()
	kind, let := heldFlush()
	b := open(t, "", engine.Options{Storage: engine.Memory, JobKinds: []job.Kind{kind},
		Jobs: job.Options{Running: 1, Queue: 1}})
	b.Chat()
	b.Run(root, "CREATE SHARED TABLE chat.vault (id INT PRIMARY KEY)")
	b.Run(root, "CREATE STREAM TABLE chat.typing (id INT PRIMARY KEY) WITH (TTL = '1h')")
	b.Run(root, "CREATE NAMESPACE other; CREATE TABLE other.t (id INT PRIMARY KEY)")
	b.Fails(root, fault.NamespaceNotFound, "FLUSH ALL IN nowhere")
	b.Fails(root, fault.Unsupported, "FLUSH TABLE chat.typing")
	b.Fails(root, fault.Unsupported, "FLUSH TABLE system.users")
	b.Fails(root, fault.InvalidParameter, "FLUSH TABLE chat.vault FOR USER 'alice'")
	b.Fails(service, fault.TableNotFound, "FLUSH TABLE chat.vault")
	if rows := b.Run(root, "FLUSH ALL IN other").Rows; len(rows) != 1 || rows[0][4].Str() != "t" {
		t.Errorf("got %v", rows)
	}
	let <- nil // it has its turn, and ended
	rows := b.Run(service, "FLUSH ALL").Rows
	if len(rows) != 2 || rows[0][4].Str() != "messages" || rows[1][4].Str() != "t" {
		t.Fatalf("a flush of all that the service may see is %v", rows)
	}
	rows = b.Run(root, "FLUSH ALL").Rows
	skipped := 0
	for _, r := range rows {
		if r[2].Str() == string(job.Skipped) && r[0].IsNull() && strings.Contains(r[5].Str(), "waiting") {
			skipped++
		}
	}
	if len(rows) != 3 || skipped == 0 {
		t.Errorf("with a full queue it is %v", rows)
	}
}

// testClusterWaitFollowsTheJob moves the jobs to another node while a statement waits for one.
func testClusterWaitFollowsTheJob(t *testing.T) {
	kind, let := heldFlush()
	ns := withPeople(t, 3, func(_ ident.NodeID, o *engine.Options) { o.JobKinds = []job.Kind{kind} })
	first := ns.leader(ident.SystemShard)
	id := ns.job(first, "FLUSH TABLE app.t")
	ns.until(first, root, "SELECT status FROM system.jobs", "[running ]")
	answer := make(chan string, 2)
	for _, node := range []ident.NodeID{first, (first+1)%3 + 1} {
		go func() {
			rows, err := ns.ask(node, root, "WAIT FOR JOB '"+id+"' TIMEOUT '2m'")
			answer <- fmt.Sprint(rows, err)
		}()
	}
	// The forwarded one has waited for longer than cluster.forward_timeout.
	ns.until(first, root, "SELECT COUNT(*) FROM system.processes WHERE kind = 'WAIT FOR JOB' AND "+
		"milliseconds > 11000", "[2 ]")
	ns.must(first, root, fmt.Sprintf("CLUSTER TRANSFER LEADER OF 0 TO %d", first%3+1))
	ns.until(first, root, "SELECT attempts > 1 FROM system.jobs", "[true ]")
	for waiting := 2; waiting > 0; {
		select {
		case let <- nil: // once for each node that still runs it
		case got := <-answer:
			if !strings.Contains(got, " completed ") || !strings.HasSuffix(got, "<nil>") {
				t.Errorf("the statement returned %s", got)
			}
			waiting--
		}
	}
}
