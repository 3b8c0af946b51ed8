package split

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/keyspace"
	"github.com/kalamdb/kalamdb-go/core/apply"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/internal/retry"
	"github.com/kalamdb/kalamdb-go/internal/testhook/failpoint"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/row"
	"github.com/kalamdb/kalamdb-go/store/table"
)

// order tells the leader of the parent to fill the child.
type order struct {
	Count   int       `json:"count"` // of user shards afterwards
	Attempt clock.Seq `json:"attempt"`
}

// progress is what the leader of the parent reports.
type progress struct {
	Bytes    int64 `json:"bytes,omitempty"` // copied since the last report
	CaughtUp bool  `json:"caught_up,omitempty"`
}

// copier fills the child. It copies all keys of the child's owners from this node's store through
// the child's log, and then again and again those that have changed. It keeps nothing on disk, so
// after a crash the copy begins anew.
type copier struct {
	edits
	step
	paused  bool
	emit    func(progress) error
	changes changes
	own     store.Partition // of the parent
	sources map[store.PartitionID]source
	told    map[ident.TableID]command.Fence // the parent's fences that the child has
}

// source is a partition of the parent, with table 0 for its own.
type source struct {
	table ident.TableID
	part  store.Partition
}

const (
	// scanKeys is how many keys are read from one view.
	scanKeys = 20_000
	// drainBytes is the size of the changes at which they are copied before a scan goes on, and
	// pauseBytes the size up to which they are left for the pause.
	drainBytes = 4 << 20
	pauseBytes = 256 << 10
)

func (s *Splitter) serveCopy(
	ctx context.Context, parent ident.ShardID, o order, emit func(progress) error,
) error {
	c := &copier{step: stepTo(s.db.Layout().WithCount(o.Count)), emit: emit,
		sources: make(map[store.PartitionID]source), told: make(map[ident.TableID]command.Fence)}
	c.edits = edits{Splitter: s, shard: c.child,
		split: command.Split{Step: command.SplitCopy, Attempt: o.Attempt}}
	c.changes.watched = make(map[store.PartitionID]*changedKeys)
	if parent != c.parent || !s.Tables.Log.Holds(c.child) {
		return errMoving
	}
	var err error
	if c.own, err = s.Machine.Partition(parent); err != nil {
		return err
	}
	if err := c.recordBirth(ctx); err != nil {
		return err
	}
	defer s.db.Watch(c.changes.note)()
	begin := command.Split{Step: command.SplitBegin, Attempt: o.Attempt}
	if _, err := propose(ctx, s.Tables.Log, s.command(c.child, begin)); err != nil {
		return err
	}
	failpoint.Here(failpoint.SplitBegun)
	if err := c.scan(ctx, source{0, c.own}); err != nil {
		return err
	}
	for pauses := 1; ; pauses++ {
		if err := c.follow(ctx); err != nil {
			return err
		}
		if err := c.cut(ctx); !errors.Is(err, errPauseOver) || pauses == maxPauses {
			return err
		}
		if err := retry.Sleep(ctx, command.SplitPauseTime); err != nil { // lets writers through
			return fault.From(err)
		}
	}
}

// maxPauses is how often the parent is paused before the copy is given up.
const maxPauses = 3

func (c *copier) moves(owner ident.UserID) bool {
	return owner != "" && c.layout.Of(owner) == c.child
}

// follow keeps the child up to date until the job begins the hand-over.
func (c *copier) follow(ctx context.Context) error {
	tick := time.NewTicker(lookEvery)
	defer tick.Stop()
	for reported := false; ; {
		changed := c.db.SplitsChanged()
		if err := c.catchUp(ctx); err != nil {
			return err
		}
		if c.changes.size() > pauseBytes {
			continue
		}
		if c.db.SplitPhase() == store.SplitHandingOver {
			return nil
		}
		if !reported {
			if err := c.report(true); err != nil {
				return err
			}
			reported = true
		}
		select {
		case <-changed:
		case <-tick.C:
		case <-ctx.Done():
			return fault.From(ctx.Err())
		}
	}
}

func (c *copier) report(caughtUp bool) error {
	p := progress{Bytes: c.sent, CaughtUp: caughtUp}
	c.sent = 0
	return c.emit(p)
}

// catchUp copies the parent's new tables, and the keys that have changed.
func (c *copier) catchUp(ctx context.Context) error {
	v := c.db.View()
	fences, err := apply.Fences(v, c.own)
	v.Release()
	if err != nil {
		return err
	}
	for _, f := range fences {
		if err := c.copyTable(ctx, f); err != nil {
			return err
		}
	}
	return c.drain(ctx)
}

// copyTable gives the child a fence if it is new, and the table's keys if that is new too.
func (c *copier) copyTable(ctx context.Context, f command.Fence) error {
	old, known := c.told[f.Table]
	t, listed := c.Catalog.Snapshot().TableByID(f.Table)
	if old == f || listed && !t.PerUser() && !known { // a stream of a namespace stays
		return nil
	}
	c.told[f.Table] = f
	told := f
	name := string(f.Partition)
	told.Partition = keyspace.Name(name[:strings.LastIndexByte(name, '.')+1] + c.child.String())
	tell := c.command(c.child, command.Split{Step: command.SplitCopy, Attempt: c.split.Attempt})
	tell.Fences = []command.Fence{told}
	if _, err := propose(ctx, c.Tables.Log, tell); err != nil {
		return err
	}
	part, ok := c.db.Partition(f.Partition)
	if known || f.Emptied || !ok {
		return nil
	}
	begun, _ := table.BegunPair(0) // the parent's replaces the fence's, even if it has none
	c.split.Table, c.split.Gone = f.Table, [][]byte{begun}
	return c.scan(ctx, source{f.Table, part.Unguarded()})
}

// scan copies a partition, and watches it from then on.
func (c *copier) scan(ctx context.Context, from source) error {
	c.sources[from.part.ID] = from
	c.changes.watch(from.part.ID, func(key []byte) bool {
		if from.table == 0 {
			return apply.Inherits(key, c.moves)
		}
		owner, _ := row.OwnerOf(key)
		return owner == "" || c.moves(owner)
	})
	for next := []byte{}; next != nil; {
		var err error
		if next, err = c.scanSome(ctx, from, next); err != nil {
			return err
		}
		if c.changes.size() > drainBytes {
			err = c.drain(ctx)
		}
		if err == nil && next != nil {
			err = c.report(false)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// scanSome copies keys from lo on. It returns where to go on, or nil at the end.
func (c *copier) scanSome(ctx context.Context, from source, lo []byte) (next []byte, err error) {
	v := c.db.View()
	defer v.Release()
	it := v.Scan(from.part, store.Range{Lo: lo})
	c.split.Table = from.table
	for n := 0; err == nil && it.Next(); n++ {
		if n == scanKeys {
			next = bytes.Clone(it.Key())
			break
		}
		err = c.copyKey(ctx, v, from, it.Key(), it.Value())
	}
	if err = cmp.Or(err, it.Close(), ctx.Err()); err != nil {
		return nil, err
	}
	return next, c.flush(ctx)
}

func (c *copier) copyKey(ctx context.Context, v *store.View, from source, key, val []byte) error {
	wanted := from.table == 0 && apply.Inherits(key, c.moves)
	if from.table != 0 {
		owners := keyOwners{v, from.table, from.part}
		owner, err := owners.of(key, val)
		if err != nil {
			return err
		}
		wanted = c.moves(owner) || owners.isShared(key)
	}
	if !wanted {
		return nil
	}
	return c.add(ctx, key, val, true)
}

// parallelCommands bounds the commands of a drain that are under way.
const parallelCommands = 32

// drain copies the keys that have changed since the last call. It takes about one round of the
// child's log, however many tables have changed, since it must fit into a pause.
func (c *copier) drain(ctx context.Context) (err error) {
	taken, err := c.changes.take()
	if err != nil {
		return err
	}
	v := c.db.View()
	defer v.Release()
	c.parallel = new(errgroup.Group)
	c.parallel.SetLimit(parallelCommands)
	defer func() { err, c.parallel = cmp.Or(err, c.parallel.Wait()), nil }()
	if c.paused { // the child must still accept this attempt after the pause has begun; see Settle
		empty := command.Split{Step: command.SplitCopy, Attempt: c.split.Attempt}
		if err := c.submit(ctx, c.command(c.child, empty)); err != nil {
			return err
		}
	}
	for id, changed := range taken {
		if err := c.drainOne(ctx, v, c.sources[id], changed); err != nil {
			return err
		}
	}
	return nil
}

func (c *copier) drainOne(ctx context.Context, v *store.View, from source, of changedKeys) error {
	f, _, err := apply.Told(v, c.own, from.table)
	if err != nil || f.Emptied { // the child gets that fence
		return err
	}
	for _, r := range of.ranges {
		if lo, hi := row.RowSpace(); len(r.Value) == 0 ||
			bytes.Compare(r.Key, hi) < 0 && bytes.Compare(r.Value, lo) > 0 {
			return errMoving // this node has lost its replica, or gets it anew
		}
	}
	c.split.Table, c.split.Ranges = from.table, of.ranges
	for _, key := range slices.Sorted(maps.Keys(of.keys)) {
		val, found, err := v.Get(from.part, []byte(key))
		if err == nil && found {
			err = c.copyKey(ctx, v, from, []byte(key), val)
		} else if err == nil {
			err = c.add(ctx, []byte(key), nil, false)
		}
		if err != nil {
			return err
		}
	}
	return c.flush(ctx)
}
