package main_test

import (
	"testing"

	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/internal/testkit/blackbox"
)

func TestKalam_restore_saysWhatIsLeftOut(t *testing.T) {
	t.Parallel()
	first, second := testkit.Start(t), testkit.Start(t)
	k := newKalam(t, "KALAM_PASSWORD="+blackbox.RootPassword)
	storage := "CREATE STORAGE safe TYPE filesystem WITH (uri = '" + t.TempDir() + "')"
	for _, sql := range []string{
		storage,
		"CREATE NAMESPACE chat",
		"CREATE TABLE chat.rooms (id INT PRIMARY KEY)",
		"CREATE FLOW chat.later ON INSERT OF chat.rooms DO (WAIT '24h'; DELETE FROM chat.rooms)",
		"CREATE TOPIC chat.news",
		"ALTER TOPIC chat.news ADD SOURCE chat.rooms ON INSERT",
		"INSERT INTO chat.rooms VALUES (1)",
		"CONSUME FROM chat.news GROUP 'w' WAIT '30s'",
	} {
		testkit.Must(t, first.Root(), sql)
	}
	inFlight := func(s *testkit.Server, want string) {
		t.Helper()
		k.want(0, "in_flight\r\n"+want+"\r\n", "", "", "--url", s.URL, "--format", "csv",
			"-c", "SELECT in_flight FROM system.topic_offsets")
	}
	inFlight(first, "1")
	k.want(0, "full backup", "", "", "backup", "safe", "--url", first.URL)

	testkit.Must(t, second.Root(), storage)
	k.want(0, "with 1 messages pending; left out: ", "", "",
		"restore", "safe", "--url", second.URL)
	inFlight(second, "1")
	testkit.Must(t, second.Root(), "ACK chat.news GROUP 'w' UPTO OFFSET 0")
	inFlight(second, "0")

	// The consumer group continues with the next message.
	testkit.Must(t, second.Root(), "INSERT INTO chat.rooms VALUES (2)")
	k.want(0, "\nchat.news,0,1,2,", "", "", "--url", second.URL, "--format", "csv",
		"-c", "CONSUME FROM chat.news GROUP 'w' WAIT '30s'")
}

func TestKalam_restore_asksForThePath(t *testing.T) {
	t.Parallel()
	first, second := testkit.Start(t), testkit.Start(t)
	k := newKalam(t, "KALAM_PASSWORD="+blackbox.RootPassword)
	storage := "CREATE STORAGE safe TYPE filesystem WITH (uri = '" + t.TempDir() + "')"
	testkit.Must(t, first.Root(), storage+"; CREATE NAMESPACE chat")
	k.want(0, "full backup", "", "", "backup", "safe", "--url", first.URL)
	k.want(0, "full backup", "", "", "backup", "safe", "--path", "second", "--url", first.URL)
	k.want(0, "warning: this backup is not encrypted", "", "",
		"backup", "safe", "--incremental", "--path", "second", "--url", first.URL)

	testkit.Must(t, second.Root(), storage)
	k.want(1, "", "--path second", "", "restore", "safe", "--url", second.URL)
	k.want(1, "", "--path second", "", "restore", "safe", "--verify", "--url", first.URL)
	k.want(0, "database restored", "", "", "restore", "safe", "--path", "second", "--url", second.URL)
}
