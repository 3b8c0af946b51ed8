// Package files stores files of users and groups. What there is to know of a file is a row of the
// table user_files of its namespace, which its owners read and follow like another; the content is
// in a storage, in one or more objects.
//
// An owner's equal contents are stored once, under their sum. A row and its content come to be in
// one command on the owner's shard, and a row that goes leaves a note there, from which its content
// is swept when no other row has it. What was begun and never ended is swept, too. So after a crash
// at any point there is neither a row without content nor content that stays for ever. If the table
// has HISTORY, the old versions of its rows keep their contents too; see labels.FileNote.
//
// What belongs to a shard is done on the node that leads it. Contents go from the node that has the
// request to the storage and back, never through another one.
package files

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/cold"
	"github.com/kalamdb/kalamdb-go/core/exec"
	"github.com/kalamdb/kalamdb-go/core/internal/limits/quota"
	"github.com/kalamdb/kalamdb-go/core/internal/shards/remoteshard"
	"github.com/kalamdb/kalamdb-go/core/internal/upgrade"
	"github.com/kalamdb/kalamdb-go/core/remote"
	"github.com/kalamdb/kalamdb-go/core/session"
	"github.com/kalamdb/kalamdb-go/core/storage"
	"github.com/kalamdb/kalamdb-go/core/system"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
)

// Limits bound what is stored.
type Limits struct {
	Size  int64 // of one file; 0 means 5 GiB
	Quota int64 // of all files of an owner; 0 for none
}

// Parts are what Files work with. All but Quota and the deprecated ones are required.
type Parts struct {
	*system.Tables
	Catalog  *catalog.Catalog
	Exec     *exec.Executor
	Storages *storage.Registry
	Nodes    *remote.Nodes
	// Run runs statements where the rows are.
	Run  func(context.Context, session.Identity, exec.Request, exec.Sink) error
	Gen  *clock.Generator
	Tier *cold.Tier // sends objects to other nodes, and knows whether there is room
	// Deprecated: Spread is ignored, since every node runs release 0.4 or later.
	Spread func() bool
	Now    func() time.Time
	Logger *slog.Logger
	// Quota enforces Limits.Quota. If it is nil, New makes a ledger that charges each owner.
	Quota *quota.Ledger
	// Deprecated: Upgraded is ignored, since every node runs release 0.4 or later.
	Upgraded upgrade.Gate
	// Remote lets a restore store contents for the shards of other nodes; nil for a single server.
	Remote *remoteshard.Shards
}

// Files stores and reads files. It is safe for concurrent use and owns no goroutine but those of
// calls that go on.
type Files struct {
	Parts
	limits  Limits
	holds   atomic.Int32  // of those who need contents that no row has any more
	clouds  chan struct{} // a token for each upload to a cloud
	storing sync.Map      // by contentKey: a channel that is closed when the content is stored
	begins  ownerCall[beginning, draft]
	renews  ownerCall[renewal, struct{}]
	stores  ownerCall[storing, Stored]
	finds   ownerCall[finding, found]
	uploads ownerCall[advance, draft]
	deletes *remote.Func[objects, struct{}]
	erases  ownerCall[erasing, Erased]
	usages  ownerCall[ident.UserID, Usage]
	joiner  joiner
	removed *lru.Cache[[sha256.Size]byte, time.Time] // by the hash of objects.Base
	damaged *lru.Cache[[sha256.Size]byte, struct{}]  // likewise; see verifiedReader

	thumbnails  thumbnails
	sweptOwners sync.Map // *sweptOwners by ident.ShardID
}

// defaultSize is what a file may have where nothing is configured.
const defaultSize = 5 << 30

// inClouds is how many uploads go to clouds at once: each has some parts of 8 MiB in memory.
const inClouds = 2

// New returns Files.
func New(p Parts, l Limits) *Files {
	if l.Size == 0 {
		l.Size = defaultSize
	}
	f := &Files{Parts: p, limits: l, clouds: make(chan struct{}, inClouds)}
	f.removed, _ = lru.New[[sha256.Size]byte, time.Time](removalsRemembered) // fails only for size 0
	f.damaged, _ = lru.New[[sha256.Size]byte, struct{}](damageRemembered)
	if f.Quota == nil {
		f.Quota = quota.New(quota.Options{Limits: quota.Amount{FileBytes: l.Quota}, Now: p.Now,
			Count: func(ctx context.Context, owner ident.UserID) (quota.Amount, error) {
				usage, err := f.Usage(ctx, owner)
				return quota.Amount{FileBytes: usage.Total()}, err
			}})
	}
	f.usages = newOwnerCall(f, "file usage", f.usageHere)
	f.begins = newOwnerCall(f, "begin file", f.beginHere)
	f.renews = newOwnerCall(f, "renew file", f.renewHere)
	f.stores = newOwnerCall(f, "store file", f.storeHere)
	f.finds = newOwnerCall(f, "find file", f.findHere)
	f.uploads = newOwnerCall(f, "upload file", f.advanceHere)
	f.joiner = newJoiner(f)
	f.thumbnails = newThumbnails(&p)
	f.deletes = remote.New(p.Nodes, "delete objects", f.deleteHere)
	f.erases = newOwnerCall(f, "erase files", f.eraseHere)
	return f
}

// Limits returns what may be stored.
func (f *Files) Limits() Limits { return f.limits }

// File is a file as its row has it.
type File struct {
	ID       string          `json:"id"`
	Path     string          `json:"path"`
	Name     string          `json:"name"`
	Type     string          `json:"content_type"`
	Size     int64           `json:"size"`
	Sum      string          `json:"sha256"` // in hex
	Created  time.Time       `json:"created_at"`
	Updated  time.Time       `json:"updated_at"`
	Metadata json.RawMessage `json:"metadata,omitempty"`
}

// Ref names a file of the owner whose rows an identity means.
type Ref struct {
	Namespace ident.NamespaceID `json:"namespace"`
	Path      string            `json:"path"`
	// User, if set, makes Open find a file in that user's profile instead; Path is then the file's
	// id. Other methods ignore it.
	User ident.UserID `json:"-"`
}

func (f *Files) shard(owner ident.UserID) ident.ShardID {
	return f.DB.Layout().Of(owner)
}

// table returns the table that lists the files of a namespace, which is made where there is none.
func (f *Files) table(ctx context.Context, ns ident.NamespaceID) (*ddl.Table, error) {
	t, err := f.Catalog.Snapshot().Table(ns, string(ddl.FilesTable))
	if f.Exec.Reader.Doubts(err) {
		if err := f.Exec.Reader.CatchUp(ctx); err != nil {
			return nil, err
		}
		t, err = f.Catalog.Snapshot().Table(ns, string(ddl.FilesTable))
	}
	if fault.Is(err, fault.TableNotFound) {
		if err := f.Exec.MakeFiles(ctx, ns); err != nil {
			return nil, err
		}
		if err := f.Exec.Reader.CatchUp(ctx); err != nil {
			return nil, err
		}
		t, err = f.Catalog.Snapshot().Table(ns, string(ddl.FilesTable))
	}
	switch {
	case err != nil:
		return nil, err
	case !t.ListsFiles():
		return nil, fault.New(fault.Unsupported, "namespace %s can't store files, because it has "+
			"its own table named %s; rename the table, or use another namespace",
			ns, ddl.FilesTable)
	}
	return t, nil
}

// closedOption is the option of a new namespace whose migration has yet to create the rules of
// user_files. The migration can't close that table itself, since the first upload creates it.
const closedOption = "kalam_closed"

// tableForWrites is like table, but first waits for a migration that has locked it.
func (f *Files) tableForWrites(ctx context.Context, id session.Identity, ns ident.NamespaceID) (
	*ddl.Table, error,
) {
	if _, err := f.table(ctx, ns); err != nil { // which brings the catalog up to date
		return nil, err
	}
	if err := f.Exec.AwaitFilesUnlocked(ctx, id, ns); err != nil {
		return nil, err
	}
	return f.table(ctx, ns)
}

// tableForUploads is like tableForWrites, but fails if the namespace is closed.
func (f *Files) tableForUploads(ctx context.Context, id session.Identity, ns ident.NamespaceID) (
	*ddl.Table, error,
) {
	if _, err := f.tableForWrites(ctx, id, ns); err != nil {
		return nil, err
	}
	if n, ok := f.Catalog.Snapshot().Namespace(ns); ok && n.Options[closedOption] != "" {
		return nil, fault.New(fault.PermissionDenied, "namespace %s accepts no files until its "+
			"migration is complete (option %s); run kalam migrate", ns, closedOption)
	}
	return f.table(ctx, ns) // with the rules that preceded the opening
}

// who returns an identity as it is sent to other nodes: whoever has the request ends it in time.
func who(id session.Identity) session.Identity {
	id.ExpiresAt = time.Time{}
	return id
}
