package simulated_test

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/internal/retry"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/tests/system/outage"
)

// TestDeposedLeader_leavesFinishedAnswersAlone cuts off a leader that is streaming answers, and
// heals its links once another node has finished them. Its last writes are then still on their way.
// The test runs in real time, because servers reach a model through real sockets.
func TestDeposedLeader_leavesFinishedAnswersAlone(t *testing.T) {
	var isCut atomic.Bool
	var streams atomic.Int32
	model := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		const chunk = `data: {"choices": [{"delta": {"content": %q}, "finish_reason": %s}]}` + "\n\n"
		_, _ = io.Copy(io.Discard, r.Body) // so that the context ends with the connection
		if isCut.Load() {
			fmt.Fprintf(w, chunk+"data: [DONE]\n\n", "whole", `"stop"`)
			return
		}
		streams.Add(1)
		defer streams.Add(-1)
		for retry.Sleep(r.Context(), 20*time.Millisecond) == nil {
			fmt.Fprintf(w, chunk, "x", "null")
			w.(http.Flusher).Flush()
		}
	}))
	t.Cleanup(model.Close)
	c := startThreeNodes(t, 1, 3, "KALAMDB_FLOWS_HOSTS="+model.Listener.Addr().String())
	root := c.Nodes[1].Root
	timeSQL(t, root, "CREATE MODEL chat WITH (api = 'openai', url = '%s', name = 'n')", model.URL)
	timeSQL(t, root, "CREATE USER TABLE outage.asks (id INT PRIMARY KEY)")
	var selects []string
	for i, target := range []struct{ kind, owner, parts string }{
		{"USER", "ana.", ""},            // appends without reading the row
		{"USER", "ana.", "PARTS parts"}, // reads the row, and plans again after a conflict
		{"SHARED", "", ""},              // is on another shard than the run
	} {
		timeSQL(t, root, "CREATE %s TABLE outage.t%d (id INT PRIMARY KEY, answer TEXT, parts JSON)", target.kind, i)
		timeSQL(t, root, "INSERT INTO outage.%st%d (id) VALUES (1)", target.owner, i)
		timeSQL(t, root, `CREATE FLOW outage.f%d ON INSERT OF outage.asks DO (GENERATE USING chat
			MESSAGES (SELECT 'user' AS role, 'why?' AS content) INTO t%[1]d.answer %s WHERE id = NEW.id)`, i, target.parts)
		selects = append(selects, fmt.Sprintf("(SELECT answer FROM outage.%st%d)", target.owner, i))
	}
	answers := "SELECT " + strings.Join(selects, ", ")
	await := func(what, sql, want string) {
		t.Helper()
		testkit.Eventually(t, what, func() bool {
			got, err := root.SQL(t.Context(), sql)
			return err == nil && fmt.Sprint(got.Rows) == want
		})
	}
	timeSQL(t, root, "INSERT INTO outage.ana.asks VALUES (1)")
	await("long texts", "SELECT LEAST(LENGTH("+strings.Join(selects, "), LENGTH(")+"), 150)", "[[150]]")

	isCut.Store(true)
	c.Network.Cut(outage.Between(3, 1, 2))
	defer c.Network.Cut(nil)
	const whole = "[[whole whole whole]]"
	await("the new leader's answers", answers, whole)
	c.Network.Cut(nil)
	testkit.Eventually(t, "the end of the deposed leader's streams", func() bool { return streams.Load() == 0 })
	testkit.Eventually(t, "a write through the deposed leader", func() bool {
		_, err := c.Nodes[3].Root.SQL(t.Context(), "REPLACE INTO outage.ana.probes VALUES (1, 1)")
		return err == nil
	})
	if got := fmt.Sprint(testkit.Must(t, root, answers).Rows); got != whole {
		t.Errorf("after healing, the answers are %s", got)
	}
}
