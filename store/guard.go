package store

import (
	"bytes"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/keyspace"
	"github.com/kalamdb/kalamdb-go/internal/detail"
	"github.com/kalamdb/kalamdb-go/store/row"
)

// A reader may have chosen a shard by an older or a newer layout than its view shows, and a shard
// keeps the keys of the owners that it has given away for a while. So views guard the tables of
// user shards: a read of an owner that the shard does not have fails, and so does a scan of all
// owners unless the shard has exactly those that the view's layout gives it. See ADR 0073.

// ErrMoved is the error of a read or write that went to the wrong shard because of a split.
var ErrMoved = detail.WithReason(fault.New(fault.TransactionConflict,
	"the rows moved to another shard, which CLUSTER SPLIT has added; run it again"), detail.Moved)

// IsMoved reports whether err is ErrMoved, which may have come from another node.
func IsMoved(err error) bool { return detail.ReasonOf(err) == detail.Moved }

// Unguarded returns a handle that reads whatever p stores, even the keys of other shards' owners.
// It is for the engine; programs don't need it.
func (p Partition) Unguarded() Partition {
	p.unguarded = true
	return p
}

// Owners is the set of owners that a user shard has in a view.
type Owners struct {
	shard   ident.ShardID
	layout  keyspace.Layout // with a Count of 0 for none
	agrees  bool            // with the layout of the view
	pruning bool
}

// Owners returns the owners of a shard. For the system and shared shards, these are all.
func (v *View) Owners(s ident.ShardID) (Owners, error) {
	l := v.Layout()
	if s == ident.SystemShard || s == l.Shared() {
		return Owners{layout: l.WithCount(l.Initial), agrees: true}, nil
	}
	state, err := v.SplitState(s)
	o := Owners{shard: s, layout: l.WithCount(state.Count), pruning: state.Phase == SplitPruning}
	o.agrees = state.Count > 0 && l.SameOwners(o.layout, s)
	return o, err
}

// Has reports whether the shard has an owner. Every shard has its rows without an owner, "".
func (o Owners) Has(u ident.UserID) bool {
	return u == "" || o.layout.Count == o.layout.Initial ||
		o.layout.Count > 0 && o.layout.Of(u) == o.shard
}

// Check returns ErrMoved unless these are the owners that the view's layout gives the shard.
func (o Owners) Check() error {
	if !o.agrees {
		return ErrMoved
	}
	return nil
}

// guard returns r, the reader of p, with the checks that p needs.
func (v *View) guard(p Partition, r Reader) Reader {
	if p.unguarded || v.joined == nil && len(v.splits.states) == 0 &&
		v.splits.reserved == v.splits.layout.Initial {
		return r
	}
	shard, ok := p.Name.UserShard()
	if !ok || isShardPartition(p) {
		return r
	}
	owners, err := v.Owners(shard)
	if err == nil && owners.agrees && owners.layout.Count == owners.layout.Initial {
		return r
	}
	return &guardedReader{r, owners, err}
}

// guardedReader checks the owners of physical keys.
type guardedReader struct {
	Reader
	owners Owners
	err    error
}

func (g *guardedReader) check(u ident.UserID) error {
	if g.err == nil && !g.owners.Has(u) {
		return ErrMoved
	}
	return g.err
}

// within returns a reader for a cursor over the keys with a prefix. A cursor repositions a Seeker
// without the reader, so it gets one only if the prefix names an owner of the shard.
func (g *guardedReader) within(prefix []byte) Reader {
	if owner, n := row.OwnerOf(prefix); n > 0 && g.check(owner) == nil {
		return g.Reader
	}
	return noSeekers{g}
}

type noSeekers struct{ Reader }

func (r noSeekers) Scan(lo, hi []byte, reverse bool) Iterator {
	return struct{ Iterator }{r.Reader.Scan(lo, hi, reverse)}
}

func (g *guardedReader) Get(key []byte) ([]byte, bool, error) {
	owner, _ := row.OwnerOf(key[prefixLen:])
	if err := g.check(owner); err != nil {
		return nil, false, err
	}
	return g.Reader.Get(key)
}

func (g *guardedReader) Scan(lo, hi []byte, reverse bool) Iterator {
	owner, n := row.OwnerOf(lo[prefixLen:])
	if n > 0 && bytes.Compare(hi, row.PrefixEnd(lo[:prefixLen+n])) <= 0 {
		if err := g.check(owner); err != nil {
			return ErrorIterator(err)
		}
		return g.Reader.Scan(lo, hi, reverse)
	}
	switch {
	case g.err != nil:
		return ErrorIterator(g.err)
	case !g.owners.agrees:
		return ErrorIterator(ErrMoved)
	case g.owners.pruning:
		return &ownedIterator{g.Reader.Scan(lo, hi, reverse), g.owners}
	}
	return g.Reader.Scan(lo, hi, reverse)
}

// ownedIterator skips the keys of other shards' owners.
type ownedIterator struct {
	Iterator
	owners Owners
}

func (it *ownedIterator) Next() bool {
	for it.Iterator.Next() {
		if owner, _ := row.OwnerOf(it.Key()[prefixLen:]); it.owners.Has(owner) {
			return true
		}
	}
	return false
}
