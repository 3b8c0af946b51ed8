package live

import (
	"context"
	"encoding/binary"
	"errors"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/internal/fair"
	"github.com/kalamdb/kalamdb-go/internal/memory"
	"github.com/kalamdb/kalamdb-go/sql/predicate"
	"github.com/kalamdb/kalamdb-go/sql/result"
)

// rerun maintains a result by running the whole query again. Unchanged rows reuse their entries.
type rerun struct {
	entries map[string]*entry
}

// entryOverhead is the size in bytes of a row of a materialized result, apart from its values.
const entryOverhead = 160

// rerunStretch times Options.RerunTimeout limits the wall-clock time of one run of a query,
// including its waits for a processor.
const rerunStretch = 5

func (m *rerun) maintain(
	ctx context.Context, rr *resultRead, _ clock.Seq, _ int,
) ([]*entry, bool, error) {
	run := m.begin(rr)
	limited, cancel := rr.hub.withRerunTimeout(ctx)
	defer cancel()
	columns, err := rr.rerun.Run(limited, rr.view, run.add)
	switch {
	case err != nil:
		return nil, false, rr.hub.rerunError(ctx, limited, err)
	case !sameColumns(columns, rr.query):
		return nil, false, errSchemaChanged
	}
	m.entries = run.now
	return run.entries, false, nil
}

func (m *rerun) begin(rr *resultRead) *rerunCollector {
	return &rerunCollector{query: rr.query, hub: rr.hub, memory: rr.memory, before: m.entries,
		now: make(map[string]*entry)}
}

func (h *Hub) withRerunTimeout(ctx context.Context) (context.Context, context.CancelFunc) {
	return fair.WithRunTimeout(ctx, h.opts.RerunTimeout, rerunStretch*h.opts.RerunTimeout)
}

func timedOut(ctx, limited context.Context) bool {
	return ctx.Err() == nil && errors.Is(context.Cause(limited), context.DeadlineExceeded)
}

func (h *Hub) rerunError(ctx, limited context.Context, err error) error {
	if !timedOut(ctx, limited) {
		return err
	}
	return fault.New(fault.StatementTimeout,
		"re-evaluating the live query took longer than %s (live.rerun_timeout); simplify it",
		h.opts.RerunTimeout)
}

// resultSize measures rows for Options.ResultRows and Options.ResultBytes.
type resultSize struct{ rows, bytes int }

func (s *resultSize) add(row []value.Value) {
	s.rows++
	s.bytes += entryOverhead + rowSize(row)
}

func (s *resultSize) exceeds(opts *Options) bool {
	return s.rows > opts.ResultRows || s.bytes > opts.ResultBytes
}

func resultTooLarge(opts *Options) error {
	return fault.New(fault.ResultTooLarge,
		"the result of the re-evaluated live query exceeds the limit of %d rows or %d bytes "+
			"(live.result_rows, live.result_size); narrow the query with WHERE or LIMIT",
		opts.ResultRows, opts.ResultBytes)
}

// sameColumns reports whether a run returned the columns that were announced to
// the subscribers, in which duplicate names are made unique.
func sameColumns(run []result.Column, q *predicate.Query) bool {
	announced := q.Columns
	if q.Sharing.Call { // a procedure renames the columns that select its parameters
		return slices.EqualFunc(run, announced, func(a, b result.Column) bool { return a.Kind == b.Kind })
	}
	if equalColumns(run, announced) {
		return true
	}
	run = slices.Clone(run)
	predicate.RenameDuplicates(run)
	return equalColumns(run, announced)
}

func equalColumns(a, b []result.Column) bool {
	return slices.EqualFunc(a, b, func(a, b result.Column) bool {
		return a.Name == b.Name && a.Kind == b.Kind
	})
}

type rerunCollector struct {
	query       *predicate.Query
	hub         *Hub
	memory      *memory.Account
	before, now map[string]*entry
	entries     []*entry
	size        resultSize
	id          []byte
}

func (r *rerunCollector) add(row []value.Value) error {
	if r.size.add(row); r.size.exceeds(&r.hub.opts) {
		return resultTooLarge(&r.hub.opts)
	}
	r.identify(row)
	e := r.before[string(r.id)]
	if e == nil || !slices.Equal(e.row, row) {
		e = &entry{id: string(r.id), row: slices.Clone(row)}
		if err := e.adopt(r.query, r.memory); err != nil {
			return err
		}
	}
	r.now[e.id] = e
	r.entries = append(r.entries, e)
	return nil
}

// adopt finishes a new entry whose values still belong to the query engine: it
// charges account, copies the values and sets the key.
func (e *entry) adopt(q *predicate.Query, account *memory.Account) error {
	if err := account.Grow(e.size()); err != nil {
		return err
	}
	detachAll(e.row)
	e.key = keyValues(q.Columns, e.row)
	return nil
}

func keyValues(columns []result.Column, row []value.Value) (key []value.Value) {
	for i, c := range columns {
		if c.Key {
			key = append(key, row[i])
		}
	}
	return key
}

// identify sets r.id to a unique id for a row: its key, or all its values if the
// result has no key, followed by a counter if it is a duplicate.
func (r *rerunCollector) identify(row []value.Value) {
	r.id = appendRowIdentity(r.id[:0], r.query, row)
	n := len(r.id)
	for repeat := 1; r.now[string(r.id)] != nil; repeat++ {
		r.id = appendRepeat(r.id[:n], repeat)
	}
}

// appendRowIdentity appends the key columns of a row, or all columns if the result has no key.
func appendRowIdentity(dst []byte, q *predicate.Query, row []value.Value) []byte {
	keyed := slices.ContainsFunc(q.Columns, func(c result.Column) bool { return c.Key })
	for i, c := range q.Columns {
		if c.Key || !keyed && !q.Rerun.One {
			dst = appendIdentity(dst, row[i])
		}
	}
	return dst
}

// appendIdentity appends an encoding of v that differs for any two distinct values.
func appendIdentity(dst []byte, v value.Value) []byte {
	dst = append(dst, byte(v.Kind()))
	dst = binary.BigEndian.AppendUint64(dst, v.Uint())
	dst = binary.AppendUvarint(dst, uint64(len(v.Str())))
	return append(dst, v.Str()...)
}
