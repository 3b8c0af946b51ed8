package client

import (
	"encoding/json"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/system"
	"github.com/kalamdb/kalamdb-go/commons/wire"
)

// place is how far a live query over all groups of a user was told. Its cursor is a text, since
// the seq of a change orders the changes of one group only.
type place struct {
	cursor string               // "" before the first whole snapshot
	told   map[string]clock.Seq // the last commit of each group
}

// ofGroupsLocked reports whether the query is over all groups.
func (s *Subscription) ofGroupsLocked() bool {
	return slices.Contains(s.layout.schema.key, system.ColOwner)
}

// resumesLocked reports whether there is a cursor to go on behind.
func (s *Subscription) resumesLocked() bool { return s.cursor > 0 || s.place.cursor != "" }

// passedLocked reports whether a change was told before: over all groups it may come again behind
// a cursor.
func (s *Subscription) passedLocked(f *frame) bool {
	seq := clock.Seq(f.Seq)
	if !s.ofGroupsLocked() {
		return s.cursor > 0 && seq <= s.cursor
	}
	group, left := groupOf(f)
	if left {
		delete(s.place.told, group)
	}
	return !left && seq > 0 && seq <= s.place.told[group]
}

// reachedLocked moves the cursor behind a commit.
func (s *Subscription) reachedLocked(f *frame) {
	if !s.ofGroupsLocked() {
		s.cursor = clock.Seq(f.Seq)
		s.pending[len(s.pending)-1].cursor = s.cursor
		return
	}
	group, left := groupOf(f)
	if left {
		// From the old cursor, the server may not send the group's rows again. A new one follows.
		s.cursor, s.place.cursor = 0, ""
		return
	}
	if s.place.told == nil {
		s.place.told = make(map[string]clock.Seq)
	}
	s.place.told[group] = max(s.place.told[group], clock.Seq(f.Seq)) // 0 means that it has no seq
}

// groupOf returns the group whose row a change is about. left says that it is about all of them,
// since the user has left the group.
func groupOf(f *frame) (group string, left bool) {
	rows := f.Rows
	if len(rows) == 0 {
		rows = f.OldValues
	}
	if len(rows) == 0 {
		return "", false
	}
	// Another value than a text is of no group.
	_ = json.Unmarshal(rows[0][system.ColOwner], &group)
	return group, len(f.Rows) == 0 && f.Reason == string(wire.Leave) && len(rows[0]) == 1
}

// leftGroup returns the group that an event says its user has left: all of its rows go.
func leftGroup(e *Event) (group string, ok bool) {
	if e.Kind != Delete || e.Reason != string(wire.Leave) || len(e.Rows) > 0 || len(e.Old) != 1 {
		return "", false
	}
	old := e.Old[0]
	for i, c := range old.schema.columns {
		if old.values[i] != nil && c.Name != system.ColOwner {
			return "", false
		}
	}
	group, err := old.String(system.ColOwner)
	return group, err == nil
}

// leave takes the rows of a group out.
func (s *rowset) leave(group string) {
	s.rows = slices.DeleteFunc(s.rows, func(r keyedRow) bool {
		of, err := r.row.String(system.ColOwner)
		return err == nil && of == group
	})
}
