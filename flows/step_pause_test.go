package flows_test

import (
	"net/http"
	"testing"
)

// openGatedAPI starts a mockAPI that answers no call until open is called.
func openGatedAPI(t *testing.T) (a *mockAPI, open func()) {
	gate := make(chan struct{})
	return openAPI(t, func(_ http.ResponseWriter, r *http.Request, _ int) {
		select {
		case <-gate:
		case <-r.Context().Done():
		}
	}), func() { close(gate) }
}

func (a *mockAPI) awaitCalls(n int) {
	a.t.Helper()
	a.await("the calls", func() bool { return len(a.callsTo("/")) >= n })
}

func TestPause_holdsBegunRun(t *testing.T) {
	t.Parallel()
	for _, then := range []string{"resume", "restart", "cancel"} {
		t.Run(then, func(t *testing.T) {
			t.Parallel()
			a, open := openGatedAPI(t)
			a.fillSums(3)
			a.define("CREATE FLOW shop.f ON RUN DO (FOR EACH r IN (SELECT id FROM shop.sums) DO (" +
				"UPDATE shop.sums SET n = n + 1 WHERE id = EACH.r.id; HTTP POST 'API/')) WITH (retries = 0)")
			id := a.text(root, "RUN FLOW shop.f")
			a.awaitCalls(1)
			a.run(root, "ALTER FLOW shop.f PAUSE")
			open()
			a.eventually(root, "SELECT status FROM system.flow_runs", "queued")
			a.expect(root, "SELECT n FROM shop.sums ORDER BY id", "1 0 0")
			switch then {
			case "cancel":
				a.run(root, "CANCEL FLOW RUN '"+id+"'")
				a.eventually(root, "SELECT status FROM system.flow_runs", "cancelled")
				return
			case "restart":
				a.restart()
			}
			a.run(root, "ALTER FLOW shop.f RESUME")
			a.eventually(root, "SELECT status FROM system.flow_runs", "completed")
			a.expect(root, "SELECT n FROM shop.sums ORDER BY id", "1 1 1")
			if n := len(a.callsTo("/")); n != 3 {
				t.Errorf("%d calls, want 3", n)
			}
		})
	}
}
