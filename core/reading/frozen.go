package reading

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/group"
	"github.com/kalamdb/kalamdb-go/core/internal/shards/readscope"
	"github.com/kalamdb/kalamdb-go/core/internal/shards/remoteshard"
	"github.com/kalamdb/kalamdb-go/core/member"
	"github.com/kalamdb/kalamdb-go/core/replica"
	"github.com/kalamdb/kalamdb-go/core/session"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/store"
)

// Frozen is the one state that a transaction reads.
type Frozen struct {
	View *store.View // which Release lets go of
	At   time.Time   // by the clock of seqs

	// In a cluster: the shards that the view is caughtUp a barrier of, and why others
	// are not among them.
	caughtUp []ident.ShardID
	failed   map[ident.ShardID]error

	ownOnly bool // it was not meant to have other shards than those of a user and their groups

	scope readscope.Scope // blocks the rows of the transactions that were not waited for

	// View consists of these, and keeps them open. late are the shards that Reader.widen has added.
	local *store.View
	far   snapshots
	late  []ident.ShardID

	catalog *catalog.Snapshot // from before the view, on a server alone
}

// Release ends the use of the state.
func (f *Frozen) Release() { f.View.Release() }

// viewFor returns a reference to the view, whose reads from other nodes end with ctx.
func (f *Frozen) viewFor(ctx context.Context) *store.View {
	if len(f.far) == 0 {
		return f.View.Retain()
	}
	return remoteshard.Join(ctx, f.local, f.far)
}

// remoteWait is how long BEGIN waits for a shard that has lost its majority, which the transaction
// may never use.
const remoteWait = 3 * time.Second

// Freeze returns the state that a transaction of a caller reads, which has all that was
// answered before.
func (r *Reader) Freeze(ctx context.Context, id session.Identity) (*Frozen, error) {
	return r.freeze(ctx, id, readscope.Scope{All: true})
}

// othersWait is how long BEGIN waits for the unfinished transactions of other owners.
const othersWait = replica.Patience / 3

// FreezeFor is Freeze for a state that is read through Read. If the caller acts for a user or in a
// group, it waits only briefly for the unfinished transactions of other owners. Statements that
// open those owners then fail with TRANSACTION_CONFLICT.
func (r *Reader) FreezeFor(ctx context.Context, id session.Identity, requestID string) (
	*Frozen, error,
) {
	return r.freeze(ctx, id, readscope.Scope{
		Initial:   [2]readscope.Rows{r.rowsOf(id.Owner()), r.rowsOf(id.User())},
		RequestID: requestID, All: id.Acting() == "" && id.Group == "",
	})
}

func (r *Reader) freeze(ctx context.Context, id session.Identity, scope readscope.Scope) (
	*Frozen, error,
) {
	if r.alone {
		at, before := r.Clock.Time(), r.Catalog.Snapshot()
		return &Frozen{View: r.DB.View(), At: at, catalog: before}, nil
	}
	v := r.DB.View()
	local, remote, err := r.readable(v, id)
	if v.Release(); err != nil {
		return nil, err
	}
	for {
		f, err := r.freezeShards(ctx, local, remote, scope)
		if err != nil {
			return nil, err
		}
		if f.ownOnly = readsOwnOnly(id); !f.ownOnly {
			return f, nil
		}
		// Only now is the list of the user's groups up to date.
		known := slices.Concat(local, remote)
		local, remote, err = r.readable(f.View, id)
		isNew := func(s ident.ShardID) bool { return !slices.Contains(known, s) }
		if err == nil && !slices.ContainsFunc(slices.Concat(local, remote), isNew) {
			return f, nil
		}
		if f.Release(); err != nil {
			return nil, err
		}
	}
}

func (r *Reader) freezeShards(
	ctx context.Context, local, remote []ident.ShardID, scope readscope.Scope,
) (_ *Frozen, err error) {
	f := &Frozen{scope: scope}
	if f.caughtUp, f.failed, err = r.catchUpAll(ctx, local); err != nil {
		return nil, err
	}
	r.openRemote(ctx, f, remote)
	defer func() { f.far.release() }()
	if f.local, err = r.settleFrozen(ctx, f); err != nil {
		return nil, err
	}
	defer f.local.Release()
	f.View, f.At = remoteshard.Join(context.WithoutCancel(ctx), f.local, f.far), r.Clock.Time()
	return f, nil
}

// settleFrozen first waits for all intents, because a transaction can't take another view when it
// meets a blocked owner, and nearly all intents end within milliseconds.
func (r *Reader) settleFrozen(ctx context.Context, f *Frozen) (*store.View, error) {
	look := r.Machine.Look(f.caughtUp...)
	if !f.scope.All {
		soon, cancel := context.WithTimeout(ctx, othersWait)
		defer cancel()
		if v, err := r.settledView(soon, look, f.far); err == nil || soon.Err() == nil {
			return v, err
		}
		look.Restrict(&f.scope)
	}
	return r.settledView(ctx, look, f.far)
}

// openRemote adds snapshots of shards to f, or the reasons why there are none.
func (r *Reader) openRemote(ctx context.Context, f *Frozen, shards []ident.ShardID) {
	if len(shards) == 0 {
		return
	}
	opened, errs := r.Remote.OpenAvailable(ctx, shards, remoteWait)
	for i, s := range shards {
		if errs[i] == nil {
			f.far, f.caughtUp = append(f.far, opened[i]), append(f.caughtUp, s)
			continue
		}
		if f.failed == nil {
			f.failed = make(map[ident.ShardID]error)
		}
		if fault.Is(errs[i], fault.RateLimitExceeded) { // the user lacks the memory
			f.failed[s] = errs[i]
			continue
		}
		f.failed[s] = fault.New(fault.NoQuorum, "no node that has shard %d responded when the "+
			"transaction began; check the nodes and network, and run the transaction again", s)
	}
}

// Behind waits for the caller's shards to catch up.
//
// Deprecated: use [Reader.CatchUpShards].
func (r *Reader) Behind(ctx context.Context, id session.Identity) (
	caughtUp []ident.ShardID, failed map[ident.ShardID]error, err error,
) {
	return r.CatchUpShards(ctx, id)
}

// CatchUpShards waits for a barrier on each shard that the caller's statements may read. It
// returns the shards that have caught up, and the errors of those that have not.
func (r *Reader) CatchUpShards(ctx context.Context, id session.Identity) (
	caughtUp []ident.ShardID, failed map[ident.ShardID]error, err error,
) {
	if r.alone {
		return nil, nil, nil
	}
	v := r.DB.View()
	shards, _, err := r.readable(v, id)
	if v.Release(); err != nil {
		return nil, nil, err
	}
	return r.catchUpAll(ctx, shards)
}

func (r *Reader) catchUpAll(ctx context.Context, shards []ident.ShardID) (
	caughtUp []ident.ShardID, failed map[ident.ShardID]error, err error,
) {
	errs := make([]error, len(shards))
	var wg sync.WaitGroup
	for i, s := range shards {
		wg.Go(func() { errs[i] = r.Log.Barrier(ctx, s) })
	}
	wg.Wait()
	if err := cmp.Or(errs...); err == nil || ctx.Err() != nil {
		return shards, nil, err
	}
	failed = make(map[ident.ShardID]error)
	for i, s := range shards {
		if errs[i] != nil {
			failed[s] = errs[i]
		} else {
			caughtUp = append(caughtUp, s)
		}
	}
	return caughtUp, failed, nil
}

// readable returns the shards that the statements of a caller may read: those that this node has,
// and those that it can read from others.
func (r *Reader) readable(v *store.View, id session.Identity) (
	local, remote []ident.ShardID, err error,
) {
	layout := v.Layout()
	own := map[ident.ShardID]bool{
		layout.Of(id.User()): true, layout.Of(id.Owner()): true,
	}
	if err := r.joined(v, id.User(), func(s ident.ShardID) { own[s] = true }); err != nil {
		return nil, nil, err
	}
	for s := ident.SystemShard; s <= layout.Last(); s++ {
		switch {
		case r.isUserShard(s) && !own[s] && readsOwnOnly(id):
		case r.Log.Holds(s):
			local = append(local, s)
		case r.CanReach(s):
			remote = append(remote, s)
		}
	}
	return local, remote, nil
}

func readsOwnOnly(id session.Identity) bool { return id.Role == ident.RoleUser && id.As == "" }

// joined calls f with the shards of the groups that a user may belong to.
func (r *Reader) joined(v *store.View, u ident.UserID, f func(ident.ShardID)) error {
	return group.Reader{DB: r.DB}.Joined(v, u, func(g ident.GroupID, _ time.Time) error {
		f(r.DB.Layout().Of(g.Owner()))
		return nil
	})
}

// absent is the error of reading a shard in a transaction whose view is not
// caughtUp a barrier of it.
func (r *Reader) absent(f *Frozen, s ident.ShardID) error {
	if err := f.failed[s]; err != nil && !replica.IsElsewhere(err) {
		return err
	}
	if f.ownOnly && f.failed[s] == nil && r.CanReach(s) {
		return fault.New(fault.PermissionDenied, "the rows are neither yours nor those of a group that "+
			"you belonged to when the transaction began")
	}
	shards, err := r.Members.Shards()
	if err != nil {
		return err
	}
	belongsHere := slices.ContainsFunc(shards, func(p member.Shard) bool {
		return p.ID == s && slices.Contains(slices.Concat(p.Has, p.Wanted), r.Log.Node())
	})
	// Only a node that is joining or leaving lacks the shared tables.
	if belongsHere || f.failed[s] != nil || s == r.DB.Layout().Shared() {
		return fault.New(fault.TransactionConflict, "shard %d was moving to or from this node when "+
			"the transaction began; run it again", s)
	}
	return fault.New(fault.CrossShardTransaction, "shard %d is not stored on the node that runs "+
		"this transaction; begin the transaction for the user or group that owns the rows, with "+
		"X-USER-ID or X-Group-ID", s)
}
