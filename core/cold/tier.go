// Package cold writes, replicates, compacts and sweeps the files of cold rows. What reads rows
// there is store/cold, which a Tier has in it; package flush decides when rows go cold.
//
// A Tier knows no statement, no policy and no job. It is safe for concurrent use and runs no
// goroutine of its own: who calls Rewrite and Sweep decides when, and that the same rows are
// not rewritten twice at once. What it holds in memory is bounded, whatever the number of
// rows, users and segments. Upkeep is the kinds of jobs that call it for the segments' sake,
// and Copies looks after the files that each node has for itself.
package cold

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/core/internal/shards/shardfiles"
	"github.com/kalamdb/kalamdb-go/core/replica"
	"github.com/kalamdb/kalamdb-go/internal/memory"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/cold"
	"github.com/kalamdb/kalamdb-go/store/object"
)

// Storages knows where segments lie.
type Storages interface {
	// For returns where new segments of a user's rows go, "" for a shared table.
	For(t *ddl.Table, u ident.UserID) (ident.StorageID, error)
	Bucket(ctx context.Context, id ident.StorageID) (object.Bucket, error)
	// Path returns where a new segment lies in a storage.
	Path(ctx context.Context, id ident.StorageID, t *ddl.Table, s ident.ShardID,
		u ident.UserID, g ident.SegmentID) (string, error)
}

// Parts are what a Tier works with. All are required but Log, Clock, Gen and
// Catalog, without which it only reads, Peers, which a cluster has, Room and Memory.
type Parts struct {
	DB       *store.DB
	Storages Storages
	Log      replica.Log
	Clock    *clock.Clock
	Gen      *clock.Generator
	Catalog  *catalog.Catalog
	Peers    Peers
	Logger   *slog.Logger
	// Room fails while the disk of the data directory, where the storage `local` is, has
	// no room for a file: for one that adds to what is there, or for any. It is ErrNoFiles
	// where there is no such directory.
	Room func(adds bool) error
	// Unsaved returns the seq from which a backup may yet have to read the rows of a table, or
	// clock.MaxSeq. Nil means that there are no backups.
	Unsaved func(*ddl.Table) (clock.Seq, error)
	// Memory is charged for the files that are opened ahead of a scan.
	Memory *memory.Budget
}

// ErrNoFiles is why rows stay hot whose storage is `local`, in a store that keeps nothing on
// the machine.
var ErrNoFiles = fault.New(fault.Unsupported, "storage local can't hold files with this storage "+
	"engine; create a storage with CREATE STORAGE, and select it with ALTER TABLE ... SET "+
	"(STORAGE = ...)")

// Options bound what a Tier takes; 0 means the default.
type Options struct {
	// CacheBytes bounds the rows that are kept in memory after they were fetched.
	// Default 32 MiB.
	CacheBytes int64
	// FileBytes bounds what is kept in memory of open segments. Default 32 MiB.
	FileBytes int64
	// SegmentRows and SegmentBytes bound the rows of a segment, and the bytes of
	// their payloads. Default 1,000,000 rows and 256 MiB.
	SegmentRows  int
	SegmentBytes int64
	// ReadElsewhere is how long another node may go on reading a state in which rows
	// were in a segment that nothing points to any more: so long the file stays in a
	// storage that nodes share. 0 for a server alone.
	ReadElsewhere time.Duration
	// Reads says how long reads go, for comparing.
	Reads Reads
}

// Reads is a way in which long reads take rows out of segments; see store/cold.
type Reads = cold.Reads

// The ways of long reads.
const (
	ReadsEither  = cold.ReadsEither
	ReadsByPlace = cold.ReadsByPlace
	ReadsByScan  = cold.ReadsByScan
)

func (o Options) withDefaults() Options {
	if o.CacheBytes == 0 {
		o.CacheBytes = 32 << 20
	}
	if o.FileBytes == 0 {
		o.FileBytes = 32 << 20
	}
	if o.SegmentRows == 0 {
		o.SegmentRows = 1_000_000
	}
	if o.SegmentBytes == 0 {
		o.SegmentBytes = 256 << 20
	}
	return o
}

// Tier is the cold tier of a database.
type Tier struct {
	Parts
	*cold.Reader
	opts Options
	*state
}

// state is what a Tier has in common with those over other logs.
type state struct {
	meter  meter
	misses shardfiles.Misses

	mu      sync.Mutex
	busy    map[ident.SegmentID]bool      // being written here
	listing map[folder]chan struct{}      // whose listing or file is being written; closed when it is
	dying   map[ident.SegmentID]time.Time // when Sweep saw them first; only of shared storages
}

// New returns the cold tier of a database.
func New(parts Parts, opts Options) *Tier {
	opts = opts.withDefaults()
	if parts.Room == nil {
		parts.Room = func(bool) error { return nil }
	}
	t := &Tier{
		Parts: parts, opts: opts, state: &state{busy: make(map[ident.SegmentID]bool),
			listing: make(map[folder]chan struct{}), dying: make(map[ident.SegmentID]time.Time)},
	}
	read := cold.Options{Bucket: parts.Storages.Bucket, CacheBytes: opts.CacheBytes,
		FileBytes: opts.FileBytes, Reads: opts.Reads, Memory: parts.Memory}
	if parts.Peers != nil {
		read.Mend = t.mend
	}
	t.Reader = cold.NewReader(read)
	return t
}

// Over returns the tier written through another log, as one that carries a term.
func (t *Tier) Over(log replica.Log) *Tier {
	next := *t
	next.Log = log
	return &next
}

func (t *Tier) begin(id ident.SegmentID) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.busy[id] = true
}

func (t *Tier) end(id ident.SegmentID) {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.busy, id)
}

func (t *Tier) isBusy(id ident.SegmentID) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.busy[id]
}

// propose commits a command and returns what it did in the cold tier.
func (t *Tier) propose(ctx context.Context, c *command.Command) (edited, swapped int, err error) {
	c.Clock = t.Clock.Now()
	out, err := t.Log.Propose(ctx, c)
	if err == nil {
		err = out.Err
	}
	return out.Edited, out.Swapped, err
}
