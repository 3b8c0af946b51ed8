package scan

import (
	"github.com/kalamdb/kalamdb-go/sql/internal/expr"
	"github.com/kalamdb/kalamdb-go/sql/internal/rel"
	"github.com/kalamdb/kalamdb-go/store/row"
	"github.com/kalamdb/kalamdb-go/store/table"
)

// keyWalker reads the stored keys of a scan's path without their rows, so it never needs a cold
// file. It reports errors to the frame, and must be closed.
type keyWalker struct {
	owner   *Source
	entries *table.Entries // of a secondary index
	rows    *table.Rows    // of the primary key

	key, pk []byte // valid until the walker moves
	deleted bool
}

func (w *keyWalker) seek(f *expr.Frame, spec *Spec, owner *Source, s Span) {
	if w.owner != owner {
		f.Fail(w.close())
		w.owner = owner
	}
	switch span := (table.Span{Lo: s.Lo, Hi: s.Hi, Reverse: spec.Reverse, Headers: true}); {
	case w.entries != nil:
		w.entries.Seek(span)
	case w.rows != nil:
		w.rows.Seek(span)
	case spec.Index != nil:
		w.entries = owner.Store.ScanIndex(f.Env.View, owner.Owner, spec.Index.ID, span)
	default:
		w.rows = owner.Store.Headers(f.Env.View, owner.Owner, span)
	}
}

func (w *keyWalker) next(f *expr.Frame) bool {
	switch {
	case w.entries != nil && w.entries.Next():
		w.key, w.pk = w.entries.Key(), w.entries.PK()
	case w.entries != nil:
		f.Fail(w.entries.Err())
		return false
	case w.rows.Next():
		w.key, w.pk, w.deleted = w.rows.PK(), w.rows.PK(), w.rows.Present().Deleted
	default:
		f.Fail(w.rows.Err())
		return false
	}
	f.KeysRead++
	return f.Tick()
}

func (w *keyWalker) close() (err error) {
	if w.entries != nil {
		err = w.entries.Close()
	} else if w.rows != nil {
		err = w.rows.Close()
	}
	*w = keyWalker{}
	return err
}

// prefixLen returns the length of the first columns of one of the path's keys.
func (s *Spec) prefixLen(f *expr.Frame, key []byte, columns int) int {
	rest := key
	for i, t := range s.ranges.types[:columns] {
		var err error
		_, rest, err = rel.KeyPart(s.Index, i).CutKey(rest, t)
		f.Fail(err)
	}
	return len(key) - len(rest)
}

// after returns the part of s that follows all keys with a prefix, in the direction of a scan.
func (s Span) after(prefix []byte, reverse bool) Span {
	if reverse {
		return Span{Lo: s.Lo, Hi: append([]byte{}, prefix...)}
	}
	if end := row.PrefixEnd(prefix); len(end) > 0 {
		return Span{Lo: end, Hi: s.Hi}
	}
	return Span{Hi: []byte{}}
}

// localOwners returns s, or for ns.groups.t the groups on this node.
func (s *Source) localOwners() []*Source {
	if s.Table.Def.Bare != nil {
		return s.Groups
	}
	return []*Source{s}
}
