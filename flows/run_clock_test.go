package flows_test

import (
	"net/http"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/flows"
)

const oneDay = 24 * time.Hour

// tick returns once the schedules have been checked at the present time.
func (s *shop) tick() {
	s.t.Helper()
	s.run(root, "CREATE FLOW shop.tick ON SCHEDULE '@every 1s' DO (SELECT 1)")
	s.runWhere("flow = 'shop.tick'")
	s.run(root, "DROP FLOW shop.tick")
}

const (
	morningFlow = "CREATE FLOW shop.f ON SCHEDULE '0 9 * * *' DO (INSERT INTO shop.mails (about) VALUES (DAY(EVENT.time)))"
	morningRuns = "SELECT about FROM shop.mails ORDER BY id"
)

func TestSchedule_continuesAfterTheClockWasAhead(t *testing.T) {
	t.Parallel()
	for name, correct := range map[string]func(*shop){
		"while running": func(s *shop) { s.pass(-2 * oneDay) },
		"at a restart": func(s *shop) {
			if err := s.Close(); err != nil {
				s.t.Fatal(err)
			}
			s.pass(-2 * oneDay)
			s.open()
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := openShop(t, flows.Options{Keep: 10 * oneDay})
			s.run(root, morningFlow)
			s.tick()
			s.pass(2 * oneDay)
			s.eventually(root, morningRuns, "3")
			correct(s)
			s.tick()
			s.eventually(root, "SELECT DAY(next_at) FROM system.flows WHERE name = 'shop.f'", "2")
			s.pass(21 * time.Hour)
			s.eventually(root, morningRuns, "3 2")
			s.pass(oneDay - time.Since(s.began)) // to the time that ran by mistake
			s.eventually(root, morningRuns, "3 2 3")
		})
	}
}

func TestSchedule_createdWhileTheClockWasAhead(t *testing.T) {
	t.Parallel()
	s := openShop(t, flows.Options{})
	s.pass(22 * time.Hour) // ten o'clock on the second
	s.run(root, morningFlow+" WITH (missed = 'run')")
	s.pass(-22 * time.Hour)
	s.tick()
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	s.pass(21*time.Hour + 30*time.Minute) // the wrong start is near, and must not count again
	s.open()
	s.eventually(root, morningRuns, "2")
}

func TestSchedule_noTimeRunsTwice(t *testing.T) {
	t.Parallel()
	for name, back := range map[string]time.Duration{"a small step back": 2 * time.Hour, "a year back, and corrected": 365 * oneDay} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := openShop(t, flows.Options{})
			s.run(root, morningFlow+" WITH (missed = 'run')")
			s.pass(22 * time.Hour)
			s.eventually(root, morningRuns, "2")
			s.pass(-back)
			s.restart()
			s.tick()
			s.pass(back)
			s.tick()
			s.restart()
			s.tick()
			s.pass(oneDay)
			s.eventually(root, morningRuns, "2 3")
		})
	}
}

func TestSchedule_stepOfYearsStartsOneRun(t *testing.T) {
	t.Parallel()
	s := openShop(t, flows.Options{})
	s.run(root, "CREATE FLOW shop.often ON SCHEDULE '* * * * *' DO (SELECT 1)")
	s.run(root, "CREATE FLOW shop.beat ON SCHEDULE '@every 1s' DO (SELECT 1)")
	s.run(root, morningFlow)
	s.tick()
	s.pass(time.Date(2226, 7, 5, 12, 0, 0, 0, time.UTC).Sub(time.Date(2026, 7, 1, 12, 0, 0, 0, time.UTC)))
	s.eventually(root, morningRuns, "5")
	s.eventually(root, "SELECT DISTINCT flow, DATE(began_at) FROM system.flow_runs WHERE YEAR(began_at) > 2026 ORDER BY 1",
		"shop.beat|2226-07-05 shop.f|2226-07-05 shop.often|2226-07-05")
}

// Commit times lead the clock long after a correction.
func TestSchedule_roundReachesGroupsThatAreDatedAhead(t *testing.T) {
	t.Parallel()
	s := openShop(t, flows.Options{})
	s.pass(40 * oneDay)
	s.run(root, "INSERT INTO shop.sums VALUES (1, 1)")
	s.pass(-40 * oneDay)
	s.run(root, "CREATE GROUP 'team'")
	s.run(root, "CREATE FLOW shop.f ON SCHEDULE '0 9 * * *' FOR EACH GROUP DO (SELECT 1) WITH (missed = 'run')")
	s.pass(oneDay)
	s.runWhere("owner_id = 'team' AND status = 'completed'")
}

const statesOfRuns = "SELECT status FROM system.flow_runs"

func TestWait_begunWhileTheClockWasAhead(t *testing.T) {
	t.Parallel()
	for name, restart := range map[string]bool{"while running": false, "at a restart": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := openShop(t, flows.Options{})
			s.run(root, "CREATE FLOW shop.f ON INSERT OF shop.orders DO (WAIT '1h')")
			s.pass(40 * oneDay)
			s.run(user("alice"), "INSERT INTO shop.orders (id) VALUES (1)")
			s.eventually(root, statesOfRuns, "waiting")
			if s.pass(-40 * oneDay); restart {
				s.restart()
			}
			s.eventually(root, "SELECT status, MONTH(next_at), HOUR(next_at) FROM system.flow_runs", "waiting|7|13")
			s.pass(time.Hour)
			s.eventually(root, statesOfRuns, "completed")
		})
	}
}

func TestWait_doesNotEndEarlyAfterTheClockWasBehind(t *testing.T) {
	t.Parallel()
	s := openShop(t, flows.Options{})
	s.run(root, "CREATE FLOW shop.f ON INSERT OF shop.orders DO (WAIT '1h')")
	s.run(user("alice"), "INSERT INTO shop.orders (id) VALUES (1)")
	const next = "SELECT status, MONTH(next_at) FROM system.flow_runs"
	s.eventually(root, next, "waiting|7")
	s.pass(-20 * oneDay)
	s.eventually(root, next, "waiting|6")
	s.pass(20 * oneDay)
	s.eventually(root, next, "waiting|7")
}

func TestWaitUntil_checkedWhileTheClockWasAhead(t *testing.T) {
	t.Parallel()
	s := openShop(t, flows.Options{})
	s.run(root, "CREATE FLOW shop.f ON INSERT OF shop.orders DO (WAIT UNTIL SELECT id FROM shop.sums)")
	s.run(user("alice"), "INSERT INTO shop.orders (id) VALUES (1)")
	s.eventually(root, statesOfRuns, "waiting")
	s.pass(40 * oneDay)
	s.run(user("bob"), "INSERT INTO shop.orders (id) VALUES (1)")
	s.eventually(root, statesOfRuns, "waiting waiting")
	s.pass(-40 * oneDay)
	s.run(root, "INSERT INTO shop.sums VALUES (1, 1)")
	s.eventually(root, statesOfRuns, "completed completed")
}

func TestCall_retryAfterWhileTheClockWasAhead(t *testing.T) {
	t.Parallel()
	for name, delay := range map[string]string{"while running": "2", "at a restart": "3600"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			a := openAPI(t, func(w http.ResponseWriter, _ *http.Request, n int) {
				if n == 1 {
					w.Header().Set("Retry-After", delay)
					w.WriteHeader(http.StatusTooManyRequests)
				}
			})
			a.define("CREATE FLOW shop.f ON INSERT OF shop.orders DO (HTTP POST 'API/order')")
			a.pass(8 * time.Hour)
			a.run(user("alice"), "INSERT INTO shop.orders (id) VALUES (1)")
			a.runWhere("status IN ('retrying', 'completed')")
			if a.pass(-8 * time.Hour); delay == "3600" {
				a.restart()
			}
			a.eventually(root, statesOfRuns, "completed")
		})
	}
}
