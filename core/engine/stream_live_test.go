package engine_test

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/live"
)

// A typing indicator goes when its row has expired, and comes again, whatever kind of
// query follows it. What is told has a seq that was told to nobody before: clients pass
// over the others.
func TestStream_LiveExpiry(t *testing.T) {
	t.Parallel()
	s := newStreams(t, "", engine.Memory)
	rows := s.view(alice, "SELECT room, who FROM chat.typing", false)
	window := s.view(alice, "SELECT room, who FROM chat.typing ORDER BY who LIMIT 10", true)
	count := s.view(alice, "SELECT COUNT(*) AS n FROM chat.typing", false)
	views := []*viewer{rows, window, count}
	step := func(when string, want ...string) {
		t.Helper()
		for i, v := range views {
			before := v.cursor
			v.drain()
			for _, e := range v.events {
				if e.Seq <= before {
					t.Errorf("%s: %s is told seq %d behind cursor %d", when, v.sql, e.Seq, before)
				}
			}
			if got := v.told(); got != want[i] {
				t.Errorf("%s: %s is told %q, want %q", when, v.sql, got, want[i])
			}
		}
	}
	step("at first", "", "", "")
	s.Run(alice, "REPLACE INTO chat.typing VALUES (1, 'ann')")
	step("typing", "insert 1|ann.", "insert 1|ann @0.", "update 1.")
	s.pass(11 * time.Second)
	s.evict()
	step("expired", "delete 1|ann.", "delete 1|ann @0.", "update 0.")
	s.Run(alice, "REPLACE INTO chat.typing VALUES (1, 'ann')")
	step("typing again", "insert 1|ann.", "insert 1|ann @0.", "update 1.")
	s.pass(11 * time.Second)
	late := s.view(alice, "SELECT room, who FROM chat.typing", false)
	late.check() // has no row that has expired
	s.Run(alice, "REPLACE INTO chat.typing VALUES (1, 'ben')")
	for _, v := range append(views, late) { // before anything was removed
		v.check()
	}
	if got := rows.told() + " " + late.told(); got != "update 1|ben. insert 1|ben." {
		t.Errorf("told %q", got)
	}
}

// Who is away while a row expires is told when it comes back, and who may lack it since it
// began after that begins again.
func TestStream_LiveExpiryBehindACursor(t *testing.T) {
	t.Parallel()
	for _, evicted := range []bool{false, true} {
		s := newStreams(t, "", engine.Memory)
		early := s.view(alice, "SELECT room, who FROM chat.typing", false)
		s.Run(alice, "REPLACE INTO chat.typing VALUES (1, 'ann')")
		early.drain()
		early.sub.Close(live.Unsubscribed)
		s.pass(11 * time.Second)
		if evicted {
			s.evict()
		}
		early.reconnect()
		early.drain()
		s.evict()
		early.check()
		if got := early.told(); got != "delete 1|ann." || early.resyncs != nil {
			t.Errorf("evicted %v: who had the row is told %q, %q", evicted, got, early.resyncs)
		}

		s.Run(alice, "REPLACE INTO chat.typing VALUES (1, 'ann')")
		s.pass(11 * time.Second)
		late := s.view(alice, "SELECT room, who FROM chat.typing", false)
		late.drain()
		late.sub.Close(live.Unsubscribed)
		if evicted {
			s.evict()
		}
		late.reconnect()
		late.drain()
		s.evict()
		late.check()
		if got := late.told(); got != "" {
			t.Errorf("evicted %v: who lacked the row is told %q", evicted, got)
		}
	}
}

// A row that had expired for who began is written by a commit whose clock is behind.
func TestStream_LiveExpiryBetweenClocks(t *testing.T) {
	t.Parallel()
	s := newStreams(t, "", engine.Memory)
	s.Run(alice, "REPLACE INTO chat.typing VALUES (1, 'ann'), (2, 'ann'), (3, 'ann'), (4, 'ann')")
	s.pass(10100 * time.Millisecond)
	late := s.view(alice, "SELECT room, who FROM chat.typing", false)
	late.drain()
	s.pass(-200 * time.Millisecond)
	s.Run(alice, "REPLACE INTO chat.typing VALUES (1, 'ann')")
	s.Run(alice, "UPDATE chat.typing SET who = 'ben' WHERE room = 2")
	s.Run(alice, "DELETE FROM chat.typing WHERE room = 3")
	late.drain()
	if got := late.told(); got != "insert 1|ann.; insert 2|ben." {
		t.Errorf("told %q", got)
	}
	s.Run(alice, "UPDATE chat.typing SET who = CONCAT(who, 'a') WHERE room = 4")
	late.check()
}

// Rows that expire and are replaced while their reader is behind.
func TestStream_LiveExpiryInHistory(t *testing.T) {
	t.Parallel()
	for _, policy := range policies {
		s := newStreams(t, "", engine.Memory)
		s.Run(alice, "REPLACE INTO chat.typing VALUES (1, 'ann'), (2, 'ann')")
		v := &viewer{bench: s.bench, who: alice, sql: "SELECT room, who FROM chat.typing", batch: 1}
		v.open(live.SubscribeOptions{BatchSize: 1, Policy: policy}, nil)
		for len(v.rows) == 0 {
			v.poll(1)
		}
		s.Run(alice, "REPLACE INTO chat.typing VALUES (3, 'ann')") // behind the snapshot, which is not whole
		s.pass(11 * time.Second)
		s.Run(alice, "REPLACE INTO chat.typing VALUES (3, 'ben')")
		v.drain()
		s.evict()
		v.check()

		s.Run(alice, "UPDATE chat.typing SET who = CONCAT(who, 'x') WHERE room = 3")
		v.check()
		v.told()
		v.sub.Close(live.Unsubscribed)
		s.Run(alice, "UPDATE chat.typing SET who = CONCAT(who, 'y') WHERE room = 3")
		s.pass(11 * time.Second)
		s.Run(alice, "REPLACE INTO chat.typing VALUES (3, 'cat')")
		v.reconnect()
		v.check()
		if v.resyncs != nil {
			t.Errorf("%s: began again: %q", policy, v.resyncs)
		}
	}
}

// Random writes, expiries and evictions between random readers, who are slow and lose their
// connections: each has what a SELECT gives once what has expired is removed, and is never
// told of a row that it lacks, or twice of one.
func TestStream_LiveModel(t *testing.T) {
	t.Parallel()
	seed := testkit.Seed(t)
	rnd := rand.New(rand.NewPCG(seed, 7))
	for range 12 {
		s := newStreamsLive(t, "", engine.Memory, live.Options{
			QueueEvents: 2 + rnd.IntN(30), ScanRows: 1 + rnd.IntN(20),
		})
		var views []*viewer
		view := func() {
			v := &viewer{bench: s.bench, who: alice, sql: "SELECT room, who FROM chat.typing", batch: 1 + rnd.IntN(4)}
			if rnd.IntN(2) == 0 {
				v.sql += " WHERE who <> 'c'"
			}
			v.open(live.SubscribeOptions{BatchSize: v.batch, Policy: policies[rnd.IntN(2)]}, nil)
			views = append(views, v)
		}
		view()
		for range 200 {
			room, who := rnd.IntN(8), string(rune('a'+rnd.IntN(3)))
			v := views[rnd.IntN(len(views))]
			switch rnd.IntN(15) {
			case 0, 1, 2, 3:
				s.Run(alice, fmt.Sprintf("REPLACE INTO chat.typing VALUES (%d, '%s')", room, who))
			case 4:
				s.Run(alice, fmt.Sprintf("UPDATE chat.typing SET who = '%s' WHERE room < %d", who, room))
			case 5:
				s.Run(alice, fmt.Sprintf("UPDATE chat.typing SET who = CONCAT(who, 'x') WHERE room = %d", room))
			case 6:
				s.Run(alice, fmt.Sprintf("DELETE FROM chat.typing WHERE room = %d", room))
			case 7, 8:
				s.pass(time.Duration(rnd.IntN(6)) * time.Second)
			case 9:
				s.evict()
			case 10:
				if len(views) < 6 {
					view()
				}
			case 11:
				if v.ready && !v.part { // else clients forget a part of a commit
					v.sub.Close(live.Unsubscribed)
					v.reconnect()
				}
			default:
				v.poll(1 + rnd.IntN(3))
			}
		}
		s.pass(time.Duration(rnd.IntN(12)) * time.Second)
		s.evict()
		for _, v := range views {
			v.check()
		}
	}
}

var policies = []live.Policy{live.Replay, live.Conflate}
