package flows

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/action"
	"github.com/kalamdb/kalamdb-go/core/commit"
	"github.com/kalamdb/kalamdb-go/core/feed"
	"github.com/kalamdb/kalamdb-go/flows/internal/recent"
	"github.com/kalamdb/kalamdb-go/internal/records/flowrun"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/row"
)

// events turns one page of changes into the runs of a flow.
type events struct {
	stream     *stream
	flow       *Flow
	view       *store.View
	restored   *restoredChange // replaces view in a restore
	conditions map[*Version]*ddl.Table
	source     *ddl.Table // of the conditions; a page may have changes from before and after a rewrite
}

// startRuns queues a run for each change that the flow listens to, unless the change has had one.
// It returns the owners who had no room: their changes from there on stay unread.
func (t *stream) startRuns(f *Flow, changes []feed.Change) (
	refused map[flowrun.OwnerKey]bool, err error,
) {
	p := &events{stream: t, flow: f, conditions: make(map[*Version]*ddl.Table)}
	p.view = t.DB.View() // runs leave memory on this goroutine only, so it has all the others
	defer p.view.Release()
	refused = make(map[flowrun.OwnerKey]bool)
	for i := range changes {
		c := &changes[i]
		if refused[flowrun.KeyOf(c.Owner)] {
			continue
		}
		r, err := p.runOf(c)
		if r != nil {
			r, err = p.unlessStarted(r)
		}
		switch {
		case err != nil:
			return nil, err
		case r == nil:
		case t.admits(c.Owner, c.Seq, r.Size()):
			t.add(r)
		default:
			refused[flowrun.KeyOf(c.Owner)] = true
		}
	}
	return refused, nil
}

// unlessStarted returns r, or nil if a run with its id is stored.
func (p *events) unlessStarted(r *run) (*run, error) {
	t := p.stream
	seq, err := catalog.KeptOpenRuns.On(t.id).Seq(t.DB, p.view, r.ID)
	if err == nil && seq == 0 {
		seq, err = catalog.KeptRuns.On(t.id).Seq(t.DB, p.view, r.FinalName())
	}
	if err != nil || seq > 0 {
		return nil, err
	}
	if started, err := t.startedInAncestor(r); started || err != nil {
		return nil, err
	}
	return r, nil
}

// runOf returns the run that a change starts, nil for none. Where the condition has no answer, or
// flows go in a circle, the run has failed already.
func (p *events) runOf(c *feed.Change) (*run, error) {
	t, f := p.stream, p.flow
	v, err := t.versionFor(f, c)
	if p.restored != nil && errors.Is(err, errSuspended) { // the run is held instead
		v, err = f.at(c.Seq), nil
	}
	if v == nil {
		return nil, err
	}
	var e event
	var of *ddl.Table
	var rows []value.Value
	var ok bool
	if action.HasOwner(v.Action) {
		e, ok, err = p.ownerAction(v, c)
	} else if kept := catalog.KeptByID(c.Table.ID); kept != nil {
		e, ok = t.actionOf(kept, c)
		ok = ok && v.hears(e.Action)
	} else if ok = v.listensTo(c.Op); ok {
		of = c.Table
		e, rows, err = p.eventOf(c)
	}
	f.noteImport(v, of, &e)
	if err != nil || !ok || v.skipsOldRow(&e) || v.isAnswered(&e) {
		return nil, err
	}
	r := f.run(runID(f, t.origin(e.Seq), e.Seq), e)
	r.Version, r.of = v.Number, v
	if err := cmp.Or(p.noteAsker(r), p.notePayer(r)); err != nil {
		return nil, err
	}
	if v.When != "" {
		if p.source != of {
			p.source = of
			clear(p.conditions)
		}
		if p.conditions[v] == nil {
			p.conditions[v], err = f.conditionTable(v.withCurrentNames(of), of)
		}
		if err == nil {
			ok, err = t.holds(t.ctx, p.conditions[v], &e, rows)
		}
	}
	switch {
	case t.ctx.Err() != nil:
		return nil, t.ctx.Err()
	case err != nil:
		r.fail(t.Now(), errCondition(err))
	case !ok:
		return nil, nil
	case tooDeep(e.Depth):
		r.fail(t.Now(), errCircle)
	case p.mayBeImported(v, of, &e):
		r.fail(t.Now(), errMayBeImported)
	}
	if r.dropUnusedColumns(of); r.Size() > maxRunBytes {
		t.dropLargeValues(r)
	}
	return r, nil
}

func errCondition(err error) error {
	return fmt.Errorf("the WHEN condition failed to evaluate (RETRY FLOW RUN runs the steps "+
		"without checking it): %w", err)
}

// listensTo reports whether a change of a version's table is of a kind that triggers it.
func (v *Version) listensTo(op row.Op) bool {
	if v.Stream {
		return op != row.Delete
	}
	return slices.Contains(v.Ops, recent.Action(op))
}

// eventOf returns the event of a row's change, and the values of the new row and then the old one.
func (p *events) eventOf(c *feed.Change) (e event, rows []value.Value, err error) {
	t := p.stream
	e = event{Shard: t.origin(c.Seq), Seq: c.Seq, Owner: c.Owner, Action: recent.Action(c.Op),
		Time: c.Seq.Time().UTC()}
	setOrigin(&e, c.Origin)
	e.Depth, err = p.depthAt(c.Seq)
	n := len(c.Table.Columns)
	rows = make([]value.Value, 2*n)
	read := func(rec *row.Record, vals []value.Value) (record, error) {
		if rec == nil {
			return nil, nil
		}
		reader, err := t.Catalog.Snapshot().Reader(c.Table, rec.Schema)
		if err == nil {
			err = reader.Read(*rec, vals)
		}
		return recordOf(c.Table, vals), err
	}
	var ofNew, ofOld error
	e.New, ofNew = read(c.New, rows[:n])
	e.Old, ofOld = read(c.Old, rows[n:])
	return e, rows, cmp.Or(err, ofNew, ofOld)
}

// depthAt returns how many flows have led to a change, or the negative mark of an import.
func (p *events) depthAt(seq clock.Seq) (int, error) {
	if p.restored != nil {
		return p.restored.depth, nil
	}
	part, err := p.stream.Feed.Machine.Partition(p.stream.id)
	if err != nil {
		return 0, err
	}
	return commit.DepthAt(p.view, part, seq)
}

// holds evaluates a condition, as conditionTable returns it, for an event and its rows.
func (s *Service) holds(ctx context.Context, condition *ddl.Table, e *event, rows []value.Value) (
	bool, error,
) {
	vals := make([]value.Value, len(eventColumns), len(condition.Columns))
	if err := putEventValues(e, vals); err != nil {
		return false, err
	}
	broken, err := s.Checks.Violates(ctx, condition, append(vals, rows...))
	return broken == nil, err
}

// putEventValues sets the first values to those of eventColumns.
func putEventValues(e *event, vals []value.Value) (err error) {
	about := eventRecord(e)
	for i, col := range eventColumns {
		if vals[i], err = about[col.name].Value(); err != nil {
			return err
		}
	}
	return nil
}

// recordOf returns the values of a row by the names of their columns.
func recordOf(t *ddl.Table, vals []value.Value) record {
	r := make(record, len(vals))
	for i := range t.Columns {
		if t.Columns[i].ForIndex {
			continue
		}
		c := flowrun.CellOf(vals[i])
		c.IsID = t.Author != 0 && t.Columns[i].ID == t.Author && c.Text != nil
		r[t.Columns[i].Name] = c
	}
	return r
}
