package flows

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/feed"
	"github.com/kalamdb/kalamdb-go/core/session"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/dialect/ast"
	"github.com/kalamdb/kalamdb-go/store/row"
)

// An edit of a question starts a run that will take the row, but the row shows the old request
// until then. The flow may be paused and not have read the edit yet, so APPROVE reads the changes
// itself. It is refused only if the new run is bound to reach the row: a wrong refusal would leave
// the user with a call that can't be approved.

// maxEditPages bounds the changes that one APPROVE reads.
const maxEditPages = 4

// checkNotEdited returns errRowGone if an update since the request has started a run that will
// replace the turn.
func (g *generation) checkNotEdited(ctx context.Context, id session.Identity, tool string) error {
	r, f := g.run, g.stream.flow(g.run.Flow)
	if f == nil || f.Table.Name == "" || !f.listensTo(row.Update) {
		return nil
	}
	t := cmp.Or(g.stream.streamIn(g.stream.id, r.Flow), g.stream) // which knows of splits
	earliest, err := t.earliest(t.id)
	if err != nil {
		return err
	}
	from := max(earliest, r.Event.Seq, clock.SeqAt(r.Approval.Expires.Add(-g.Approvals[tool])))
	for range maxEditPages {
		page, err := t.Feed.ReadOf(ctx, t.id, from, pageRuns, func(of *ddl.Table, u ident.UserID) bool {
			return u == r.Event.Owner && f.Version.follows(of, u)
		})
		if err != nil {
			return err
		}
		runs, err := t.runsOfEdits(f, page.Changes)
		if err != nil {
			return err
		}
		for _, later := range runs {
			if replaces, err := g.isReplacedBy(ctx, id, later); replaces || err != nil {
				return cmp.Or(err, errRowGone)
			}
		}
		if page.Next <= from {
			break
		}
		from = page.Next
	}
	return nil
}

// runsOfEdits returns the unfinished runs that clients' updates have started, or will start.
func (t *stream) runsOfEdits(f *Flow, changes []feed.Change) (runs []*run, err error) {
	p := &events{stream: t, flow: f, view: t.DB.View(), conditions: make(map[*Version]*ddl.Table)}
	defer p.view.Release()
	for _, c := range changes {
		if c.Op != row.Update {
			continue
		}
		r, err := p.runOf(&c)
		if err != nil {
			return nil, err
		}
		if r == nil || r.State.Ended() || r.Event.Depth != 0 {
			continue
		}
		stored, err := t.readRun(t.id, r.ID)
		switch {
		case err != nil:
			return nil, err
		case stored != nil && !stored.State.Ended():
			r.Step = stored.Step
			runs = append(runs, r)
		case stored == nil && t.Now().Sub(r.Event.Time) < t.retention(): // or it may have expired
			runs = append(runs, r)
		}
	}
	return runs, nil
}

// isReplacedBy reports whether a run has an unconditional step ahead that writes this turn's parts.
func (g *generation) isReplacedBy(ctx context.Context, id session.Identity, later *run,
) (bool, error) {
	if slices.ContainsFunc(later.of.Steps, func(s ast.FlowStep) bool { return s.Loop != nil }) {
		return false, nil
	}
	for ; later.Step < len(later.of.Steps); later.Step++ {
		step := later.step()
		if step.Generate == nil || step.When != "" || step.Generate.Into.Table != g.Into.Table ||
			!strings.EqualFold(step.Generate.Parts, g.Parts) {
			continue
		}
		w, err := g.stream.newTextWriter(later, id, &step.Generate.Into)
		if err != nil { // the condition needs the result of an earlier step
			continue
		}
		if err = w.addKey(g.RowKey); err == nil {
			err = w.checkRow(ctx)
		}
		if !errors.Is(err, errRowGone) {
			return err == nil, err
		}
	}
	return false, nil
}
