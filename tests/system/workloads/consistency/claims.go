package consistency

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kalamdb/kalamdb-go/tests/system/harness"
)

// How names are claimed: by so many callers of one user at the same time.
const (
	claimUsers  = 2
	claimants   = 2
	claimPeriod = 890 * time.Millisecond
)

// claims is the load of unique keys: callers of one user insert rows with the same
// names, and one of them has each name in the end.
type claims struct {
	run *run

	mu   sync.Mutex
	said map[string][claimants]claim // by user and name
}

// claim is what a claimant was told.
type claim int

const (
	unasked claim = iota
	unclear
	got
	taken
)

func newClaims(r *run) *claims { return &claims{run: r, said: map[string][claimants]claim{}} }

func claimUser(u int) string { return fmt.Sprintf("claim%d", u) }

func (s *claims) setUp(ctx context.Context) error {
	const table = "CREATE USER TABLE IF NOT EXISTS consistency.claims (id BIGINT PRIMARY KEY, " +
		"name VARCHAR(20) NOT NULL UNIQUE)"
	if _, err := s.run.Client("claims", "").Ask(ctx, table); err != nil {
		return fmt.Errorf("%s: %w", table, err)
	}
	return nil
}

func (s *claims) work(ctx context.Context) {
	var wg sync.WaitGroup
	for u := range claimUsers {
		var asked atomic.Int64 // keeps the claimants at the same name after one of them has waited
		for i := range claimants {
			wg.Go(func() {
				c := s.run.Client(fmt.Sprintf("claim-%d-%d", u, i), claimUser(u))
				k := -1
				for range s.run.operations(ctx, claimPeriod) {
					k = max(k+1, int(asked.Load()))
					asked.Store(int64(k))
					name := fmt.Sprintf("name %d", k)
					_, err := c.Ask(ctx, fmt.Sprintf("INSERT INTO consistency.claims VALUES (%d, '%s')",
						k*claimants+i, name))
					s.heard(c.User+"/"+name, i, err)
					s.run.count("claims")
				}
			})
		}
	}
	wg.Wait()
}

func (s *claims) heard(key string, who int, err error) {
	answer := got
	switch {
	case errors.Is(err, harness.ErrUnknown):
		answer = unclear
	case harness.HasCode(err, "DUPLICATE_KEY"):
		answer = taken
	case err != nil:
		answer = unclear
		s.run.unexpected("claims", err)
	}
	s.mu.Lock()
	all := s.said[key]
	all[who] = answer
	s.said[key] = all
	s.mu.Unlock()
}

func (s *claims) check(ctx context.Context) error {
	for u := range claimUsers {
		c := s.run.Client(fmt.Sprintf("claimed-%d", u), claimUser(u))
		rows, err := c.Rows(ctx, "SELECT id, name FROM consistency.claims")
		if err != nil {
			return err
		}
		s.judge(c.User, rows)
	}
	return nil
}

// judge compares the rows of a user with what the claimants were told.
func (s *claims) judge(user string, rows [][]string) {
	owners := map[string][]int{}
	for _, row := range rows {
		var id int
		if _, err := fmt.Sscan(row[0], &id); err != nil {
			s.run.violation("claims", "an id: %v", err)
		}
		key := user + "/" + row[1]
		owners[key] = append(owners[key], id%claimants)
	}
	for key, all := range s.said {
		if strings.HasPrefix(key, user+"/") && !fits(all, owners[key]) {
			s.run.violation("claims", "%s is owned by %v of %d; %d unclear, %d got it, %d taken is what "+
				"they were told: %v", key, owners[key], claimants, unclear, got, taken, all)
		}
	}
}

// fits reports whether the claimants of a name may have been told this when its rows
// are those of owners.
func fits(told [claimants]claim, owners []int) bool {
	if len(owners) > 1 {
		return false
	}
	for i, answer := range told {
		owns := len(owners) == 1 && owners[0] == i
		if answer == got && !owns || answer == taken && (owns || len(owners) == 0) {
			return false
		}
	}
	return true
}
