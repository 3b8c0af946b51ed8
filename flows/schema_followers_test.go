package flows_test

import (
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/flows"
)

func TestFlow_sees_each_change_once_across_rewrites_system(t *testing.T) {
	t.Parallel()
	s := start(t, t.TempDir(), flows.Options{})
	s.schema()
	s.run(root, "CREATE FLOW shop.log ON INSERT OF shop.orders WHEN NEW.state = 'new' DO "+
		"(INSERT INTO shop.mails (about) VALUES (NEW.id))")
	s.run(root, "CREATE TOPIC orders; ALTER TOPIC orders ADD SOURCE shop.orders ON INSERT")
	var stop atomic.Bool
	var wg sync.WaitGroup
	written := 0
	wg.Go(func() {
		for ; !stop.Load() && written < 900; written++ {
			sql := fmt.Sprintf("INSERT INTO shop.orders (id, n, state) VALUES (%d, 1, 'new')", written)
			if _, err := s.Query(t.Context(), user("alice"), sql); err != nil {
				t.Error(err)
				return
			}
		}
	})
	for _, change := range []string{"n SMALLINT AFTER state", "n TEXT FIRST", "n INT"} {
		s.run(root, "ALTER TABLE shop.orders MODIFY "+change)
	}
	stop.Store(true)
	wg.Wait()
	s.eventually(user("alice"), "SELECT COUNT(*), COUNT(DISTINCT about) FROM shop.mails", fmt.Sprint(written, "|", written))
	s.await("a message for each row", func() bool {
		return len(s.run(root, "CONSUME FROM orders FROM EARLIEST LIMIT 1000").Rows) == written
	})

	_, err := s.Query(t.Context(), root, "RENAME TABLE shop.orders TO sales")
	if !fault.Is(err, fault.InUse) || !strings.Contains(err.Error(), "flow shop.log, topic orders") {
		t.Errorf("renaming a source: %v", err)
	}
	if got := s.run(root, "RENAME TABLE shop.mails TO letters").Warnings; len(got) != 1 || !strings.Contains(got[0], "flow shop.log") {
		t.Errorf("warnings %q", got)
	}
}

func TestErase_waits_for_a_rewrite_that_waits_for_a_flow(t *testing.T) {
	t.Parallel()
	s := start(t, t.TempDir(), flows.Options{})
	s.schema()
	s.run(root, "CREATE FLOW shop.log ON INSERT OF shop.orders DO (INSERT INTO shop.mails (about) VALUES (NEW.id))")
	s.run(root, "ALTER FLOW shop.log PAUSE")
	for _, name := range []string{"alice", "bob"} {
		s.run(root, "EXECUTE AS USER '"+name+"' (INSERT INTO shop.orders (id, n, state) VALUES (1, 1, 'new'))")
	}
	altered := make(chan error, 1)
	go func() {
		_, err := s.Query(t.Context(), root, "ALTER TABLE shop.orders MODIFY n TEXT")
		altered <- err
	}()
	s.eventually(root, "SELECT COUNT(*) FROM system.jobs WHERE message LIKE 'waiting for flow%'", "1")
	s.run(root, "ERASE USER 'bob'")
	s.eventually(root, "SELECT COUNT(*) FROM system.jobs WHERE message LIKE 'waiting for ALTER TABLE%'", "1")
	s.run(root, "ALTER FLOW shop.log RESUME")
	if err := <-altered; err != nil {
		t.Fatal(err)
	}
	s.eventually(root, "SELECT status, attempts FROM system.jobs WHERE kind = 'erase'", "completed|1")
	s.eventually(root, "SELECT _owner FROM shop.*.orders", "alice")
}
