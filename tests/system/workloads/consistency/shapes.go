package consistency

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/kalamdb/kalamdb-go/internal/retry"
	"github.com/kalamdb/kalamdb-go/tests/system/harness"
)

// How the schema is changed: one caller does, while a writer for each user inserts.
const (
	shapeUsers  = 2
	shapePeriod = 530 * time.Millisecond
	shapeRounds = 3 // of a column that comes and goes, before the table is dropped
)

// shapes is the load of changes of a table's definition. What was answered of one is so
// at each node from then on.
type shapes struct {
	run     *run
	c       *harness.Client
	writers []*shapeWriter
	version int // of the last column
}

// shapeWriter inserts rows with rising ids.
type shapeWriter struct {
	c *harness.Client

	mu   sync.Mutex
	life int   // of the table: odd from when it is to be dropped until it is there again
	last int64 // id that was acknowledged
	rows []int64
}

func newShapes(r *run) *shapes {
	s := &shapes{run: r, c: r.Client("shapes", "")}
	for u := range shapeUsers {
		s.writers = append(s.writers, &shapeWriter{c: r.Client(fmt.Sprintf("shape-%d", u), shapeUser(u))})
	}
	return s
}

func shapeUser(u int) string { return fmt.Sprintf("shape%d", u) }

const createShapes = "CREATE USER TABLE IF NOT EXISTS consistency.shapes (id BIGINT PRIMARY KEY, " +
	"body TEXT NOT NULL)"

func (s *shapes) setUp(ctx context.Context) error {
	_, err := s.c.Ask(ctx, createShapes)
	return err
}

func (s *shapes) work(ctx context.Context) {
	var wg sync.WaitGroup
	for _, w := range s.writers {
		wg.Go(func() { s.write(ctx, w) })
	}
	for ctx.Err() == nil && (s.version < shapeRounds || !s.run.Over(ctx)) {
		if s.column(ctx); s.version%shapeRounds == 0 && !s.run.Over(ctx) {
			s.renew(ctx)
		}
		_ = retry.Sleep(ctx, shapePeriod)
	}
	wg.Wait()
}

// column adds a column and an index of it, and takes both away.
func (s *shapes) column(ctx context.Context) {
	s.version++
	name := fmt.Sprintf("c%d", s.version)
	filled := fmt.Sprintf("SELECT COUNT(*) FROM consistency.shapes WHERE %s IS NULL OR %s <> %d",
		name, name, s.version)
	for _, step := range []struct{ sql, again string }{
		{fmt.Sprintf("ALTER TABLE consistency.shapes ADD COLUMN IF NOT EXISTS %s "+
			"BIGINT NOT NULL DEFAULT %d", name, s.version), ""},
		{filled, ""},
		// A repeat of one that took place finds it done.
		{fmt.Sprintf("ALTER TABLE consistency.shapes ADD INDEX by_%s (%s)", name, name),
			"ALREADY_EXISTS"},
		{filled, ""},
		{"ALTER TABLE consistency.shapes DROP INDEX IF EXISTS by_" + name, ""},
		{"ALTER TABLE consistency.shapes DROP COLUMN IF EXISTS " + name, ""},
		{filled, "COLUMN_NOT_FOUND"},
	} {
		s.step(ctx, step.sql, step.again)
	}
}

// step runs a statement, which succeeds or, when there is one, fails with a code.
func (s *shapes) step(ctx context.Context, sql, code string) {
	a, err := s.c.Ask(ctx, sql)
	// An index is being built for an attempt that nobody answered: it goes on.
	end := time.Now().Add(harness.Patience)
	for harness.HasCode(err, "IN_USE") && time.Now().Before(end) {
		_ = retry.Sleep(ctx, retryPause)
		a, err = s.c.Ask(ctx, sql)
	}
	s.run.count("schema changes")
	switch {
	case ctx.Err() != nil, code != "" && harness.HasCode(err, code):
	case err != nil:
		s.run.violation("shapes", "%s: %v", sql, err)
	case sql[0] == 'S':
		if rows := a.Results[0].Strings(); code != "" || rows[0][0] != "0" {
			s.run.violation("shapes", "%s: %v", sql, rows)
		}
	}
}

// renew drops the table and makes it again: no row from before is there.
func (s *shapes) renew(ctx context.Context) {
	before := make([]int64, len(s.writers))
	for i, w := range s.writers {
		w.mu.Lock()
		w.life++
		w.rows, before[i] = nil, w.last
		w.mu.Unlock()
	}
	const count = "SELECT COUNT(*) FROM consistency.shapes"
	s.step(ctx, "DROP TABLE IF EXISTS consistency.shapes", "")
	s.step(ctx, count, "TABLE_NOT_FOUND")
	if _, err := s.c.Ask(ctx, createShapes); err != nil && ctx.Err() == nil {
		s.run.violation("shapes", "%s: %v", createShapes, err)
	}
	for i, w := range s.writers {
		w.mu.Lock()
		w.life++
		w.mu.Unlock()
		s.step(ctx, fmt.Sprintf("SELECT COUNT(*) FROM consistency.%s.shapes WHERE id <= %d", w.c.User,
			before[i]), "")
	}
}

func (s *shapes) write(ctx context.Context, w *shapeWriter) {
	for n := range s.run.operations(ctx, shapePeriod) {
		id := int64(n + 1)
		w.mu.Lock()
		life := w.life
		w.mu.Unlock()
		_, err := w.c.Ask(ctx,
			fmt.Sprintf("INSERT INTO consistency.shapes (id, body) VALUES (%d, 'b')", id))
		w.mu.Lock()
		stays := life == w.life && life%2 == 0
		switch {
		case err == nil:
			w.last = id
			if stays {
				w.rows = append(w.rows, id)
			}
		case stays || !harness.HasCode(err, "TABLE_NOT_FOUND"):
			s.run.unexpected("shapes", err)
		}
		w.mu.Unlock()
		s.run.count("rows beside schema changes")
	}
}

// check looks for the rows that were acknowledged since the table was made.
func (s *shapes) check(ctx context.Context) error {
	for _, w := range s.writers {
		rows, err := w.c.Rows(ctx, "SELECT id FROM consistency.shapes")
		if err != nil {
			return err
		}
		there := map[string]bool{}
		for _, row := range rows {
			there[row[0]] = true
		}
		for _, id := range w.rows {
			if !there[fmt.Sprint(id)] {
				s.run.violation("shapes", "row %d of %s was acknowledged and is lost", id, w.c.User)
			}
		}
	}
	return nil
}
