package flows_test

import (
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/keyspace"
	"github.com/kalamdb/kalamdb-go/flows"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
)

const mails = "SELECT about, text FROM shop.mails ORDER BY id"

func (s *shop) defineMail(text, with string) {
	s.t.Helper()
	s.run(root, "CREATE OR REPLACE FLOW shop.f ON INSERT OF shop.orders DO "+
		"(INSERT INTO shop.mails (about, text) VALUES (NEW.id, '"+text+"'))"+with)
}

// cursorsStored waits until what is stored in alice's shard has passed her rows, with flows behind it
// or none.
func (s *shop) cursorsStored(behind bool) {
	s.t.Helper()
	service := s.Flows().(*flows.Service)
	shard := service.On(keyspace.ShardOf("alice", service.DB.Shards()))
	last := s.run(user("alice"), "SELECT MAX(_seq) FROM shop.orders").Rows[0][0].Int()
	// A longer wait would also accept the periodic fallback.
	testkit.Within(s.t, time.Minute, "the cursors to be stored", func() bool {
		var kept struct {
			Seen  int64
			Flows map[int]int64
		}
		_, err := shard.Get(catalog.KeptCursors, "positions", &kept)
		return err == nil && kept.Seen >= last && len(kept.Flows) > 0 == behind
	})
}

// TestReplay runs the present version for old changes, once: not again after a restart, when neither
// the runs nor their requests are remembered.
func TestReplay(t *testing.T) {
	t.Parallel()
	s := openShop(t, flows.Options{})
	s.run(user("alice"), "INSERT INTO shop.orders (id) VALUES (1)")
	for range 2 {
		s.defineMail("wrong", " WITH (start = 'earliest')")
	}
	s.run(user("alice"), "INSERT INTO shop.orders (id) VALUES (2)")
	s.eventually(user("alice"), mails, "1|wrong 2|wrong")
	s.defineMail("right", "")
	s.run(root, "REPLAY FLOW shop.f FROM "+s.text(user("alice"), "SELECT _seq FROM shop.orders WHERE id = 1"))
	s.run(user("alice"), "INSERT INTO shop.orders (id) VALUES (3)")
	s.eventually(user("alice"), mails, "1|wrong 2|wrong 2|right 3|right")
	s.pass(time.Minute)
	s.run(user("alice"), "INSERT INTO shop.orders (id) VALUES (4)")
	s.cursorsStored(false)
	s.pass(25 * time.Hour)
	s.trim()
	s.restart()
	s.run(user("alice"), "INSERT INTO shop.orders (id) VALUES (5)")
	s.eventually(user("alice"), mails, "1|wrong 2|wrong 2|right 3|right 4|right 5|right")
}

// TestReplay_stopped has a flow fall behind the history. It says so, and a replay goes on with what is
// left, or with what comes.
func TestReplay_stopped(t *testing.T) {
	t.Parallel()
	for from, want := range map[string]string{"earliest": "2|x 3|x", "now": "3|x"} {
		t.Run(from, func(t *testing.T) {
			t.Parallel()
			s := openShop(t, flows.Options{})
			s.defineMail("x", "")
			s.run(root, "ALTER FLOW shop.f PAUSE")
			s.run(user("alice"), "INSERT INTO shop.orders (id) VALUES (1)")
			s.cursorsStored(true)
			s.pass(25 * time.Hour)
			s.run(user("alice"), "INSERT INTO shop.orders (id) VALUES (2)")
			service := s.Flows().(*flows.Service)
			err := service.BeginJournal(t.Context(), keyspace.ShardOf("alice", service.DB.Shards())) // trims it
			if err != nil {
				t.Fatal(err)
			}
			s.run(root, "ALTER FLOW shop.f RESUME")
			s.eventually(root, "SELECT status FROM system.flows WHERE name = 'shop.f'", "stopped")
			s.run(root, "REPLAY FLOW shop.f FROM '"+from+"'")
			s.run(user("alice"), "INSERT INTO shop.orders (id) VALUES (3)")
			s.eventually(user("alice"), mails, want)
		})
	}
}

// TestFlow_replacedSource gives each version the changes of its own table.
func TestFlow_replacedSource(t *testing.T) {
	t.Parallel()
	s := openShop(t, flows.Options{})
	s.run(root, "CREATE TABLE shop.returns (id INT PRIMARY KEY)")
	s.defineMail("order", "")
	s.run(root, "ALTER FLOW shop.f PAUSE")
	both := func(id string) {
		s.run(user("alice"), "INSERT INTO shop.orders (id) VALUES ("+id+")")
		s.run(user("alice"), "INSERT INTO shop.returns VALUES (1"+id+")")
	}
	both("1")
	s.run(root, "CREATE OR REPLACE FLOW shop.f ON INSERT OF shop.returns DO "+
		"(INSERT INTO shop.mails (about, text) VALUES (NEW.id, 'return'))")
	both("2")
	s.run(root, "ALTER FLOW shop.f RESUME")
	s.eventually(user("alice"), mails, "1|order 12|return")
}
