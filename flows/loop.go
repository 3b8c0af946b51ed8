package flows

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/exec"
	"github.com/kalamdb/kalamdb-go/core/session"
	"github.com/kalamdb/kalamdb-go/internal/records/flowrun"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/dialect/ast"
	"github.com/kalamdb/kalamdb-go/sql/writeset"
)

// FOR EACH reads all its rows first, so that the steps in the loop can't change which rows it
// visits. A run may be stored after each step, so it holds only one page of them. The other pages
// are documents beside it that look like runs in the state flowrun.Page, which lets erasure and
// DROP FLOW treat them like the run itself.
const (
	loopPageRows = 32
	maxLoopRows  = 100_000
	maxLoopBytes = 32 << 20
)

// enclosingLoops returns the indexes of the FOR EACH steps around a step, outermost first.
func enclosingLoops(steps []ast.FlowStep, step int) (loops []int) {
	for i := range step {
		if l := steps[i].Loop; l != nil && step <= i+l.Steps {
			loops = append(loops, i)
		}
	}
	return loops
}

// loopRow returns the current row of the loop with a name, or nil if the run is not in it.
func (r *run) loopRow(name string) record {
	for _, l := range r.Loops {
		if r.of.Steps[l.Step].Loop.Name == name && l.At%loopPageRows < len(l.Rows) {
			return l.Rows[l.At%loopPageRows]
		}
	}
	return nil
}

// iteration tells apart the executions of a step in loops, as in "-7-2". It is "" outside of loops.
func (r *run) iteration() string {
	var b strings.Builder
	for _, l := range r.Loops {
		b.WriteString("-" + strconv.Itoa(l.At))
	}
	return b.String()
}

// advance moves a run from a finished step to the next one. REQUIRES: t.mu is held.
func (t *stream) advance(r *run) {
	entered := len(r.Loops) > 0 && r.Loops[len(r.Loops)-1].Step == r.Step
	if l := r.of.Steps[r.Step].Loop; l != nil && !entered {
		r.Step += l.Steps
	}
	for r.Step++; len(r.Loops) > 0; r.Loops = r.Loops[:len(r.Loops)-1] {
		l := &r.Loops[len(r.Loops)-1]
		if r.Step <= l.Step+r.of.Steps[l.Step].Loop.Steps {
			return
		}
		if l.At++; l.At%loopPageRows == 0 || l.At == l.Count {
			t.resize(r, -flowrun.SizeOfRows(l.Rows))
			l.Rows = nil
		}
		if l.At < l.Count {
			r.Step = l.Step + 1
			return
		}
	}
}

// beginLoop executes a FOR EACH step, and enters the loop unless there are no rows.
func (t *stream) beginLoop(ctx context.Context, r *run, id session.Identity, query string) (
	record, error,
) {
	t.mu.Lock() // an earlier attempt may have failed after it entered the loop
	r.Loops = slices.DeleteFunc(r.Loops, func(l flowrun.Loop) bool { return l.Step == r.Step })
	t.mu.Unlock()
	var rows []record
	held := 0 // bytes that are counted for the run
	defer func() {
		t.mu.Lock()
		defer t.mu.Unlock()
		t.resize(r, -held)
	}()
	err := t.eachRow(ctx, r, id, query, func(row record) error {
		if len(rows) == maxLoopRows || held+row.Size() > maxLoopBytes {
			return errStuck(fmt.Sprintf("FOR EACH found more than %d rows or %d MiB; select fewer "+
				"rows or only their keys", maxLoopRows, maxLoopBytes>>20))
		}
		t.mu.Lock()
		defer t.mu.Unlock()
		if err := t.grow(r, row.Size()); err != nil {
			return err
		}
		rows, held = append(rows, row), held+row.Size()
		return nil
	})
	if err == nil && len(rows) > loopPageRows {
		err = t.storePages(r, rows)
	}
	if err != nil {
		return nil, err
	}
	if first := slices.Clone(rows[:min(len(rows), loopPageRows)]); len(first) > 0 {
		t.mu.Lock()
		defer t.mu.Unlock()
		r.Loops = append(r.Loops, flowrun.Loop{Step: r.Step, Count: len(rows), Rows: first})
		held -= flowrun.SizeOfRows(first)
	}
	return record{"rows": flowrun.CellOf(value.NewBigInt(int64(len(rows)))),
		skippedColumn: flowrun.CellOf(value.NewBigInt(0))}, nil
}

// eachRow runs a query of a step, and calls do for each row.
func (t *stream) eachRow(ctx context.Context, r *run, id session.Identity, query string,
	do func(record) error,
) error {
	p, params, err := t.bindStatement(r, query)
	if err != nil {
		return err
	}
	return t.execute(ctx, r, id, r.stepKey(), p.SQL, params, func(res *exec.Result) error {
		names := columnNames(res, p)
		for {
			values, err := res.Rows.Next(ctx)
			if errors.Is(err, io.EOF) {
				return nil
			}
			if err != nil {
				return err
			}
			row := make(record, len(names))
			for i, name := range names {
				row[name] = flowrun.CellOf(res.Columns[i].AsParam(values[i]))
			}
			if err := do(row); err != nil {
				return err
			}
		}
	})
}

func (r *run) pageName(step, firstRow int) string {
	return fmt.Sprintf("%s%s%s/%d", r.ID, flowrun.PageInfix, r.pagesKey(step), firstRow/loopPageRows)
}

// newPage returns an empty page, which is moved, backed up and removed with the run.
func (r *run) newPage(name string) *run {
	return &run{Run: flowrun.Run{ID: name, Flow: r.Flow, Name: r.Name, Version: r.Version,
		State: flowrun.Page,
		Event: event{Seq: r.Event.Seq, Owner: r.Event.Owner, Adopted: r.Event.Adopted}}}
}

// storePages writes all pages of a loop but the first, over any that an earlier attempt has left.
func (t *stream) storePages(r *run, rows []record) error {
	if err := t.record(r); err != nil { // Trim removes the pages of a run that has no document
		return err
	}
	for at := loopPageRows; at < len(rows); {
		var writes []writeset.Write
		size := 0
		for ; at < len(rows) && size < largeWrite; at += loopPageRows {
			w, err := t.pageWrite(r, at, rows[at:min(at+loopPageRows, len(rows))])
			if err != nil {
				return err
			}
			writes, size = append(writes, w), size+len(w.Payload)
		}
		t.unpaid.Add(int64(size / bytesPerRequest))
		if _, err := t.write(writes...); err != nil {
			return err
		}
	}
	return nil
}

func (t *stream) pageWrite(r *run, at int, rows []record) (writeset.Write, error) {
	t.mu.Lock()
	page := r.newPage(r.pageName(r.Step, at))
	page.Loops = []flowrun.Loop{{Step: r.Step, At: at, Rows: rows}}
	page.erased, page.Erased = r.erased, r.Erased
	page = t.redacted(page)
	t.mu.Unlock()
	v := t.DB.View()
	defer v.Release()
	earlier, err := catalog.KeptOpenRuns.On(t.id).Seq(t.DB, v, page.ID)
	if err != nil {
		return writeset.Write{}, err
	}
	return catalog.KeptOpenRuns.Put(page.ID, page, earlier)
}

// loadPage moves the next page of rows into a run, if its innermost loop needs one.
func (t *stream) loadPage(r *run) error {
	if len(r.Loops) == 0 || r.Loops[len(r.Loops)-1].Rows != nil {
		return nil
	}
	l := &r.Loops[len(r.Loops)-1]
	name := r.pageName(l.Step, l.At)
	var page run
	seq, err := t.On(t.id).Get(catalog.KeptOpenRuns, name, &page)
	if err != nil {
		return err
	}
	if seq == 0 || len(page.Loops) == 0 {
		return errStuck("the remaining rows of FOR EACH are no longer stored; cancel the run")
	}
	t.mu.Lock()
	if err = t.grow(r, flowrun.SizeOfRows(page.Loops[0].Rows)); err == nil {
		l.Rows = page.Loops[0].Rows
		r.AddErased(page.Erased...)
	}
	t.mu.Unlock()
	if err != nil {
		return err
	}
	return t.record(r, catalog.KeptOpenRuns.Delete(name, seq))
}
