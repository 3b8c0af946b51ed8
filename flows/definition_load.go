package flows

import (
	"context"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/apply"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/row"
	"github.com/kalamdb/kalamdb-go/store/table"
)

// A node finds the changed definitions in the history of catalog.KeptFlows, after the newest change
// that it has loaded. It compares all stored definitions only when it can't rely on that history:
//
//   - Retention has removed changes that the node has not read, here or on the node whose snapshot
//     was installed. The table records up to where it was trimmed.
//   - A snapshot after a forced recovery lacks changes that the node has read. The change at the
//     node's cursor is then missing.
//   - An erasure has removed all changes of the flows that it deleted, and recorded nothing. It
//     leaves the changes of existing flows, so the node then has more flows than are stored.
//   - The previous load ran while a snapshot was being installed, and saw a part of it. The shard's
//     applied seq is 0 until all of its tables are installed.
//
// Notifications with the names of changed flows would need the same fallback, and would be a second
// path beside the one for changes on this node.

// noCursor is below any seq up to which a history is trimmed, so the next load reads all flows.
const noCursor clock.Seq = -1

// load reads the definitions that have changed, on this node or another.
func (s *Service) load() error {
	s.loading.Lock()
	defer s.loading.Unlock()
	v := s.DB.View()
	defer v.Release()
	old := s.defs.Load()
	next, cursor, err := s.readHistory(v, old)
	if next == nil && err == nil {
		if next, err = s.readAll(v, old); err == nil {
			cursor, err = newestChange(v)
		}
	}
	if err != nil {
		return err
	}
	shard, err := s.Feed.Machine.Partition(ident.SystemShard)
	if err != nil {
		return err
	}
	if applied, err := apply.AppliedSeq(v, shard); err != nil {
		return err
	} else if applied == 0 {
		cursor = noCursor
	}
	if s.loadCursor = cursor; next != old {
		s.install(old, next)
	}
	return nil
}

// flowTable returns the rows and the history of catalog.KeptFlows.
func flowTable(v *store.View) (t table.Table, ok bool) {
	t.Part, ok = v.Partition(catalog.KeptFlows.Table().Partition(ident.SystemShard))
	return t, ok
}

// readHistory returns old with the changes after s.loadCursor, and the next cursor. It returns nil
// if the history is incomplete. REQUIRES: s.loading is held.
func (s *Service) readHistory(v *store.View, old *definitions) (*definitions, clock.Seq, error) {
	stored, ok := flowTable(v)
	if !ok {
		return nil, 0, nil // readAll reports it
	}
	cursor := s.loadCursor
	trimmed, err := stored.Trimmed(v)
	if err != nil || trimmed > cursor {
		return nil, 0, err
	}
	history := stored.Changes(s.life, v, "", max(cursor-1, trimmed))
	defer history.Close()
	if cursor > trimmed && (!history.Next() || history.Entry().Seq != cursor) {
		return nil, 0, history.Err()
	}
	changed := make(map[string]*Flow)
	for history.Next() {
		name, _, err := value.CutKey(history.Entry().PK, value.Text)
		if err != nil {
			return nil, 0, err
		}
		if _, done := changed[name.Str()]; !done {
			if changed[name.Str()], err = s.readIn(v, name.Str()); err != nil {
				return nil, 0, err
			}
		}
		cursor = history.Entry().Seq
	}
	if err := history.Err(); err != nil {
		return nil, 0, err
	}
	next := old.with(changed)
	if count, err := stored.Count(v); err != nil || count != int64(next.byID.Len()) {
		return nil, 0, err
	}
	return next, cursor, nil
}

// newestChange returns the cursor of a reader that has read all stored definitions.
func newestChange(v *store.View) (clock.Seq, error) {
	stored, _ := flowTable(v)
	trimmed, err := stored.Trimmed(v)
	if err != nil {
		return 0, err
	}
	changes := v.Scan(stored.Part,
		store.Range{Lo: row.ChangeKey("", 0), Hi: row.ChangeEnd(""), Reverse: true})
	defer changes.Close()
	if !changes.Next() {
		return trimmed, changes.Err()
	}
	_, seq, err := row.SplitChangeKey(changes.Key())
	return max(seq, trimmed), err
}

// readAll returns old with the differences from all stored definitions.
// REQUIRES: s.loading is held.
func (s *Service) readAll(v *store.View, old *definitions) (*definitions, error) {
	changed := make(map[string]*Flow, old.byID.Len())
	for _, f := range old.all() {
		changed[f.FullName()] = nil // dropped, unless it is found
	}
	err := catalog.KeptFlows.EachNamed(s.DB, v, func(_ ident.UserID, name string, seq clock.Seq,
		decode func(any) error,
	) error {
		if f := old.named(name); f != nil && f.stored == seq {
			delete(changed, name)
			return nil
		}
		changed[name] = &Flow{stored: seq}
		return decode(changed[name])
	})
	if err != nil {
		return nil, err
	}
	return old.with(changed), nil
}

// install publishes the definitions that follow old. REQUIRES: s.loading is held.
func (s *Service) install(old, next *definitions) {
	next.current, next.outdate = context.WithCancel(s.life)
	old.change.next = next.change
	s.defs.Store(next)
	old.outdate()
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, id := range next.change.flowIDs {
		if next.flow(id) == nil {
			delete(s.running, id)
			delete(s.limiters, id)
		}
	}
}
