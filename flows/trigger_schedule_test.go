package flows_test

import (
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/flows"
)

// TestFlow_missed has no server run at three times of two flows. Where the flow says so the last one
// is made up for, once.
func TestFlow_missed(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	var day atomic.Int64 // of July, at noon
	open := func() *server {
		db, err := openEngine(dir, engine.Options{RootPassword: "root-password",
			Flows: flows.Open(flows.Options{Keep: 1000 * time.Hour}), Now: func() time.Time {
				return time.Date(2026, 7, int(day.Load()), 12, 0, 0, 0, time.UTC)
			}})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { db.Close() })
		return &server{db, t}
	}
	ran := func(s *server, flow, days string) {
		t.Helper()
		s.eventually(root, "SELECT DAY(began_at) FROM system.flow_runs WHERE flow = 'shop."+flow+"' "+
			"AND HOUR(began_at) = 9 AND status = 'completed' ORDER BY began_at", days)
	}
	day.Store(1)
	s := open()
	s.run(root, "CREATE NAMESPACE shop")
	for flow, missed := range map[string]string{"some": "run", "none": "skip"} {
		s.run(root, "CREATE FLOW shop."+flow+" ON SCHEDULE '0 9 * * *' DO (SELECT 1) "+
			"WITH (missed = '"+missed+"')")
	}
	restartOn := func(n int64) {
		t.Helper()
		if err := s.Close(); err != nil {
			t.Fatal(err)
		}
		day.Store(n)
		s = open()
	}
	restartOn(4)
	ran(s, "some", "4")
	day.Store(5) // while it runs
	ran(s, "some", "4 5")
	ran(s, "none", "5")
	restartOn(5)
	day.Store(6)
	ran(s, "some", "4 5 6")
}

// TestFlow_missedOnce does not make up for a time that had its run, when that is no longer shown.
func TestFlow_missedOnce(t *testing.T) {
	t.Parallel()
	s := openShop(t, flows.Options{})
	s.run(root, "CREATE FLOW shop.f ON SCHEDULE '0 9 2,9 * *' DO "+
		"(INSERT INTO shop.mails (about) VALUES (DAY(EVENT.time))) WITH (missed = 'run')")
	s.pass(24 * time.Hour)
	s.runWhere("status = 'completed'")
	s.pass(72 * time.Hour)
	s.trim()
	s.restart()
	s.run(root, "CREATE FLOW shop.witness ON SCHEDULE '@every 1s' DO (SELECT 1)")
	s.runWhere("flow = 'shop.witness' AND status = 'completed'")
	s.run(root, "DROP FLOW shop.witness")
	s.pass(4 * 24 * time.Hour)
	s.eventually(root, "SELECT about FROM shop.mails ORDER BY id", "2 9")
}

// TestFlow_overlap has runs of 150 minutes on an hourly schedule, under each of the rules.
func TestFlow_overlap(t *testing.T) {
	t.Parallel()
	s := openShop(t, flows.Options{})
	for _, rule := range []string{"skip", "queue", "allow"} {
		s.run(root, "CREATE FLOW shop."+rule+"s ON SCHEDULE '0 * * * *' DO (WAIT '150m') WITH (overlap = '"+rule+"')")
	}
	const runs = "SELECT flow, HOUR(began_at), status FROM system.flow_runs WHERE flow <> 'shop.allows' " +
		"ORDER BY 1, 2"
	const waiting = "SELECT HOUR(began_at) FROM system.flow_runs WHERE flow = 'shop.allows' AND " +
		"status = 'waiting' ORDER BY 1"
	for _, hours := range []string{"13", "13 14", "13 14 15"} {
		s.pass(time.Hour)
		s.eventually(root, waiting, hours)
		s.eventually(root, runs, "shop.queues|13|waiting shop.skips|13|waiting")
	}
	s.pass(45 * time.Minute)
	s.eventually(root, runs, "shop.queues|13|completed shop.queues|15|waiting shop.skips|13|completed")
	s.pass(15 * time.Minute)
	s.eventually(root, runs, "shop.queues|13|completed shop.queues|15|waiting shop.skips|13|completed "+
		"shop.skips|16|waiting")
}

// TestFlow_scheduleChanges counts the times after a change or a pause only, in the time zone that the
// flow has, and those of which its condition holds.
func TestFlow_scheduleChanges(t *testing.T) {
	t.Parallel()
	s := openShop(t, flows.Options{})
	const create = "CREATE FLOW shop.%s ON SCHEDULE '%s' TIME ZONE 'Asia/Tokyo' %s DO (SELECT 1)"
	s.run(root, fmt.Sprintf(create, "altered", "@yearly", ""))
	s.run(root, fmt.Sprintf(create, "paused", "0 9 * * *", ""))
	s.run(root, fmt.Sprintf(create, "third", "0 9 * * *", "WHEN DAY(EVENT.time) = 3"))
	s.run(root, fmt.Sprintf(create, "witness", "0 9 * * *", ""))
	s.run(root, "ALTER FLOW shop.paused PAUSE")
	const runs = "SELECT flow, DAY(began_at), HOUR(began_at) FROM system.flow_runs ORDER BY 1, 2"
	tick := func() { // returns when the clock has seen the definitions
		s.run(root, "CREATE FLOW shop.tick ON SCHEDULE '@every 1s' DO (SELECT 1)")
		s.runWhere("flow = 'shop.tick'")
		s.run(root, "DROP FLOW shop.tick")
	}
	tick()
	s.pass(13 * time.Hour)
	s.eventually(root, runs, "shop.witness|2|0")
	s.run(root, "ALTER FLOW shop.altered SET (schedule = '0 9 * * *')")
	s.run(root, "ALTER FLOW shop.paused RESUME")
	tick()
	s.pass(23 * time.Hour)
	s.eventually(root, "SELECT flow, DAY(began_at), HOUR(began_at) FROM system.flow_runs "+
		"WHERE flow <> 'shop.witness' ORDER BY 1, 2", "shop.altered|3|0 shop.paused|3|0 shop.third|3|0")
}
