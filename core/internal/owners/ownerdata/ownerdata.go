// Package ownerdata defines the interface of everything that stores data by owner, that is by user
// or group. Exports, imports and erasures go through a list of Stores. Package storedstate assigns
// each kind of stored state to one of them.
//
// The package does not decide who may run these operations, or in which order the stores are
// called; core/owner does. It starts no goroutine.
package ownerdata

import (
	"context"
	"io"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/limit"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/store"
)

// Store is one kind of data that belongs to owners or mentions them. Count and Erase cover the
// whole cluster. Export and Import run on the leader of the owner's shard.
type Store interface {
	// Name describes the store's items, for receipts: "contents of files".
	Name() string
	// Export adds the owner's data to an archive.
	Export(ctx context.Context, to *Export) error
	// Import returns the steps that load the store's part of an archive. It writes nothing.
	Import(ctx context.Context, from *Import) ([]Step, error)
	// Erase removes the user's data and returns the number of items removed. It is idempotent, and
	// is called until Count returns 0.
	Erase(ctx context.Context, s Subject) (int64, error)
	// Count returns the number of items that Erase has yet to remove.
	Count(ctx context.Context, s Subject) (int64, error)
}

// Subject is the user to erase.
type Subject struct {
	User ident.UserID `json:"user"`
	// Alias replaces the id in data that belongs to others.
	Alias string `json:"alias"`
	// Erasure is the name of the erasure's document.
	Erasure string `json:"erasure"`
	// Before limits Count to older documents. Otherwise a flow that keeps mentioning the id would
	// keep the erasure from ever finishing.
	Before clock.Seq `json:"before"`
}

// Export is an archive that is being written, or the part of one that holds a group's rows.
type Export struct {
	Owner   ident.UserID
	View    *store.View
	Catalog *catalog.Snapshot
	// WithGroups adds the rows that a user wrote in groups.
	WithGroups bool
	// Author, if set, limits the export to the rows that this user wrote.
	Author ident.UserID
	// Grantee, if set, leaves out the tables on which it lacks SELECT.
	Grantee ddl.Grantee
	// Referenced collects the ids of the files that the rows of Author refer to.
	Referenced map[string]bool
	// Folder is the prefix of entry names.
	Folder string
	// Manifest lists the entries; stores append to it. It is an *owner.Manifest, which is
	// part of the public API and can't be imported here.
	Manifest any
	// Entry adds an entry with the content that write produces.
	Entry func(name string, compress bool, write func(io.Writer) error) error
}

// Import is an archive that is being loaded.
type Import struct {
	Owner    ident.UserID
	Archive  *Reader
	Manifest any // as in Export
	// Author is the only AUTHOR that added rows may have, or "" if they keep the archive's.
	Author ident.UserID
	// BoundUser is the user whose grants and policies apply, or "" if none do.
	BoundUser ident.UserID
	// LongKeys lifts limits.key_size and the limit on content types.
	LongKeys bool
	// Began and BeganAt are the shard's seq and the time just before the first write. They are zero
	// until then, unless an interrupted attempt has written something.
	Began   clock.Seq
	BeganAt time.Time
	// FileIDs maps the archive's files to the ids they will have. A file keeps its id unless the
	// owner already has one at the same path.
	FileIDs map[FileID]string
	// Growth is what the import adds to the owner's usage. The steps' checks add to it.
	Growth limit.Has
	// Rounded counts the values that have more digits than their columns store.
	Rounded int64
	// Expiring names the loaded tables that have RETAIN.
	Expiring []string
	// Migrated names the loaded tables that a migration has locked since the export.
	Migrated []string
	// Progress reports further rows, tables and files as done.
	Progress func(rows int64, tables, files int) error
}

// FileID identifies one of an owner's files.
type FileID struct {
	Namespace ident.NamespaceID
	ID        string
}

// Step is a part of an import. All steps are checked before the first is applied.
type Step struct {
	Phase Phase
	// Check returns the error that Apply would run into, without writing.
	Check func(context.Context) error
	Apply func(context.Context) error
	// Undo removes what was added since Import.Began, also by an earlier attempt. It does not depend
	// on Check or Apply having run.
	Undo func(context.Context) error
}

// Phase orders steps.
type Phase int

// The phases of an import. Overwriting comes last, because it is the hardest to undo.
const (
	AddFiles Phase = iota // rows may refer to them
	AddRows
	Overwrite
)

// NotExported implements Export and Import for stores of operational data, which is not part of an
// archive.
type NotExported struct{}

// Export implements Store.
func (NotExported) Export(context.Context, *Export) error { return nil }

// Import implements Store.
func (NotExported) Import(context.Context, *Import) ([]Step, error) { return nil, nil }
