package engine_test

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/live"
	"github.com/kalamdb/kalamdb-go/sql/plan"
	"github.com/kalamdb/kalamdb-go/sql/predicate"
	"github.com/kalamdb/kalamdb-go/sql/result"
)

// matchCounter counts the rows that live queries test.
type matchCounter struct {
	plan.Engine
	rows atomic.Int64
}

func (c *matchCounter) CompileLive(ctx context.Context, text string, env *result.Env) (*predicate.Query, ident.UserID, error) {
	q, owner, err := c.Engine.CompileLive(ctx, text, env)
	if err != nil {
		return nil, "", err
	}
	counted := *q
	counted.Match = func(row []value.Value) (bool, error) {
		c.rows.Add(1)
		return q.Match(row)
	}
	return &counted, owner, nil
}

// skewedBench has 3,000 messages. The oldest 10 are in room 9, and the others in rooms 0 to 2.
// Only 5 are hidden, and author 0 has written all but 10.
func skewedBench(t *testing.T) (*bench, *matchCounter) {
	b, counter := liveBench(t, live.Options{}), &matchCounter{}
	b.Run(root, "CREATE TABLE chat.m (id INT PRIMARY KEY, hidden INT, room INT, author INT, sent INT, "+
		"INDEX (hidden), INDEX (room), INDEX (author, sent), INDEX (sent))")
	b.Run(alice, "INSERT INTO chat.m WITH RECURSIVE g (n) AS (SELECT 0 UNION ALL SELECT n + 1 FROM g WHERE n < 59) "+
		"SELECT i, i % 600 = 30, IF(i < 10, 9, i % 3), i % 300 = 7, i FROM (SELECT a.n * 60 + b.n i FROM g a, g b) d WHERE i < 3000")
	b.DB.WrapQueryEngine(func(e plan.Engine) plan.Engine {
		counter.Engine = e
		return counter
	})
	return b, counter
}

func TestLive_choosesPathsByTheRows(t *testing.T) {
	t.Parallel()
	b, counter := skewedBench(t)
	for _, tier := range []string{"hot", "cold"} {
		for _, c := range []struct {
			least, most int64
			sql         string
		}{
			{10, 10, "id @ WHERE hidden = 0 AND room = 9"},
			{5, 5, "id @ WHERE hidden = 1 AND room = 0"},
			{10, 10, "id @ WHERE id > 0 AND author = 1"},
			{10, 10, "COUNT(*) @ WHERE hidden = 0 AND room = 9"},
			{19, 19, "id @ WHERE hidden = 0 AND (room = 9 OR author = 1)"},
			{5, 5, "COUNT(*) @ WHERE hidden = 1 AND (room = 0 OR author = 0)"},
			{19, 19, "id @ WHERE room = 9 OR author = 1 ORDER BY id DESC LIMIT 10"},
			{10, 20, "id @ WHERE room = 0 OR author = 0 ORDER BY id DESC LIMIT 10"},
			{10, 10, "id @ WHERE room = 9 ORDER BY sent DESC LIMIT 10"},
			{10, 120, "id @ WHERE room = 1 ORDER BY sent DESC LIMIT 10"},
			{10, 600, "id @ WHERE sent < 200 ORDER BY id DESC LIMIT 10"},
			{10, 20, "id @ WHERE room IN (1, 2, 9) ORDER BY id DESC LIMIT 10"},
			{10, 20, "id @ WHERE author IN (0, 1) AND sent > 300 ORDER BY sent LIMIT 10"},
			{10, 10, "MAX(sent) @ WHERE room = 9"},
			{1, 3, "MAX(sent) @ WHERE room = 1"},
			{2995, 2995, "id @ FORCE INDEX (hidden) WHERE hidden = 0 AND room = 9"},
			{3000, 3000, "COUNT(*) @ USE INDEX () WHERE room = 9"},
			{997, 997, "id @ IGNORE INDEX FOR ORDER BY (sent) WHERE room = 1 ORDER BY sent LIMIT 10"},
			{10, 10, "id @ USE INDEX (typo) IGNORE INDEX FOR ORDER BY (room) WHERE room = 9"},
		} {
			v := b.view(alice, "SELECT "+strings.Replace(c.sql, "@", "FROM chat.m", 1), strings.Contains(c.sql, "LIMIT"))
			v.check()
			v.sub.Close(live.Unsubscribed)
			if n := counter.rows.Swap(0); n < c.least || n > c.most {
				t.Errorf("%s: %s read %d rows, want %d to %d", tier, c.sql, n, c.least, c.most)
			}
		}
		last := &viewer{bench: b, who: alice, sql: "SELECT id FROM chat.m WHERE hidden = 0 AND room IN (1, 9)"}
		last.open(live.SubscribeOptions{LastRows: new(20)}, nil)
		last.drain()
		last.sub.Close(live.Unsubscribed)
		if n := counter.rows.Swap(0); len(last.rows) != 20 || n > 40 {
			t.Errorf("%s: read %d rows for the last %d", tier, n, len(last.rows))
		}
		b.MoveRows("m", "alice", false)
	}
}

func TestLive_choosesAgainWhenTheRowsChange(t *testing.T) {
	t.Parallel()
	b, counter := skewedBench(t)
	const sql = "SELECT id FROM chat.m WHERE room = 9 ORDER BY sent DESC LIMIT %d"
	v := b.view(alice, fmt.Sprintf(sql, 5), true)
	v.check()
	for i, write := range []string{"SET room = 9", "SET room = 0 WHERE id >= 100"} {
		b.Run(alice, "UPDATE chat.m "+write)
		v.check()
		counter.rows.Store(0)
		if err := v.sub.LoadOlder(30); err != nil {
			t.Fatal(err)
		}
		v.sql = fmt.Sprintf(sql, 35+30*i)
		if v.check(); counter.rows.Load() > 100 {
			t.Errorf("after %s, load_older read %d rows", write, counter.rows.Load())
		}
	}
	if got := b.Rows(alice, "EXPLAIN LIVE "+v.sql); !strings.Contains(got, "room or sent") {
		t.Errorf("EXPLAIN LIVE returned %s", got)
	}
}
