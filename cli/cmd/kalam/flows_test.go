package main_test

import (
	"testing"

	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/internal/testkit/blackbox"
)

func TestKalam_flows(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	root := s.Root()
	testkit.Must(t, root, "CREATE NAMESPACE chat")
	testkit.Must(t, root, "CREATE TABLE chat.rooms (id INT PRIMARY KEY)")
	for _, flow := range []string{"one", "two"} {
		testkit.Must(t, root, "CREATE FLOW chat."+flow+" ON INSERT OF chat.rooms DO (SELECT 1)")
	}
	testkit.Must(t, root, "INSERT INTO chat.rooms VALUES (1)")
	testkit.Eventually(t, "both to have run", func() bool {
		got := testkit.Must(t, root,
			"SELECT COUNT(*) FROM system.flow_runs WHERE status = 'completed'").Strings()
		return got[0][0] == "2"
	})
	k := newKalam(t, "KALAM_PASSWORD="+blackbox.RootPassword)
	k.want(0, "chat.one  completed  root", "", "", "flows", "chat.one", "--once", "--url", s.URL)
	k.want(0, "chat.two  completed  root", "", "", "flows", "--once", "--url", s.URL)
	k.want(0, "", "", "", "flows", "chat.none", "--once", "--url", s.URL)
}
