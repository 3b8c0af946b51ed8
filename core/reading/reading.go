// Package reading gives each statement a view of the store and the matching catalogue. On a server
// alone that is the present state. A node of a cluster may be behind what other nodes have
// answered, so it waits for barriers of the shards that a statement reads.
//
// It adds the shards of other nodes to a view, and knows which statements should rather run on one
// of those. It reads no rows itself, and changes nothing.
package reading

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/apply"
	"github.com/kalamdb/kalamdb-go/core/internal/shards/remoteshard"
	"github.com/kalamdb/kalamdb-go/core/member"
	"github.com/kalamdb/kalamdb-go/core/replica"
	"github.com/kalamdb/kalamdb-go/core/system"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/store"
)

// Parts are what a Reader works with. All are required, but where it is said.
type Parts struct {
	*system.Tables
	Machine *apply.Machine // for the shards' own partitions only
	Catalog *catalog.Catalog
	Members *member.Book        // nil for a server alone
	Remote  *remoteshard.Shards // likewise
}

// Reader gives statements what they read. It is safe for concurrent use.
type Reader struct {
	Parts
	alone    bool
	needs    *needs        // of texts; in a cluster
	followed atomic.Uint64 // applied seq of the system tables that the catalogue has

	passed        atomic.Pointer[passedBarriers]
	firstBarriers atomic.Uint64 // counts the entries ever made in passed
}

// New returns a Reader.
func New(p Parts) *Reader {
	r := &Reader{Parts: p, alone: alone(p.Log)}
	if !r.alone {
		r.needs = newNeeds()
	}
	return r
}

// alone reports whether no other node proposes to a log.
func alone(log replica.Log) bool {
	for {
		l, ok := log.(interface{ Below() replica.Log })
		if !ok {
			break
		}
		log = l.Below()
	}
	_, ok := log.(*replica.Local)
	return ok
}

// Alone reports whether no other node changes anything.
func (r *Reader) Alone() bool { return r.alone }

// Present returns the present state, which the caller releases. Nothing is waited for.
func (r *Reader) Present() *State { return r.On(r.DB.View()) }

// On returns the state that a view shows, which the caller keeps. Nothing is waited for.
func (r *Reader) On(v *store.View) *State {
	return &State{View: v, Catalog: r.Catalog.Snapshot(), reader: r}
}

// CatchUp makes the catalogue and the accounts as new as what any node has answered.
func (r *Reader) CatchUp(ctx context.Context) error {
	if r.alone {
		return r.Catalog.Refresh()
	}
	if err := r.Log.Barrier(ctx, ident.SystemShard); err != nil {
		return err
	}
	return r.Follow()
}

// CatchUpTo is CatchUp for who takes what is at most age old, 0 for nothing old.
func (r *Reader) CatchUpTo(ctx context.Context, age time.Duration) error {
	if r.alone || age > 0 && r.Log.Fresh(ident.SystemShard, age) {
		return nil
	}
	return r.CatchUp(ctx)
}

// Follow reads the catalogue again when the system tables have changed since.
func (r *Reader) Follow() error {
	part, err := r.Machine.Partition(ident.SystemShard)
	if err != nil {
		return err
	}
	v := r.DB.View()
	seq, err := apply.AppliedSeq(v, part)
	v.Release()
	if err != nil || uint64(seq) == r.followed.Load() {
		return err
	}
	if err := r.Catalog.Refresh(); err != nil {
		return err
	}
	r.followed.Store(uint64(seq)) // or an earlier one: then it is read once more
	return nil
}

// barrier waits until the view of this node has all that was answered on some
// shards; not on those that are at most age old.
func (r *Reader) barrier(ctx context.Context, age time.Duration, shards ...ident.ShardID) error {
	if age > 0 {
		shards = slices.DeleteFunc(slices.Clone(shards), func(s ident.ShardID) bool {
			return r.Log.Fresh(s, age)
		})
	}
	if len(shards) == 0 {
		return nil
	}
	return r.Log.Barrier(ctx, shards...)
}

// doubted are the errors that an old catalogue, or an old account, may be the
// cause of.
var doubted = map[fault.Code]bool{
	fault.TableNotFound: true, fault.ColumnNotFound: true, fault.NamespaceNotFound: true,
	fault.UserNotFound: true, fault.NotFound: true, fault.PermissionDenied: true,
	fault.InvalidCredentials: true, fault.UserRequired: true,
}

// Doubts reports whether err may be due to this node being behind.
func (r *Reader) Doubts(err error) bool {
	var e *fault.Error
	return !r.alone && errors.As(err, &e) && doubted[e.Code]
}
