package harness

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/kalamdb/kalamdb-go/internal/retry"
)

// ClockStep sets a node's wall clock forward or back by seconds to years, and then corrects it.
const ClockStep Fault = "clock-step"

const day = 24 * time.Hour

var clockSteps = []time.Duration{5 * time.Second, 90 * time.Second, 8 * time.Hour, 40 * day,
	3 * 365 * day}

// clockSchema has one of each kind of data that age removes, and a schedule.
var clockSchema = []string{
	"CREATE NAMESPACE clock_faults",
	"CREATE STREAM TABLE clock_faults.stream (id INT PRIMARY KEY) WITH (TTL = '1h')",
	"CREATE SHARED TABLE clock_faults.kept (id INT PRIMARY KEY, n INT, at TIMESTAMP DEFAULT NOW()) " +
		"WITH (RETAIN = '2h', RETAIN_BY = 'at', HISTORY = '2h')",
	"CREATE SHARED TABLE clock_faults.beats (id BIGINT AUTO_INCREMENT PRIMARY KEY, at TIMESTAMP(6))",
	"REPLACE INTO clock_faults.stream VALUES (1)",
	"REPLACE INTO clock_faults.kept (id, n) VALUES (1, 1)",
	"CREATE FLOW clock_faults.beat ON SCHEDULE '@every 1s' " +
		"DO (INSERT INTO clock_faults.beats (at) VALUES (EVENT.time))",
}

// MovesTime reports whether the database's time may leave the test's. A cluster outvotes a wrong
// clock, but a single server has to follow it.
func (s Scenario) MovesTime() bool { return s.Nodes < Replicas && s.Has(ClockStep) }

func (n *Node) clockControl() string { return n.disk + ".clock" }

func (n *Node) setClock(step time.Duration) error {
	draft := n.clockControl() + ".new"
	return errors.Join(os.WriteFile(draft, []byte(step.String()), 0o600),
		os.Rename(draft, n.clockControl()))
}

// stepClock makes a clock wrong while maintenance runs. Nothing may be deleted, and the schedule
// must go on.
func (s strike) stepClock(ctx context.Context) error {
	if err := s.upgrade(ctx); err != nil { // release 0.5 trusts every clock
		return err
	}
	version, err := s.createClockSchema(ctx)
	if err != nil {
		return err
	}
	step := clockSteps[s.rand.IntN(len(clockSteps))] * time.Duration(1-2*s.rand.IntN(2))
	s.Logf("-- the clock is off by %s", step)
	if len(s.Members()) >= Replicas {
		err = s.outvoteClock(ctx, step)
	} else {
		err = s.followClock(ctx, step)
	}
	if err = errors.Join(err, s.node.setClock(0)); err != nil {
		return err
	}
	if err := s.heal(ctx); err != nil {
		return err
	}
	err = s.await(ctx, "have the right time and end its alarm", func(ctx context.Context) bool {
		// The server reads its control file only every few milliseconds.
		right, _ := s.value(ctx, fmt.Sprintf("SELECT COUNT(*) FROM (SELECT 1) AS one "+
			"WHERE ABS(UNIX_TIMESTAMP() - %d) < 3", s.Now().Unix())) // it is asked again
		health := s.page(ctx, "/readyz")
		return right == "1" &&
			strings.Contains(health, `"status"`) && !strings.Contains(health, "CLOCK_WRONG")
	})
	if err == nil {
		err = s.checkClockSchema(ctx, version, step)
	}
	if err != nil {
		return err
	}
	return s.operate(ctx, "DROP NAMESPACE IF EXISTS clock_faults CASCADE")
}

// createClockSchema returns the time of a row's version that only the history has.
func (s strike) createClockSchema(ctx context.Context) (version string, err error) {
	for _, sql := range clockSchema {
		if err := s.operate(ctx, "%s", sql); err != nil {
			return "", err
		}
	}
	version, err = s.value(ctx, "SELECT CAST(_updated AS CHAR) FROM clock_faults.kept")
	_ = retry.Sleep(ctx, 5*time.Millisecond) // the versions need different times
	return version, errors.Join(err, s.operate(ctx, "UPDATE clock_faults.kept SET n = 2"))
}

func (s strike) value(ctx context.Context, sql string) (string, error) {
	rows, err := s.Client("clock faults", "").Rows(ctx, sql)
	if err != nil || len(rows) != 1 {
		return "", errors.Join(err, fmt.Errorf("%s returned %v, want one row", sql, rows))
	}
	return rows[0][0], nil
}

// outvoteClock expects the node to be unready and to refuse to start, while another one starts.
func (s strike) outvoteClock(ctx context.Context, step time.Duration) error {
	if err := s.node.setClock(step); err != nil {
		return err
	}
	if err := s.awaitAlarm(ctx, "CLOCK_WRONG"); err != nil {
		return err
	}
	if err := s.runMaintenance(ctx); err != nil {
		return err
	}
	switch s.rand.IntN(3) {
	case 0:
		other := s.Members()[0]
		if other == s.node {
			other = s.Members()[1]
		}
		other.Kill()
		return s.startNodes(ctx, other)
	case 1:
		defer s.node.Kill()
		s.node.Kill()
		if err := s.launch(s.node); err != nil {
			return err
		}
		return s.await(ctx, "refuse to start", func(context.Context) bool {
			return s.node.exited() && strings.Contains(s.node.Tail(1), "the clock of this node")
		})
	}
	return nil
}

// followClock steps the clock of a single server, while it runs or while it is down.
func (s strike) followClock(ctx context.Context, step time.Duration) error {
	restarts := s.rand.IntN(2) == 0
	if restarts {
		s.node.Kill()
	}
	if err := errors.Join(s.node.setClock(step), s.StartAll(ctx)); err != nil {
		return err
	}
	var err error
	switch {
	case step < 0: // a new database follows it, so its commit times lead
		err = s.awaitAlarm(ctx, "COMMIT_TIME_AHEAD")
	case step >= time.Hour, step >= time.Minute && !restarts:
		err = s.awaitAlarm(ctx, "CLOCK_STEPPED")
	}
	if err != nil {
		return err
	}
	return s.runMaintenance(ctx)
}

func (s strike) awaitAlarm(ctx context.Context, code string) error {
	return s.await(ctx, "raise "+code, func(ctx context.Context) bool {
		health := s.page(ctx, "/readyz")
		return strings.Contains(health, `"degraded"`) && strings.Contains(health, code)
	})
}

// runMaintenance runs the tasks that delete by age, and gives them time.
func (s strike) runMaintenance(ctx context.Context) error {
	for _, flow := range []string{"trim_history", "remove_expired_rows", "delete_old_rows"} {
		if err := s.operate(ctx, "RUN FLOW system.%s", flow); err != nil {
			return err
		}
	}
	_ = retry.Sleep(ctx, 2*time.Second)
	return nil
}

func (s strike) checkClockSchema(ctx context.Context, version string, step time.Duration) error {
	for _, sql := range []string{
		"SELECT COUNT(*) FROM clock_faults.stream",
		"SELECT COUNT(*) FROM clock_faults.kept",
		"SELECT n FROM clock_faults.kept AS OF '" + version + "'",
	} {
		if got, err := s.value(ctx, sql); err != nil || got != "1" {
			return errors.Join(err, fmt.Errorf("%s returned %q, want 1", sql, got))
		}
	}
	if s.node.cluster != nil && !s.MovesTime() {
		const sql = "SELECT COUNT(*) FROM clock_faults.beats WHERE _updated > NOW() + INTERVAL 3 SECOND"
		if got, err := s.value(ctx, sql); err != nil || got != "0" {
			return errors.Join(err, fmt.Errorf("%s rows are dated in the future", got))
		}
	}
	// After a step back of less than three hours, a schedule waits, so that no time runs twice.
	waits := s.MovesTime() && step > noticeLimit/2 && step <= 3*time.Hour
	first, goesOn := -1, waits
	err := s.await(ctx, "continue its schedule", func(ctx context.Context) bool {
		text, _ := s.value(ctx, "SELECT COUNT(*) FROM clock_faults.beats") // it is asked again
		if n, err := strconv.Atoi(text); err == nil && first < 0 {
			first = n
		} else if err == nil {
			goesOn = goesOn || n >= first+2
		}
		return goesOn
	})
	if err != nil {
		return err
	}
	twice, err := s.value(ctx, "SELECT COUNT(*) - COUNT(DISTINCT at) FROM clock_faults.beats")
	if err == nil && twice != "0" {
		err = fmt.Errorf("%s scheduled times ran twice", twice)
	}
	return err
}
