package owner

import (
	"context"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/keyspace"
	"github.com/kalamdb/kalamdb-go/commons/receipt"
	"github.com/kalamdb/kalamdb-go/core/internal/tables/fulltext"
	"github.com/kalamdb/kalamdb-go/core/job"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/row"
	"github.com/kalamdb/kalamdb-go/store/table"
)

// What was deleted stays in files: of the store until they are compacted, of the log until it is
// cut. Each node writes its own anew.

// Renewer is the log of a cluster; see raft.Log.
type Renewer interface {
	Reached(ctx context.Context) (map[ident.ShardID]uint64, error)
	Renew(ctx context.Context, upTo map[ident.ShardID]uint64) (removed uint64, err error)
}

// rewriting asks a node to write its files anew, once it has applied all that was answered.
type rewriting struct {
	// Owners are those whose rows are gone, or have changed; none where only system tables have.
	Owners []ident.UserID `json:"owners,omitempty"`
	// Reached is up to where all nodes have applied the logs. Without it the node only catches
	// up, and says how far it is.
	Reached map[ident.ShardID]uint64 `json:"reached,omitempty"`
}

type rewritten struct {
	Reached map[ident.ShardID]uint64 `json:"reached,omitempty"`
	Places  []receipt.Place          `json:"places,omitempty"`
}

// rewrite has all nodes write their files anew. Each has to answer.
func (o *Owners) rewrite(ctx context.Context, w *job.Work, owners ...ident.UserID) (
	places []receipt.Place, err error,
) {
	for i := 0; o.Wiring.PurgeWords != nil && i < len(owners); i++ {
		if err := o.Wiring.PurgeWords(ctx, owners[i]); err != nil {
			return nil, err
		}
	}
	reached, err := o.catchUp(ctx, w)
	if err != nil {
		return nil, err
	}
	answers, err := o.askAll(ctx, w, "rewrite the files of its log and store",
		rewriting{Owners: owners, Reached: reached})
	for _, r := range answers {
		places = append(places, r.Places...)
	}
	return places, err
}

// catchUp waits until every node has applied all that was answered, and nobody there reads an
// earlier state. It returns up to where all nodes have applied the logs.
func (o *Owners) catchUp(ctx context.Context, w *job.Work) (map[ident.ShardID]uint64, error) {
	answers, err := o.askAll(ctx, w, "catch up with its shards and finish older reads", rewriting{})
	if err != nil {
		return nil, err
	}
	reached := map[ident.ShardID]uint64{ident.SystemShard: 0}
	for _, r := range answers {
		for s, index := range r.Reached {
			if is, ok := reached[s]; !ok || is == 0 || index < is {
				reached[s] = index
			}
		}
	}
	return reached, nil
}

// askAll sends a request to all nodes at once, because each spends most of its time waiting for its
// Raft groups. The job's message names a node that has yet to finish the task.
func (o *Owners) askAll(ctx context.Context, w *job.Work, task string, what rewriting) (
	[]rewritten, error,
) {
	nodes := append(o.others(), o.Log.Node())
	answers, done := make([]rewritten, len(nodes)), make([]chan struct{}, len(nodes))
	requests, ctx := errgroup.WithContext(ctx)
	for i, node := range nodes {
		done[i] = make(chan struct{})
		requests.Go(func() (err error) {
			if answers[i], err = o.ask(ctx, node, what); err == nil {
				close(done[i])
			}
			return err
		})
	}
	for i := 0; i < len(nodes) && ctx.Err() == nil; i++ {
		w.Say("waiting for node %d to %s", nodes[i], task)
		select {
		case <-done[i]:
		case <-ctx.Done():
		}
	}
	return answers, requests.Wait()
}

func (o *Owners) ask(ctx context.Context, node ident.NodeID, what rewriting) (rewritten, error) {
	list, err := o.rewrites.On(ctx, node, what)
	if err != nil {
		return rewritten{}, fault.Wrap(fault.StorageUnavailable, err,
			"node %d must rewrite its files to finish the erasure; if it is down, start it or "+
				"remove it with CLUSTER LEAVE", node)
	}
	if len(list) != 1 {
		return rewritten{}, nil
	}
	return list[0], nil
}

func (o *Owners) others() []ident.NodeID {
	if o.Tier.Peers == nil {
		return nil
	}
	return o.Tier.Peers.Others(ident.SystemShard)
}

func (o *Owners) rewriteHere(
	ctx context.Context, _ ident.ShardID, what rewriting, emit func(rewritten) error,
) (err error) {
	var r rewritten
	if what.Reached == nil {
		if o.Renew != nil {
			r.Reached, err = o.Renew.Reached(ctx)
		}
		if err == nil {
			v := o.DB.View()
			err = o.DB.WaitOlder(ctx, v)
			v.Release()
		}
		if err != nil {
			return err
		}
		return emit(r)
	}
	if o.ForgetCached != nil {
		o.ForgetCached(what.Owners)
	}
	note := func(place string, n int) {
		r.Places = append(r.Places, receipt.Place{Place: place, Node: int(o.Log.Node()), Count: int64(n),
			At: o.Now().UTC().Truncate(time.Second)})
	}
	if o.Renew != nil {
		n, err := o.Renew.Renew(ctx, what.Reached)
		if err != nil {
			return err
		}
		note("entries of the Raft log", int(n))
		if err := o.Copies.SweepOwn(ctx, time.Now()); err != nil {
			return err
		}
	}
	n, rewrites, err := o.DB.Rewrite(ctx, o.stretches(what.Owners))
	if err != nil {
		return err
	}
	if rewrites {
		note("files of the store, rewritten without the user's data", n)
	} else {
		note("files of the store, which "+o.DB.EngineName()+" rewrites later on its own schedule",
			0)
	}
	return emit(r)
}

// stretches are where the store had something of owners, and what names them.
func (o *Owners) stretches(owners []ident.UserID) (list []store.Stretch) {
	whole := func(name keyspace.Name) {
		if part, ok := o.DB.Partition(name); ok {
			list = append(list, store.Stretch{Partition: part})
		}
	}
	last := ident.SystemShard
	if len(owners) > 0 {
		last = o.DB.LastShard()
	}
	for s := ident.SystemShard; s <= last; s++ {
		whole(keyspace.Shard(s))
		for _, k := range catalog.AllKept() {
			whole(k.Table().Partition(s))
		}
	}
	if len(owners) > 0 {
		list = append(list, o.originStretches()...)
	}
	for _, owner := range owners {
		// A split leaves deleted copies in each shard that has had, or was about to get, the owner.
		layout, seen := o.DB.Layout().WithCount(o.DB.Shards()), ident.SystemShard
		for ; layout.Count < 2*int(o.DB.LastShard()); layout = layout.Doubled() {
			if s := layout.Of(owner); s != seen {
				list, seen = append(list, o.stretchesOf(owner, s)...), s
			}
		}
	}
	return list
}

func (o *Owners) stretchesOf(owner ident.UserID, s ident.ShardID) (list []store.Stretch) {
	for _, t := range o.Catalog.Snapshot().All() {
		if !t.PerUser() {
			continue
		}
		part, ok := o.DB.Partition(t.Partition(s))
		if !ok {
			continue
		}
		prefixes := [][]byte{row.ChangeKey(owner, 0)[:len(row.ChangeKey(owner, 0))-8],
			row.UserPrefix(owner, 0), row.VersionPrefix(owner), row.SegmentPrefix(owner),
			table.ErasedKey(owner)}
		for _, index := range fulltext.Spaces(t.Indexes...) {
			prefixes = append(prefixes, row.IndexPrefix(owner, index, 0))
		}
		for _, p := range prefixes {
			list = append(list, store.Stretch{Partition: part,
				Range: store.Range{Lo: p, Hi: row.PrefixEnd(p)}})
		}
		lo, hi := row.TombstonesBelow(1<<63 - 1)
		list = append(list, store.Stretch{Partition: part, Range: store.Range{Lo: lo, Hi: hi}})
		lo, hi = row.UnsettledSpace()
		list = append(list, store.Stretch{Partition: part, Range: store.Range{Lo: lo, Hi: hi}})
	}
	return list
}
