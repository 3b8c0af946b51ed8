package constraints

import (
	"context"
	"errors"
	"math"
	"sync"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/core/internal/shards/remoteshard"
	"github.com/kalamdb/kalamdb-go/core/replica"
	"github.com/kalamdb/kalamdb-go/core/system"
	"github.com/kalamdb/kalamdb-go/internal/fair"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/table"
)

// Counters gives out AUTO_INCREMENT values. It is safe for concurrent use.
//
// The shard stores each counter's highest committed value, which every command with such a value
// raises. Values are given out while a statement is planned, above both the stored value and all
// that this node has given out, so concurrent transactions never conflict on a counter. Values that
// are not committed come back; see Claims.
//
// In a cluster, every replica of a shard plans statements, so the values are first reserved with
// a command of their own. Reserving larger blocks would save that command, but ids would then
// jump back and forth between the nodes. A node reuses the reserved values that came back, as long
// as no other node has gone past them.
type Counters struct {
	tables     *system.Tables
	remote     *remoteshard.Shards
	standalone bool

	mu sync.Mutex
	// The counters that were used last. When recent is full, it replaces older.
	recent, older map[counterID]*counter
}

// generationSize is the number of counters in Counters.recent at most. Forgetting a counter only
// forgets its uncommitted values; giving one out again can cause a conflict, but no duplicate.
const generationSize = 1 << 15

// counterID includes the schema version, since a column may start to count at any ALTER TABLE.
type counterID struct {
	table   ident.TableID
	version ident.SchemaVersion
	owner   ident.UserID
}

type counter struct {
	turn     chan struct{} // holds a token while somebody takes values; guards the next two fields
	scanned  bool          // committed covers the table's rows
	reserved uint64        // the highest value that this node has reserved in a cluster

	// Counters.mu guards these.
	committed uint64            // the highest value that is or may be committed
	used      uint64            // committed, plus the gap that ended claims have left
	claims    map[*claim]uint64 // the highest value that each open claim holds
}

// NewCounters returns the counters of a node. standalone is false in a cluster. remote may be nil.
func NewCounters(tables *system.Tables, remote *remoteshard.Shards, standalone bool) *Counters {
	return &Counters{tables: tables, remote: remote, standalone: standalone}
}

func (cs *Counters) find(id counterID) *counter {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	if c := cs.recent[id]; c != nil {
		return c
	}
	c := cs.older[id]
	if c == nil {
		c = &counter{turn: make(chan struct{}, 1), claims: make(map[*claim]uint64)}
	}
	if cs.recent == nil || len(cs.recent) >= generationSize {
		cs.recent, cs.older = make(map[counterID]*counter), cs.recent
	}
	cs.recent[id] = c
	return c
}

// take gives a claim n consecutive values, and returns the first.
func (cs *Counters) take(ctx context.Context, t *ddl.Table, k *claim, n uint64) (
	first uint64, err error,
) {
	c, owner, floor := k.counter, k.id.owner, k.written
	if !cs.standalone {
		fair.Pause(ctx) // waiting for the log is not running time
	}
	select {
	case c.turn <- struct{}{}:
		defer func() { <-c.turn }()
	case <-ctx.Done():
		return 0, fault.From(ctx.Err())
	}
	shard := t.ShardIn(cs.tables.DB.Layout(), owner)
	// Another node may have gone past the values that were given back, or written one of them.
	scan := !c.scanned || !cs.standalone && cs.raise(c, 0) < c.reserved
	for behind := scan; ; behind = true {
		v, err := cs.view(ctx, shard, behind)
		if err != nil {
			return 0, err
		}
		stored, inRows, err := storedValue(v, t, shard, owner, scan)
		if v.Release(); err != nil {
			return 0, err
		}
		if c.scanned = true; stored <= c.reserved {
			stored = 0 // this node knows which of its own values were committed
		}
		used := cs.raise(c, max(stored, inRows, max(t.CounterStart, 1)-1))
		switch {
		case max(used, floor) > math.MaxUint64-n:
			return 0, fault.New(fault.ValueOutOfRange, "the AUTO_INCREMENT counter of table %s has "+
				"reached its highest value; give the column a value", t.FullName())
		case floor > used: // others must not continue from a value that may never be committed
			return floor + 1, nil
		}
		if last := used + n; !cs.standalone && last > c.reserved {
			values := command.Raise{First: max(used, c.reserved) + 1, To: last}
			if reserved, err := cs.reserve(ctx, t, shard, owner, values); err != nil {
				return 0, err
			} else if !reserved {
				continue
			}
			c.reserved = last
		}
		cs.mu.Lock()
		k.taken, c.claims[k] = used+n, max(c.claims[k], used+n)
		cs.mu.Unlock()
		return used + 1, nil
	}
}

func (cs *Counters) isRemote(shard ident.ShardID) bool {
	return !cs.tables.Log.Holds(shard) && cs.remote.Enabled()
}

// view returns a view of a shard. With catchUp, it has all writes that were acknowledged.
func (cs *Counters) view(ctx context.Context, shard ident.ShardID, catchUp bool) (
	*store.View, error,
) {
	if cs.isRemote(shard) {
		return cs.remote.View(ctx, shard)
	}
	if catchUp && !cs.standalone {
		if err := cs.tables.Log.Barrier(ctx, shard); err != nil {
			return nil, err
		}
	}
	return cs.tables.DB.View(), nil
}

// raise records that a value was committed, and returns the highest one that is not free.
func (cs *Counters) raise(c *counter, committed uint64) uint64 {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	c.committed = max(c.committed, committed)
	c.used = max(c.used, c.committed)
	highest := c.used
	for _, held := range c.claims {
		highest = max(highest, held)
	}
	return highest
}

// reserve claims values for this node. It returns false if another node was faster.
func (cs *Counters) reserve(ctx context.Context, t *ddl.Table, shard ident.ShardID,
	owner ident.UserID, values command.Raise,
) (bool, error) {
	log := cs.tables.Log
	if cs.isRemote(shard) {
		log = cs.remote.AnyLog()
	}
	out, err := replica.Propose(ctx, log, &command.Command{
		Shard: shard, Clock: cs.tables.Clock.Now(), Writes: []command.Write{{
			Table: t.ID, Schema: t.Version, Op: command.Count, User: owner, Payload: values.Append(nil),
		}},
	})
	switch {
	case err != nil:
		return false, err
	case !out.Stale && fault.Is(out.Err, fault.TransactionConflict):
		return false, nil
	}
	return true, out.Err
}

// storedValue returns the stored value of a counter. With scan it also returns the highest value in
// the rows, which may have come without raising it: from a backup, or before the column counted.
func storedValue(v *store.View, t *ddl.Table, shard ident.ShardID, owner ident.UserID, scan bool) (
	stored, inRows uint64, err error,
) {
	part, ok := v.Partition(t.Partition(shard))
	if !ok {
		return 0, 0, fault.New(fault.TransactionConflict,
			"table %s was dropped or truncated while the statement ran; run it again", t.FullName())
	}
	rows := table.Table{Part: part}
	n, err := rows.Counter(v, nil, owner)
	if err != nil || !scan {
		return n, 0, err
	}
	key, err := lastKey(t, rows, v, owner)
	if err != nil || key == nil {
		return n, 0, err
	}
	last, _, err := value.CutKey(key, t.Columns[t.Counter()].Type.Kind)
	return n, ddl.CountOf(last), err
}

// lastKey returns the key that starts with the highest value of the column that counts, or nil.
func lastKey(t *ddl.Table, rows table.Table, v *store.View, owner ident.UserID) (
	key []byte, err error,
) {
	index, _ := t.CounterIndex()
	if index == 0 {
		key, _, err = rows.LastKey(v, owner)
		return key, err
	}
	entries := rows.ScanIndex(v, owner, index, table.Span{Reverse: true})
	if entries.Next() {
		key = append(key, entries.Columns()...)
	}
	return key, errors.Join(entries.Err(), entries.Close())
}
