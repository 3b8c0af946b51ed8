package flows

import (
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/action"
	"github.com/kalamdb/kalamdb-go/core/audit"
	"github.com/kalamdb/kalamdb-go/core/feed"
	"github.com/kalamdb/kalamdb-go/core/job"
	"github.com/kalamdb/kalamdb-go/internal/identity/principal"
	"github.com/kalamdb/kalamdb-go/internal/records/flowrun"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/store/row"
)

// Actions are what the server has done. They are read where it keeps that anyway; see package
// action.

// actionTables returns the stored system tables that have the actions of a name.
func actionTables(name string) []*catalog.Kept {
	switch name {
	case action.Any:
		return []*catalog.Kept{catalog.KeptJobs, catalog.KeptAudit, catalog.KeptActions,
			catalog.KeptOpenRuns, catalog.KeptRuns}
	case action.Flow:
		return []*catalog.Kept{catalog.KeptOpenRuns, catalog.KeptRuns}
	case action.UserCreated:
		return []*catalog.Kept{catalog.KeptUsers}
	case action.MemberJoined, action.MemberLeft:
		return []*catalog.Kept{catalog.KeptMembers}
	case action.Login:
		return []*catalog.Kept{catalog.KeptAudit}
	case action.Storage, action.Node:
		return []*catalog.Kept{catalog.KeptActions}
	}
	return []*catalog.Kept{catalog.KeptJobs}
}

func actionNames() []string { return action.Names() }

// hears reports whether an action is one that the flow listens to.
func (v *Version) hears(name string) bool { return action.Hears(v.Action, name) }

// actionOf returns the action that a change of a system table stands for. A flow does not hear of
// its own runs.
func (t *stream) actionOf(k *catalog.Kept, c *feed.Change) (e event, ok bool) {
	if c.New == nil {
		return e, false
	}
	var a action.Action
	switch k {
	case catalog.KeptJobs:
		var now, before job.Record
		if k.Decode(*c.New, &now) != nil ||
			c.Old != nil && k.Decode(*c.Old, &before) == nil && before.State.Ended() {
			return e, false
		}
		a, ok = action.OfJob(&now)
		e.Depth = now.Depth
	case catalog.KeptAudit:
		var entry audit.Entry
		if c.Op != row.Insert || k.Decode(*c.New, &entry) != nil {
			return e, false
		}
		a, ok = action.OfLogin(&entry)
		e.CausedBy = principal.Visitor
	case catalog.KeptActions:
		ok = c.Op == row.Insert && k.Decode(*c.New, &a) == nil
	case catalog.KeptOpenRuns, catalog.KeptRuns:
		var now, before run
		if k.Decode(*c.New, &now) != nil ||
			c.Old != nil && k.Decode(*c.Old, &before) == nil && before.State.Ended() {
			return e, false
		}
		a, ok = now.action()
		ok = ok && now.Flow != t.flowID && t.has(&now)
		e.Depth, e.CausedBy = now.Event.Depth+1, now.PayerID()
	}
	if !ok {
		return e, false
	}
	e.Seq, e.Time, e.Action = c.Seq, c.Seq.Time().UTC(), a.Name
	e.About = record{"object": flowrun.CellOf(value.NewID(a.Object)),
		"outcome": flowrun.CellOf(value.NewText(a.Outcome)),
		"detail":  flowrun.CellOf(value.NewText(a.Detail))}
	return e, true
}

// action returns the action that the end of a run is. Those that were begun by the end of another
// run, or by flows in a circle, are none: it would have no end. Of the run it has the id alone: the
// rest may be about somebody who is erased later.
func (r *run) action() (a action.Action, ok bool) {
	return action.Action{Name: action.Flow, Object: r.Name, Outcome: string(r.State), Detail: r.ID},
		r.State.Ended() && r.Event.Action != action.Flow && !tooDeep(r.Event.Depth) &&
			!r.endedBeforeRestore()
}
