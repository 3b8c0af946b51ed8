package topics

import (
	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/keyspace"
	"github.com/kalamdb/kalamdb-go/core/feed"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/writeset"
)

// Backup is the part of a restore that core/backup hands to flows/topics. Programs don't use it.
type Backup struct {
	IDs    map[int]int           // the new number of each restored topic, by its old one
	Layout keyspace.Layout       // of the database that made the backup
	Tables map[string]*ddl.Table // the restored ones, by full name
	Hold   bool                  // unacknowledged messages become dead letters

	// Read calls f with the documents of a system table as of the restored moment.
	Read func(k *catalog.Kept, f func(name string, decode func(doc any) error) error) error
	// Pending calls f, in order, with the changes that the topics may lack.
	Pending func(f func(*feed.Change) error) error
	// Omits reports whether the restore leaves out an owner's change.
	Omits func(owner ident.UserID, seq clock.Seq) bool
	// Alias returns the replacement for the erased author of a change, or "". It is nil if nobody
	// was erased.
	Alias func(author ident.UserID, seq clock.Seq) string
	// Write inserts those documents that don't exist.
	Write func(k *catalog.Kept, s ident.ShardID, writes []writeset.Write) error
	// Notef adds a sentence to the result.
	Notef func(format string, args ...any)
}
