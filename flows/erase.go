package flows

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/internal/records/flowrun"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
)

// Redactor returns the function that ERASE USER applies to stored flows and runs. It
// deletes the user's flows and runs, and removes the user from all other runs with
// flowrun.Run.Redact. It is called by the engine.
func (s *Service) Redactor(
	ctx context.Context, shard ident.ShardID, user ident.UserID, alias string,
) (func(*catalog.Kept, *catalog.Document) (bool, error), error) {
	// Reloading stops the flows that the erasure has deleted. It also means that a flow which is
	// unknown afterwards was dropped, and is not a new one.
	if err := cmp.Or(s.Log.Barrier(ctx, ident.SystemShard), s.load()); err != nil {
		return nil, err
	}
	e := flowrun.ErasedUser{ID: user, Alias: alias}
	s.markInMemory(shard, e)
	return func(k *catalog.Kept, d *catalog.Document) (bool, error) {
		if k == catalog.KeptFlows {
			return redactFlow(d, e)
		}
		return s.redactRun(shard, d, e)
	}, nil
}

// redactFlow deletes a flow that the user created, and removes the user from earlier versions of
// other flows.
func redactFlow(d *catalog.Document, e flowrun.ErasedUser) (changed bool, err error) {
	var f Flow
	if err := json.Unmarshal(d.Text, &f); err != nil {
		return false, err
	}
	if f.By == e.ID {
		d.Text = nil
		return true, nil
	}
	for i := range f.Past {
		if v := &f.Past[i]; v.By == e.ID {
			v.By, changed = ident.UserID(e.Alias), true
		}
	}
	if changed {
		d.Text, err = json.Marshal(&f)
	}
	return changed, err
}

// redactRun deletes or rewrites the document of a run.
func (s *Service) redactRun(shard ident.ShardID, d *catalog.Document, e flowrun.ErasedUser) (
	bool, error,
) {
	var r run
	if err := json.Unmarshal(d.Text, &r); err != nil {
		return false, err
	}
	if s.belongsTo(&r, e) {
		d.Text = nil
		return true, nil
	}
	if r.Cursor != nil {
		return s.redactCursor(shard, d, &r, e.ID)
	}
	if !e.ID.NamedInJSON(d.Text) && !r.hasBase64() {
		return false, nil
	}
	before, err := json.Marshal(&r)
	if err != nil {
		return false, err
	}
	if r.State == flowrun.Completed && r.Parent != "" {
		parent, err := s.readRun(shard, r.Parent)
		if err != nil {
			return false, err
		}
		r.parentEnded = parent == nil || parent.State.Final()
	}
	r.erased = []flowrun.ErasedUser{e}
	d.Text, err = json.Marshal(s.redacted(&r))
	return !bytes.Equal(before, d.Text), err
}

// redacted returns a copy of a run without the users in r.erased and r.Erased. If
// the run is in memory, the lock of its stream must be held.
func (s *Service) redacted(r *run) *run {
	how := flowrun.Redaction{Users: r.erased, ParentEnded: r.parentEnded}
	if len(r.erased) > 0 {
		how.AuthorColumn = s.authorColumn(r)
	}
	c := *r
	c.Redact(how)
	return &c
}

// authorColumn returns the AUTHOR column of the group's row that started a run, or "".
func (s *Service) authorColumn(r *run) string {
	f := s.flow(r.Flow)
	if _, ofGroup := r.Event.Owner.Group(); !ofGroup || f == nil {
		return ""
	}
	source := cmp.Or(f.version(r.Version), &f.Version).Table
	t, err := s.Catalog.Snapshot().Table(source.Namespace, string(source.Name))
	if err != nil || t.AuthorColumn() < 0 { // without the table, the author is like any other text
		return ""
	}
	return t.Columns[t.AuthorColumn()].Name
}

// hasBase64 reports whether a run has values that a search of its document can't see.
func (r run) hasBase64() (found bool) {
	r.MapValues(func(c cell) cell {
		found = found || c.Kind >= flowrun.Base64Kind
		return c
	})
	return found
}

// belongsTo reports whether a run may hold the user's own data: a row of the user triggered it, or
// it ran as the user. Runs of dropped flows are included, since the flow may have been the user's.
func (s *Service) belongsTo(r *run, e flowrun.ErasedUser) bool {
	f := s.flow(r.Flow)
	if f == nil || r.Event.Owner == e.ID || r.Tool != nil && r.AskerID() == e.ID {
		return true
	}
	v := f.version(r.Version)
	return v != nil && (v.As == e.ID || v.By == e.ID || v.By == ident.UserID(e.Alias))
}

// markInMemory makes sure that the runs now in memory are stored and shown without the user's id.
// It can't change their values, which their workers read without a lock; see applyErasures.
func (s *Service) markInMemory(shard ident.ShardID, e flowrun.ErasedUser) {
	for id := range s.defs.Load().all() {
		t := s.streamIn(shard, id)
		if t == nil {
			continue
		}
		t.mu.Lock()
		for _, r := range t.runs {
			if !slices.Contains(r.erased, e) {
				r.erased = append(r.erased, e)
			}
		}
		t.mu.Unlock()
	}
}
