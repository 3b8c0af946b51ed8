package consistency

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/kalamdb/kalamdb-go/tests/system/harness"
)

// How the counters are used: no statement is known to the table but by what it added.
const (
	counterUsers  = 4
	counterPeriod = 610 * time.Millisecond
	// staleness is how old what some readers see may be.
	staleness   = 2 * time.Second
	stalePeriod = 1300 * time.Millisecond
)

// counters is the load of statements that may take place only once: each raises a
// counter by one, as an UPDATE or as an INSERT of a key that is there. A repeat of one
// that took place would raise it again.
type counters struct {
	run *run

	mu     sync.Mutex
	acked  map[string][]time.Duration // when each raise was acknowledged, by user
	unsure map[string]int             // raises that nobody answered
}

func newCounters(r *run) *counters {
	return &counters{run: r, acked: map[string][]time.Duration{}, unsure: map[string]int{}}
}

func (s *counters) setUp(ctx context.Context) error {
	c := s.run.Client("counters", "")
	const table = "CREATE USER TABLE IF NOT EXISTS consistency.counters (id BIGINT PRIMARY KEY, " +
		"n BIGINT NOT NULL)"
	if _, err := c.Ask(ctx, table); err != nil {
		return fmt.Errorf("%s: %w", table, err)
	}
	for u := range counterUsers {
		c := s.run.Client(fmt.Sprintf("counters-%d", u), counterUser(u))
		if _, err := c.Ask(ctx, "INSERT INTO consistency.counters VALUES (1, 0)"); err != nil {
			return fmt.Errorf("first row of a counter: %w", err)
		}
	}
	return nil
}

func counterUser(u int) string { return fmt.Sprintf("counter%d", u) }

func (s *counters) work(ctx context.Context) {
	var wg sync.WaitGroup
	for u := range counterUsers {
		wg.Go(func() {
			c := s.run.Client(fmt.Sprintf("count-%d", u), counterUser(u))
			for range s.run.operations(ctx, counterPeriod) {
				s.raise(ctx, c)
			}
		})
		wg.Go(func() {
			c := s.run.Client(fmt.Sprintf("stale-%d", u), counterUser(u))
			for range s.run.operations(ctx, stalePeriod) {
				s.glance(ctx, c)
			}
		})
	}
	wg.Wait()
}

func (s *counters) raise(ctx context.Context, c *harness.Client) {
	sql := "UPDATE consistency.counters SET n = n + 1 WHERE id = 1"
	if c.Rand.IntN(2) == 0 {
		sql = "INSERT INTO consistency.counters VALUES (1, 1) ON DUPLICATE KEY UPDATE n = n + 1"
	}
	_, err := c.Ask(ctx, sql)
	s.run.unexpected("counters", err)
	s.run.count("counters")
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case err == nil:
		s.acked[c.User] = append(s.acked[c.User], time.Since(s.run.began))
	case errors.Is(err, harness.ErrUnknown):
		s.unsure[c.User]++
	}
}

// glance reads a counter that may be as old as staleness, and not older.
func (s *counters) glance(ctx context.Context, c *harness.Client) {
	since := time.Since(s.run.began) - staleness
	rows, err := c.Rows(ctx, fmt.Sprintf("SET READ STALENESS '%d'; "+
		"SELECT n FROM consistency.counters WHERE id = 1", int(staleness.Seconds())))
	s.run.unexpected("stale reads", err)
	s.run.count("stale reads")
	if err != nil {
		return
	}
	s.mu.Lock()
	least, _ := slices.BinarySearch(s.acked[c.User], since)
	s.mu.Unlock()
	if n, err := one(rows); err != nil || n < least {
		s.run.violation("counters", "%s is at %v; %d raises were acknowledged %v before it was read (%v)",
			c.User, rows, least, staleness, err)
	}
}

// one returns the only number of a result.
func one(rows [][]string) (int, error) {
	if len(rows) != 1 || len(rows[0]) != 1 {
		return 0, fmt.Errorf("not one value: %q", rows)
	}
	return strconv.Atoi(rows[0][0])
}

func (s *counters) check(ctx context.Context) error {
	for u := range counterUsers {
		c := s.run.Client(fmt.Sprintf("counted-%d", u), counterUser(u))
		rows, err := c.Rows(ctx, "SELECT n FROM consistency.counters WHERE id = 1")
		if err != nil {
			return err
		}
		n, err := one(rows)
		if err != nil {
			s.run.violation("counters", "%s: %v", c.User, err)
			continue
		}
		least := len(s.acked[c.User])
		most := least + s.unsure[c.User]
		if n < least || n > most {
			s.run.violation("counters", "%s is at %d; %d raises were acknowledged and %d are unknown",
				c.User, n, least, most-least)
		}
	}
	return nil
}
