// Package storedstate declares each kind of stored state once: who owns it, and what backups,
// exports, erasures, DROP and splits do with it. Those operations select their tables and documents
// from the declarations in kinds.go; see docs/adr/0103-stored-state.md.
package storedstate

import (
	"regexp"

	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/core/internal/upgrade"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
)

// Kind describes one kind of stored state. No field has a default.
type Kind struct {
	// Table is the stored system table with the documents, or nil for a kind of partition.
	Table *catalog.Kept
	// Names matches the names of the documents or partitions.
	Names   *regexp.Regexp
	Owner   Owner
	Since   upgrade.Release // the first release that stored it
	Backup  Backup
	Restore Restore
	Export  Export
	Erasure Erasure
	Drop    Drop
	Split   Split
	// Sealed is the JSON field that holds encrypted secrets, or NoSecrets. A backup has the field
	// only if the kind is restored, by code that encrypts it with the new server's key.
	Sealed string
}

// NoSecrets is Kind.Sealed for a kind without encrypted fields.
const NoSecrets = "-"

// Owner is who the state belongs to, and where that is recorded.
type Owner int

// The owners.
const (
	Server         Owner = iota + 1
	Namespace            // the name is the namespace's, or begins with it and a dot
	NamespaceField       // the document's field "namespace"
	Topic                // the name begins with the topic's number
	EventOwner           // the field "event.owner" of a flow's run
	NamedGroup           // the name is the group's id, and the key has no owner
	User                 // in the key
	Group                // in the key
	UserOrGroup          // in the key
)

// InKey reports whether the owner is part of the stored key.
func (o Owner) InKey() bool { return o == User || o == Group || o == UserOrGroup }

// The earlier releases, by their barriers. A new kind has the present release's constant from
// package upgrade, and is not restored until that release is active.
const (
	Since01 = upgrade.Release(1)
	Since02 = upgrade.Release(command.Forgets)
	Since03 = upgrade.Release(command.Release03)
	Since04 = upgrade.Release(command.Release04)
	Since05 = Since04 + 1
)

// Backup is the narrowest backup that has a kind. The wider ones have it too.
type Backup int

// The backups, from wide to narrow.
const (
	NoBackup Backup = iota + 1
	DatabaseBackup
	NamespaceBackup
	OwnerBackup
)

// Restore is how a kind returns from a backup, or why it does not; see omissions.go.
type Restore struct {
	way int // 0 if it does not return
	// Reason is why it does not. It is required then.
	Reason string
	// Loss names it in the result of a restore. It is "" if nobody can notice a loss.
	Loss string
}

// The ways to restore.
var (
	Copied             = Restore{way: 1} // unless it exists, in the order of the declarations
	CopiedWithDatabase = Restore{way: 2} // the same, but not by the restore of a namespace
	Adapted            = Restore{way: 3} // by its own code in core/backup
)

// Export is which exports of an owner have a kind.
type Export int

// The ways to export. core/owner needs a writer for each kind with one of the last two.
const (
	NotExported Export = iota + 1
	ExportedWithRows
	ExportedAlways
	ExportedWithGroups
)

// Erasure is the step of ERASE USER that removes the user from a kind; see core/owner.
type Erasure int

// The steps of an erasure.
const (
	NoUserData Erasure = iota + 1
	EraseRows          // as DROP USER does
	EraseFiles
	EraseFlows
	EraseRuns
	EraseMessages
	EraseBoundRows
	EraseLabels
	EraseAudit
	EraseIfNamed // deletes a document whose "by", "user" or "peer" is the user
	EraseCreator // removes the fields "by", "created_by" and "changed_by"
	EraseLast    // the erasure needs the document until it ends, and then removes its history
	EraseCustom  // an ownerdata.Store has code for just this kind
)

// Drop is what happens to a kind when its namespace, table, user or group is dropped.
type Drop int

// The effects of DROP.
const (
	NotDropped        Drop = iota + 1
	DropWithNamespace      // in the same command; it needs CASCADE
	DropWithOwner          // by the cleanup job, in the reverse order of the declarations
	DropCustom             // by the package that writes it, often in a later sweep
)

// Split is what happens to a kind when its shard is split.
type Split int

// The effects of a split.
const (
	Stays Split = iota + 1
	Moves       // with its owner
	InBothShards
)
