package flows_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/kalamdb/kalamdb-go/flows"
)

// TestFlow_actions hears of a flow that failed, and of a storage that fails and works again.
// system.actions has them, also after a restart.
func TestFlow_actions(t *testing.T) {
	t.Parallel()
	dir, folder := t.TempDir(), filepath.Join(t.TempDir(), "cold")
	s := start(t, dir, flows.Options{})
	s.schema()
	s.run(root, "CREATE SHARED TABLE shop.told (id BIGINT AUTO_INCREMENT PRIMARY KEY, what TEXT) "+
		"WITH (ACCESS = 'public')")
	for _, action := range []string{"flow", "storage alarm"} {
		s.run(root, "CREATE FLOW shop.`"+action[:4]+"` ON ACTION '"+action+"' DO (INSERT INTO shop.told "+
			"(what) VALUES (CONCAT(EVENT.action, ' ', EVENT.object, ' ', EVENT.outcome)))")
	}
	told := func(want string) {
		t.Helper()
		s.eventually(root, "SELECT what FROM shop.told ORDER BY id", want)
	}

	s.run(root, "CREATE FLOW shop.wrong ON SCHEDULE '@yearly' DO (INSERT INTO shop.sums VALUES (1, 1)) "+
		"WITH (retries = 0)")
	s.run(root, "INSERT INTO shop.sums VALUES (1, 1)")
	s.run(root, "RUN FLOW shop.wrong")
	told("flow shop.wrong failed")

	s.run(root, "CREATE STORAGE cold TYPE filesystem WITH (uri = '"+folder+"')")
	s.run(root, "CREATE SHARED TABLE shop.old (id INT PRIMARY KEY) WITH (STORAGE = 'cold')")
	s.run(root, "INSERT INTO shop.old VALUES (1)")
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	must(os.Rename(folder, folder+"-away"))
	must(os.WriteFile(folder, nil, 0o600)) // no folder can be made there
	s.run(root, "FLUSH TABLE shop.old")
	failing := "flow shop.wrong failed storage alarm cold failing flow shop.stor completed"
	told(failing)
	must(os.Remove(folder))
	must(os.Rename(folder+"-away", folder))
	s.ProbeStorages(t.Context())
	told(failing + " storage alarm cold ended flow shop.stor completed")

	const list = "SELECT outcome FROM system.actions WHERE action = 'storage alarm'"
	must(s.Close())
	s = start(t, dir, flows.Options{})
	if got := s.text(root, list); got != "ended failing" {
		t.Errorf("after a restart the alarms are %q", got)
	}
	if got := s.text(user("alice"), "SELECT * FROM system.actions"); got != "" {
		t.Errorf("alice sees %s", got)
	}
}
