package fulltext

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/core/internal/limits/quota"
	"github.com/kalamdb/kalamdb-go/core/remote"
	"github.com/kalamdb/kalamdb-go/core/replica"
	"github.com/kalamdb/kalamdb-go/core/system"
	"github.com/kalamdb/kalamdb-go/internal/fair"
	"github.com/kalamdb/kalamdb-go/internal/memory"
	"github.com/kalamdb/kalamdb-go/internal/text/textblock"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/row"
	"github.com/kalamdb/kalamdb-go/store/table"
)

const (
	// quietTime is how long a row must be unchanged before its appended text is indexed.
	quietTime = 5 * time.Second
	// maxNoted bounds the owners that wait for the next run. The sweep finds the others.
	maxNoted = 1 << 16
	// commandRows bounds the rows of one command.
	commandRows = 256
	// entryBytes estimates the memory of an index entry until its command is applied.
	entryBytes = 200
)

// Settler indexes pending rows and packs indexes on the shards that this node leads. It affects
// only the speed of searches, never their results. It is safe for concurrent use.
type Settler struct {
	Tables  *system.Tables
	Catalog *catalog.Catalog
	Cold    table.Cold
	Logger  *slog.Logger
	// A row stays pending while its owner lacks the memory or the quota for its entries.
	Memory *memory.Budget
	Quotas quota.Ledgers

	noteOnLeader  *remote.Func[[]notedOwner, struct{}] // nil until UseNodes
	purgeOnLeader *remote.Func[ident.UserID, struct{}]
	packing       fair.KeyedMutex // by partition
	owners        fair.KeyedMutex // Run and Sweep have one MemoryShare

	written  atomic.Int64 // see CountWrite
	bulk     chan struct{}
	makeBulk sync.Once

	mu    sync.Mutex
	noted map[ownerTable]time.Time // the time of the last append
}

type ownerTable struct {
	table ident.TableID
	owner ident.UserID
}

// Note records that one of an owner's rows is about to become pending. s may be nil.
func (s *Settler) Note(t ident.TableID, owner ident.UserID) {
	if s == nil {
		return
	}
	now := s.Tables.Clock.Time()
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.noted == nil {
		s.noted = make(map[ownerTable]time.Time)
	}
	if len(s.noted) < maxNoted {
		s.noted[ownerTable{t, owner}] = now
	}
}

func (s *Settler) isQuiet(since time.Time) bool {
	return s.Tables.Clock.Time().Sub(since) >= quietTime
}

// Run indexes the quiet pending rows of the owners that were noted, or passes the notes to the
// leaders of their shards. It returns the first error, but continues with the other owners.
func (s *Settler) Run(ctx context.Context) (failed error) {
	s.mu.Lock()
	noted := maps.Clone(s.noted)
	s.mu.Unlock()
	elsewhere := make(map[ident.ShardID][]notedOwner)
	for who, at := range noted {
		if ctx.Err() != nil {
			return ctx.Err()
		}
		done, quiet := true, s.isQuiet(at)
		if t, ok := s.Catalog.Snapshot().TableByID(who.table); ok {
			shard := t.ShardIn(s.Tables.DB.Layout(), who.owner)
			if quiet && !replica.Leads(s.Tables.Log, shard) {
				elsewhere[shard] = append(elsewhere[shard], notedOwner{who.table, who.owner})
			}
			var err error
			done, err = s.settle(ctx, t, who.owner)
			failed = cmp.Or(failed, err)
		}
		s.mu.Lock()
		if done && quiet && s.noted[who].Equal(at) { // a recent append may not be applied yet
			delete(s.noted, who)
		}
		s.mu.Unlock()
	}
	return cmp.Or(failed, s.passOn(ctx, elsewhere))
}

// settle indexes an owner's quiet pending rows. done is false if others are still changing.
func (s *Settler) settle(ctx context.Context, t *ddl.Table, owner ident.UserID) (
	done bool, err error,
) {
	shard := t.ShardIn(s.Tables.DB.Layout(), owner)
	part, ok := s.Tables.DB.Partition(t.Partition(shard))
	if !ok || !replica.Leads(s.Tables.Log, shard) {
		return true, nil
	}
	leave, err := s.owners.Enter(ctx, string(owner))
	if err != nil {
		return false, err
	}
	defer leave()
	w := settling{Settler: s, table: t, owner: owner, rows: table.Table{Part: part, Cold: s.Cold}}
	for i := range t.Indexes {
		x := &t.Indexes[i]
		for from := []byte{}; x.Kind == ddl.FullTextIndex && from != nil; {
			if from, err = w.settleSome(ctx, shard, x, from); err != nil {
				return true, fmt.Errorf("index appended text in table %s: %w", t.FullName(), err)
			}
		}
	}
	return !w.incomplete, nil
}

// settling is the work on one owner's rows of a table.
type settling struct {
	*Settler
	table      *ddl.Table
	owner      ident.UserID
	rows       table.Table
	incomplete bool

	// The charges for the current command.
	memory   memory.Account
	reserved []quota.Reservation
}

// settleSome indexes the rows of one command; see collect.
func (w *settling) settleSome(ctx context.Context, shard ident.ShardID, x *ddl.Index, from []byte) (
	next []byte, err error,
) {
	// The owner of a SHARED table's rows is "", and they are written by services.
	w.memory.Open(w.Memory, memory.PayerOf("", ident.RoleService, w.owner))
	defer func() {
		for _, r := range w.reserved {
			r.CommitAtMost() // a write does nothing if its row has changed
		}
		w.reserved = nil
		w.memory.Close()
	}()
	c := &command.Command{Shard: shard}
	if next, err = w.collect(ctx, c, x, from); err != nil {
		return nil, err
	}
	return next, w.propose(ctx, c)
}

// collect adds writes to c for the pending entries from a key on. It returns the key at which to
// continue, or nil at the end.
func (w *settling) collect(ctx context.Context, c *command.Command, x *ddl.Index, from []byte) (
	next []byte, err error,
) {
	v := w.Tables.DB.View()
	defer v.Release()
	keys, err := w.pendingKeys(v, x, from)
	if err != nil {
		return nil, err
	}
	size := 0
	for i, pk := range keys {
		if i == commandRows || size >= commandBytes {
			return pk, ctx.Err()
		}
		rec, found, err := w.rows.Get(ctx, v, w.owner, pk)
		switch {
		case err != nil:
			return nil, err
		case !found || rec.Deleted: // an erasure or the next edit removes the entry
		case !w.isQuiet(rec.Seq.Time()) || rec.Schema > w.table.Version:
			w.incomplete = true
		default:
			held := w.memory.Used()
			write, err := w.write(ctx, v, x, pk, rec)
			if fault.Is(err, fault.RateLimitExceeded) || fault.Is(err, fault.QuotaExceeded) {
				w.memory.Set(held)
				continue // the owner's next append, or the next sweep, tries again
			}
			if err != nil {
				return nil, err
			}
			c.Writes = append(c.Writes, write)
			size += (&command.Command{Writes: []command.Write{write}}).Size()
		}
	}
	return nil, nil
}

// pendingKeys returns the primary keys of pending rows from one on, at most commandRows+1.
func (w *settling) pendingKeys(v *store.View, x *ddl.Index, from []byte) (keys [][]byte, _ error) {
	span := loosePending
	if x.Packed {
		span = table.Span{}
	}
	it := w.rows.ScanIndex(v, w.owner, x.PendingEntry().Index, span)
	err := it.Walk(slices.Concat(span.Lo, from), span.Hi, func(key, value []byte) bool {
		if !x.Packed || string(value) == textblock.Pending {
			keys = append(keys, bytes.Clone(key[len(span.Lo):]))
		}
		return len(keys) <= commandRows
	})
	return keys, cmp.Or(err, it.Close())
}

// MemoryShare returns how much of an owner's memory indexing may use. The rest must be enough for
// the owner to delete a row that is too large to index.
func MemoryShare(limit int64) int64 { return limit / 3 }

var errTooLarge = fault.New(fault.RateLimitExceeded, "indexing needs more than its share of memory")

// write returns the write that indexes a pending row, unless the row changes first. It charges
// the owner for it.
func (w *settling) write(
	ctx context.Context, v *store.View, x *ddl.Index, pk []byte, rec row.Record,
) (write command.Write, err error) {
	t := w.table
	r := Row{View: v, Part: w.rows.Part, Table: t, Owner: w.owner, PK: pk,
		Values: make([]value.Value, len(t.Columns))}
	reader, err := w.Catalog.Snapshot().Reader(t, rec.Schema)
	if err != nil {
		return write, err
	}
	if err := reader.Read(rec, r.Values); err != nil {
		return write, err
	}
	write = command.Write{Table: t.ID, Schema: t.Version, Op: command.Fill, User: w.owner, PK: pk,
		Expect: rec.Seq}
	var charged int64
	most := MemoryShare(w.memory.Limit())
	var stopped error
	meter := func(entries int) bool {
		size := 2*len(rec.Payload) + entries*(entryBytes+x.RepeatedKeyBytes(pk))
		if w.memory.Used()-charged+int64(size) > most {
			stopped = cmp.Or(stopped, error(errTooLarge))
		}
		if stopped == nil {
			stopped = cmp.Or(ctx.Err(), w.memory.Raise(&charged, int64(size)))
		}
		return stopped == nil
	}
	write.Add, err = x.AppendMeteredEntries(nil, pk, t.Texts(x, r.Values), meter)
	if err == nil && meter(len(write.Add)) && !x.Packed {
		write.Remove, err = r.pendingEntries(x)
	}
	if err != nil || !meter(len(write.Add)+len(write.Remove)) {
		return write, cmp.Or(err, stopped)
	}
	return write, w.reserveQuota(ctx, v, &write)
}

func (w *settling) reserveQuota(ctx context.Context, v *store.View, write *command.Write) error {
	if !w.Quotas.Indexes || w.Quotas.Rows == nil || !w.table.PerUser() {
		return nil
	}
	growth, err := quota.IndexGrowth(v, w.rows.Part, write)
	if err != nil {
		return err
	}
	r, err := w.Quotas.Rows.Reserve(ctx, w.owner, quota.Amount{Bytes: growth})
	w.reserved = append(w.reserved, r)
	return err
}

func (w *settling) propose(ctx context.Context, c *command.Command) error {
	if len(c.Writes) == 0 {
		return nil
	}
	c.Clock = w.Tables.Clock.Now()
	out, err := replica.Propose(ctx, w.Tables.Log, c)
	if err == nil && (out.Stale || out.Locked) { // the next run tries again
		w.incomplete = true
		return nil
	}
	return cmp.Or(err, out.Err)
}
