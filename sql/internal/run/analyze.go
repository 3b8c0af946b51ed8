package run

import (
	"fmt"
	"time"

	"github.com/kalamdb/kalamdb-go/sql/internal/expr"
	"github.com/kalamdb/kalamdb-go/sql/internal/rel"
)

// stats is what an operator has cost, including its inputs.
type stats struct {
	loops, rows int64
	time        time.Duration
	held, peak  int64 // bytes
}

// measuredIterator records the cost of an operator, for EXPLAIN ANALYZE.
type measuredIterator struct {
	Iterator
	frame *expr.Frame
	stats *stats
}

func measured(n *rel.Node, inner factory) factory {
	return func(x *Execution) Iterator {
		if x.stats == nil {
			x.stats = make(map[*rel.Node]*stats)
		}
		if x.stats[n] == nil {
			x.stats[n] = &stats{}
		}
		return &measuredIterator{inner(x), &x.Frame, x.stats[n]}
	}
}

func (it *measuredIterator) measure(start time.Time, used int64) {
	s := it.stats
	s.time += time.Since(start)
	s.held += it.frame.Used() - used
	s.peak = max(s.peak, s.held)
}

func (it *measuredIterator) Open() {
	defer it.measure(time.Now(), it.frame.Used())
	it.stats.loops++
	it.Iterator.Open()
}

func (it *measuredIterator) Next() bool {
	defer it.measure(time.Now(), it.frame.Used())
	found := it.Iterator.Next()
	if found {
		it.stats.rows++
	}
	return found
}

// String formats the costs for the end of a step's text.
func (s *stats) String() string {
	if s == nil || s.loops == 0 {
		return " (never run)"
	}
	loops := ""
	if s.loops > 1 {
		loops = fmt.Sprintf(", loops=%d", s.loops)
	}
	return fmt.Sprintf(" (rows=%d%s, time=%.3f ms, memory=%d KiB)", s.rows, loops,
		float64(s.time.Microseconds())/1000, (s.peak+1023)/1024)
}
