// Package backup backs up and restores a database, a namespace or one owner's data.
//
// A backup is one object in a storage, which is there as a whole or not at all, with files beside
// it that the backups of a place share. An increment has the changes since its base. A restore
// puts what was there into tables that nobody sees yet, and shows them all at once. See
// docs/format/backup.md and docs/adr/0028-backup.md.
package backup

import (
	"cmp"
	"context"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/apply"
	"github.com/kalamdb/kalamdb-go/core/cold"
	"github.com/kalamdb/kalamdb-go/core/erasure"
	"github.com/kalamdb/kalamdb-go/core/exec"
	"github.com/kalamdb/kalamdb-go/core/files"
	"github.com/kalamdb/kalamdb-go/core/internal/shards/remoteshard"
	"github.com/kalamdb/kalamdb-go/core/internal/wiring"
	"github.com/kalamdb/kalamdb-go/core/job"
	"github.com/kalamdb/kalamdb-go/core/owner"
	"github.com/kalamdb/kalamdb-go/core/remote"
	"github.com/kalamdb/kalamdb-go/core/schedule"
	"github.com/kalamdb/kalamdb-go/core/session"
	"github.com/kalamdb/kalamdb-go/core/statement/schema"
	"github.com/kalamdb/kalamdb-go/core/storage"
	"github.com/kalamdb/kalamdb-go/core/system"
	"github.com/kalamdb/kalamdb-go/internal/outbound/drill"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
)

// Options configure backups.
type Options struct {
	// Key encrypts them; "" leaves them as they are. Who has lost it has lost the backups.
	Key string
	// Verify is how often the newest backup of each place is tried by a restore; 0 is never.
	Verify time.Duration
	// Times are when a full backup of the database is made in To without being asked; zero is never.
	// Those that are older than Keep are dropped, but for the last good ones; 0 drops none.
	Times schedule.Times
	To    ident.StorageID
	Keep  time.Duration
	// ShipInterval is how often a continuous backup ships changes; 0 means half a second.
	// MergeInterval is how often its shipments are merged into one object; 0 means ten minutes.
	ShipInterval, MergeInterval time.Duration
}

// Parts are what Backups work with. All are required.
type Parts struct {
	*system.Tables
	Catalog  *catalog.Catalog
	Machine  *apply.Machine
	Storages *storage.Registry
	Tier     *cold.Tier
	Files    *files.Files
	Owners   *owner.Owners
	Jobs     *job.Manager
	Gen      *clock.Generator
	Adopt    func(context.Context, *schema.Adoption) error
	Follow   func() error // reads definitions again, flows among them
	// Run runs statements where their rows are.
	Run      func(context.Context, session.Identity, exec.Request, exec.Sink) error
	Alone    bool   // no other node has rows
	Database string // id of the data directory or the cluster
	Release  string // of this program
	Erasures *erasure.Register
	Now      func() time.Time
	// Violates returns the first CHECK constraint that a row violates, or nil.
	Violates func(context.Context, *ddl.Table, []value.Value) (*ddl.Check, error)
	// ComputeGenerated sets the generated columns of a row. If it is nil, RESTORE USER refuses a
	// backup in which they were defined differently.
	ComputeGenerated func(context.Context, *ddl.Table, []value.Value) error
	// Deprecated: UpgradedTo03 is ignored, since every node runs release 0.4 or later.
	UpgradedTo03 func() bool
	// Remote reads and writes the shards of other nodes. It is nil for a single server.
	Remote *remoteshard.Shards
	// Wiring is set by the engine. Other callers leave it zero.
	Wiring wiring.Backups
}

// Backups makes and restores backups. It is safe for concurrent use. It owns the goroutines that
// ship and merge continuous backups, which end in Close.
type Backups struct {
	Parts
	opts Options
	made time.Time

	folders  sync.Map                                 // *folderState by location
	decoded  atomic.Pointer[map[clock.Seq]*ddl.Table] // see definitions
	ship     shipping
	sidecars sidecars

	toldErased   atomic.Pointer[time.Time] // when TellErased last ran; nil if it failed, or has not
	tableChanges *lru.Cache[clock.Seq, tableChange]
	readers      readers
	sweepCopies  *remote.Func[struct{}, struct{}]
	folderCalls  folderCalls

	listTask, checkTask tableTask

	shippedFollowers sync.Map // *followers by namespace
}

// New returns Backups.
func New(p Parts, o Options) *Backups {
	o.ShipInterval = cmp.Or(o.ShipInterval, 500*time.Millisecond)
	o.MergeInterval = cmp.Or(o.MergeInterval, 10*time.Minute)
	b := &Backups{Parts: p, opts: o, made: p.Now()}
	b.tableChanges, _ = lru.New[clock.Seq, tableChange](tableChangesCached) // fails only for size 0
	b.ship.series = make(map[string]*series)
	if p.Owners != nil {
		b.sweepCopies = remote.New(p.Owners.Nodes, "sweep copies", b.sweepCopiesHere)
		b.folderCalls = b.newFolderCalls(p.Owners.Nodes)
		b.listTask = newTableTask(p.Owners.Nodes, "list restored segments", b.writeListings)
		b.checkTask = newTableTask(p.Owners.Nodes, "check restored table", b.checkRestored)
	}
	return b
}

// DefaultFolder has the backups for which no path is named.
const DefaultFolder = "backups"

// Names of parameters of jobs.
const (
	paramBackup  = "backup"
	paramRestore = "restore"
	paramWarning = "warning" // for the message of a restore
	paramEmpty   = "empty"   // set if the server was empty when the restore was requested
	paramID      = "id"      // of a restore, which is the same for all attempts; a ULID

	paramBackupJob = "backup_job" // the job that a RESTORE TABLE waits for, or ""
)

// Kinds returns the kinds of jobs, which begin once of returns the Backups.
func Kinds(of func() *Backups) []job.Kind {
	run := func(f func(*Backups, context.Context, *job.Work) error) func(
		context.Context, *job.Work) error {
		return func(ctx context.Context, w *job.Work) error {
			return retryIfMoved(f(of(), ctx, w))
		}
	}
	return []job.Kind{
		{Name: job.Backup, Resume: true, Run: run((*Backups).runBackup)},
		{Name: job.Restore, Resume: true, Run: run((*Backups).runRestore)},
		{Name: job.TryBackup, Resume: true, Run: run((*Backups).runTrial)},
	}
}

// Wanted says what is to be backed up, and how.
type Wanted struct {
	Scope
	Storage     ident.StorageID
	Path        string // "" for DefaultFolder
	Incremental bool
	Continuous  bool

	scheduled bool
}

// folder returns the folder of a path, which ends with a slash.
func folder(path string) (string, error) {
	path = strings.Trim(cmp.Or(path, DefaultFolder), "/")
	for part := range strings.SplitSeq(path, "/") {
		if part == "" || part == "." || part == ".." || strings.ContainsAny(part, "\\\x00") ||
			len(path) > 500 {
			return "", fault.New(fault.InvalidParameter, "%.100q is not a valid backup path; use "+
				"a path such as folder/subfolder, of at most 500 bytes", path)
		}
	}
	return path + "/", nil
}

// at opens a place, with write for making backups there.
func (b *Backups) at(ctx context.Context, id ident.StorageID, folder string, write bool) (
	*place, error,
) {
	if write && b.readOnly(id) {
		return nil, drill.Refuse("change the backups in storage " + string(id))
	}
	bucket, err := b.Storages.ForBackups(ctx, id, write)
	if err != nil {
		return nil, err
	}
	state, _ := b.folders.LoadOrStore(location{id, folder}, &folderState{turn: make(turn, 1)})
	return &place{Bucket: bucket, Storage: id, Folder: folder, key: b.opts.Key,
		folderState: state.(*folderState)}, nil
}

// readOnly reports whether a drill prevents writes to a storage. The registry enforces that; this
// only keeps work from starting that would fail, and be retried for ever.
func (b *Backups) readOnly(id ident.StorageID) bool {
	return drill.On() && id != ident.LocalStorage && b.DB.Dir() != ""
}

// folderState is what this process shares among all users of a place.
type folderState struct {
	// turn is held to add a backup, to merge and to drop. Shipments don't take it.
	turn    turn
	guard   fileGuard
	headers atomic.Pointer[map[string]*entry] // of the packs that the last listing had to open
}

// turn is a lock that can be waited for under a context. Its capacity is 1.
type turn chan struct{}

func (t turn) take(ctx context.Context) error {
	select {
	case t <- struct{}{}:
		return nil
	case <-ctx.Done():
		return fault.From(ctx.Err())
	}
}

func (t turn) tryTake() bool {
	select {
	case t <- struct{}{}:
		return true
	default:
		return false
	}
}

func (t turn) release() { <-t }

// checkTime bounds the checks that a statement makes before it starts a job. They only report a
// mistake early: the job repeats them, however long they take.
const checkTime = 2 * time.Second

// checkBriefly runs a check for at most checkTime.
func checkBriefly(ctx context.Context, check func(context.Context) error) error {
	brief, cancel := context.WithTimeout(ctx, checkTime)
	defer cancel()
	if err := check(brief); brief.Err() == nil || ctx.Err() != nil {
		return err
	}
	return nil
}
