package consistency

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/kalamdb/kalamdb-go/tests/system/harness"
)

const (
	numberingUser    = "numbering"
	numberingClients = 4 // half of them use MySQL
	numberingPeriod  = 1100 * time.Millisecond
)

// numbering is the load of statements that read and then write. All clients number their rows with
// MAX(seq) + 1, and no key prevents a duplicate.
type numbering struct {
	run *run

	mu           sync.Mutex
	acknowledged []string // tags
}

func (s *numbering) setUp(ctx context.Context) error {
	_, err := s.run.Client("numbering", "").Ask(ctx, "CREATE USER TABLE IF NOT EXISTS "+
		"consistency.numbers (tag VARCHAR(40) PRIMARY KEY, seq INT NOT NULL, KEY (seq))")
	return err
}

func (s *numbering) work(ctx context.Context) {
	var wg sync.WaitGroup
	for i := range numberingClients {
		c := s.run.Client(fmt.Sprintf("number-%d", i), numberingUser)
		wg.Go(func() {
			attempts := 0
			for range s.run.operations(ctx, numberingPeriod) {
				// MySQL has no request ids, so each attempt has its own tag.
				err := harness.Eventually(ctx, func() error {
					attempts++
					return s.insert(ctx, c, fmt.Sprint(c.Name, "-", attempts), i%2 == 1)
				})
				if ctx.Err() == nil {
					s.run.unexpected("numbering", err)
				}
			}
		})
	}
	wg.Wait()
}

// insert returns an error if it should be called again.
func (s *numbering) insert(ctx context.Context, c *harness.Client, tag string, mysql bool) error {
	sql := "INSERT INTO consistency.numbers SELECT '" + tag + "', COALESCE(MAX(seq), 0) + 1 " +
		"FROM consistency.numbers"
	var err error
	switch {
	case !mysql:
		if _, err = c.Ask(ctx, sql); err != nil {
			s.run.unexpected("numbering", err)
			return nil
		}
	case s.run.MySQLExact && c.Rand.IntN(2) == 0:
		err = s.overMySQL(ctx, c, "BEGIN", sql, "COMMIT")
	default:
		err = s.overMySQL(ctx, c, sql)
	}
	if err == nil {
		s.run.count("numbers")
		s.mu.Lock()
		defer s.mu.Unlock()
		s.acknowledged = append(s.acknowledged, tag)
	}
	return err
}

// overMySQL runs statements for the client's user on a new connection to any node.
func (s *numbering) overMySQL(ctx context.Context, c *harness.Client, statements ...string) error {
	n := c.AnyNode()
	token := strings.TrimPrefix(s.run.Root(n).Authorization, "Bearer ")
	db, err := n.OpenMySQL("root", token, "", c.Timeout)
	if err != nil {
		return err
	}
	defer db.Close()
	conn, err := db.Conn(ctx)
	if err != nil {
		return err
	}
	_, err = conn.ExecContext(ctx, "SET SESSION kalam_user = '"+c.User+"'")
	for i := 0; i < len(statements) && err == nil; i++ {
		_, err = conn.ExecContext(ctx, statements[i])
	}
	s.run.Logf("%s mysql node %d: %q -> %v", c.Name, n.ID, statements, err)
	_ = conn.Close() // a fault may have broken it
	return err
}

// check requires the numbers 1 to n, each once, and a row for every acknowledged statement.
func (s *numbering) check(ctx context.Context) error {
	rows, err := s.run.Client("numbered", numberingUser).Rows(ctx,
		"SELECT seq, tag FROM consistency.numbers ORDER BY seq")
	if err != nil {
		return err
	}
	stored := map[string]bool{}
	for i, row := range rows {
		if stored[row[1]] = true; row[0] != strconv.Itoa(i+1) {
			s.run.violation("numbering", "row %d has the wrong number: %q", i+1, rows[max(i-1, 0):i+1])
			return nil
		}
	}
	for _, tag := range s.acknowledged {
		if !stored[tag] {
			s.run.violation("numbering", "the acknowledged row %s is missing", tag)
		}
	}
	return nil
}
