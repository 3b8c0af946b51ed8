package flows_test

import (
	"fmt"
	"testing"
)

func (s *server) erase(id string) {
	s.t.Helper()
	s.run(root, "ERASE USER '"+id+"'")
	s.eventually(root, "SELECT DISTINCT status FROM system.erasures", "completed")
}

// The erasure changes the documents of runs that are in a call.
func TestErase_repeatsNoCall(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ as, last, runs, mails string }{
		"last step":   {"", "", "completed", ""},
		"middle step": {"", "; INSERT INTO shop.mails (text) VALUES (LEFT(STEP.a.who, 7))", "completed", "alice"},
		"as the user": {"AS USER 'alice'", "; SELECT 1", "", ""},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			a, open := openGatedAPI(t)
			a.define("CREATE FLOW shop.f ON INSERT OF shop.orders " + c.as + " DO (STEP a SELECT NEW.state AS who; HTTP POST 'API/'" + c.last + ")")
			a.define("CREATE FLOW shop.other ON INSERT OF shop.orders DO (HTTP POST 'API/')")
			a.run(user("bob"), "INSERT INTO shop.orders (id, state) VALUES (1, 'alice')")
			a.awaitCalls(2)
			status := "SELECT status FROM system.flow_runs WHERE flow = 'shop.%s'"
			a.erase("alice")
			open()
			a.eventually(root, fmt.Sprintf(status, "f"), c.runs)
			a.eventually(root, fmt.Sprintf(status, "other"), "completed")
			a.expect(user("bob"), "SELECT text FROM shop.mails", c.mails)
			a.expect(root, "SELECT COUNT(*) FROM system.flow_steps WHERE output LIKE '%alice%'", "0")
			if n := len(a.callsTo("/")); n != 2 {
				t.Errorf("%d calls, want 2", n)
			}
		})
	}
}
