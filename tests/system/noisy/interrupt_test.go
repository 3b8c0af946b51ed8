package noisy_test

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/internal/testkit/blackbox"
)

// maxOverrun is the processor time that the server may use between the interruption of a statement
// and its answer. Unlike elapsed time, it does not depend on what else the machine does.
const maxOverrun = 100 * time.Millisecond

// runFor is how long a statement runs before it is interrupted.
const runFor = 300 * time.Millisecond

func TestTimeoutEndsStatementPromptly(t *testing.T) {
	server := testkit.Start(t, fmt.Sprint("KALAMDB_LIMITS_STATEMENT_TIMEOUT=", runFor))
	testInterruption(t, server, "STATEMENT_TIMEOUT", func(string) {})
}

func TestKillQueryEndsStatementPromptly(t *testing.T) {
	server := testkit.Start(t, "KALAMDB_LIMITS_STATEMENT_TIMEOUT=1m")
	testInterruption(t, server, "QUERY_KILLED", func(id string) {
		_, err := server.Root().SQL(t.Context(), "KILL QUERY '"+id+"'")
		if err != nil && errorCode(err) != "NOT_FOUND" { // it may just have ended
			t.Error(err)
		}
	})
}

// testInterruption runs each expensive statement, and calls interrupt with its id if it still runs
// after runFor. A statement may also succeed, or exceed another limit, before that.
func testInterruption(t *testing.T, server *testkit.Server, code string, interrupt func(id string)) {
	pid, root, user := server.Process(t).PID(), server.Root(), server.User(t, "noisy")
	// The short timeout applies to the setup too, which a busy machine may have to repeat.
	for _, sql := range []string{"CREATE NAMESPACE IF NOT EXISTS app", "CREATE TABLE IF NOT EXISTS app.small (id INT PRIMARY KEY, v TEXT)"} {
		insist(t, root, sql)
	}
	insist(t, user, "REPLACE INTO app.small VALUES "+smallRows())
	outcomes, interrupted := newOutcomes(t, root), 0
	for _, s := range runawayStatements() {
		answered := make(chan struct{})
		var err error
		go func() {
			defer close(answered)
			_, err = user.SQL(t.Context(), s.sql)
		}()
		id := awaitRunning(t, root, answered)
		select {
		case <-answered:
		case <-time.After(runFor):
			interrupt(id)
		}
		before := processorTime(t, pid)
		<-answered
		overrun := time.Duration(processorTime(t, pid) - before)
		t.Logf("%-20s %v after the interruption; %v", s.name, overrun, err)
		if overrun > maxOverrun {
			t.Errorf("%s: used %v of processor time after it was interrupted, want at most %v", s.name, overrun, maxOverrun)
		}
		if errorCode(err) == code {
			interrupted++
		} else if _, ok := outcomes.classify(workload{}, err); !ok {
			t.Errorf("%s: got %v, want a result or an error that names a limit", s.name, err)
		}
		if rows := insist(t, root, runningStatements); len(rows) > 0 {
			t.Errorf("%s: still runs after its answer", s.name)
		}
	}
	if interrupted == 0 {
		t.Errorf("no statement ended with %s; the test needs slower ones", code)
	}
}

const runningStatements = "SELECT id FROM system.processes WHERE user_id = 'noisy'"

// awaitRunning returns the id of the noisy user's statement, or "" if it is answered first.
func awaitRunning(t *testing.T, root *blackbox.Client, answered <-chan struct{}) (id string) {
	testkit.Eventually(t, "the statement runs", func() bool {
		select {
		case <-answered:
			return true
		default:
		}
		if rows := insist(t, root, runningStatements); len(rows) > 0 {
			id = rows[0][0]
		}
		return id != ""
	})
	return id
}

// insist runs a statement until it does not time out, and returns its rows.
func insist(t *testing.T, c *blackbox.Client, sql string) (rows [][]string) {
	t.Helper()
	testkit.Eventually(t, "a statement ends in time", func() bool {
		res, err := c.SQL(t.Context(), sql)
		if errorCode(err) == "STATEMENT_TIMEOUT" {
			return false
		}
		if err != nil {
			t.Fatalf("%.80s: %v", sql, err)
		}
		rows = res.Strings()
		return true
	})
	return rows
}

func errorCode(err error) string {
	if refusal, ok := errors.AsType[*blackbox.Error](err); ok {
		return refusal.Code
	}
	return ""
}
