// Package readscope decides which unfinished cross-shard transactions a read has to wait for: those
// that touch the owners whose rows it reads. core/apply/consistent_view.go has the proof. The
// package reads no store and starts no goroutines.
package readscope

import (
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/command"
)

// Rows names an owner's rows on a shard, or with the owner "" all rows of the shard. A user and a
// group with the same id count as one owner, because a name may mean either.
type Rows struct {
	Shard ident.ShardID
	Owner ident.UserID
}

func (r Rows) overlaps(other Rows) bool {
	return r.Shard == other.Shard &&
		(r.Owner == "" || other.Owner == "" || r.Owner.Shown() == other.Owner.Shown())
}

// Scope is the part of the database that a read waits for. Only Blocks is safe for concurrent use.
type Scope struct {
	// Initial are the rows that are likely to be read. An array saves an allocation.
	Initial [2]Rows
	// RequestID is the client's id of the request, or "". An earlier copy of it is waited for.
	RequestID string
	// All includes everything.
	All bool

	added   []Rows
	skipped []Rows // of the intents in the current view that were not waited for
}

// Add includes rows in the scope, from the next view on.
func (s *Scope) Add(r Rows) { s.added = append(s.added, r) }

// BeginView forgets the intents of the previous view.
func (s *Scope) BeginView() { s.skipped = nil }

// Skip reports whether an intent is outside the scope, and if so blocks its rows.
func (s *Scope) Skip(intent *command.Command) bool {
	if s.All || intent.Request != nil && s.RequestID != "" &&
		strings.HasSuffix(intent.Request.ID, "\x00"+s.RequestID) {
		return false
	}
	for i := range intent.Writes {
		r := Rows{intent.Shard, intent.Writes[i].User}
		if i > 0 && r.Owner == intent.Writes[i-1].User {
			continue
		}
		if slices.ContainsFunc(s.Initial[:], r.overlaps) || slices.ContainsFunc(s.added, r.overlaps) {
			return false
		}
		s.skipped = append(s.skipped, r)
	}
	return true
}

// Blocks reports whether rows must not be read from the current view.
func (s *Scope) Blocks(r Rows) bool { return slices.ContainsFunc(s.skipped, r.overlaps) }
