package ast

import (
	"strconv"
	"strings"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/ident"
)

// Backup is BACKUP DATABASE | NAMESPACE ns | USER 'id' TO STORAGE 'id'.
type Backup struct {
	Namespace   ident.NamespaceID // "" for all namespaces
	User        string            // a user or group; "" for all owners
	Storage     ident.StorageID
	Path        string // "" for the default
	Incremental bool
	Continuous  bool
}

// DropBackup is DROP BACKUP 'id'.
type DropBackup struct{ ID string }

// ShowBackups is SHOW BACKUPS, SHOW BACKUPS IN STORAGE 'id', and SHOW BACKUP FOR DATABASE |
// NAMESPACE ns.
type ShowBackups struct {
	Database  bool              // only backups of the whole database
	Namespace ident.NamespaceID // only backups that include this namespace
	Storage   ident.StorageID   // list this storage, even other databases' backups; "" lists our own
}

// Restore is RESTORE DATABASE | NAMESPACE ns | USER 'id' | SHARD n FROM STORAGE 'id'.
type Restore struct {
	Namespace  ident.NamespaceID // "" for all namespaces
	As         ident.NamespaceID // new name; "" keeps the original name
	User       string            // a user or group; "" for all owners
	Storage    ident.StorageID
	Path       string // "" for the default
	Until      time.Time
	VerifyOnly bool
	// WithDroppedUsers gives the data of dropped users to the accounts that have their ids now.
	WithDroppedUsers bool
	Shard            ident.ShardID // 0 for all shards
	// Table is the table of RESTORE TABLE, and AsTable the name of its copy. Either may be zero.
	Table, AsTable TableRef
}

// Object returns the namespace, user or group to back up, or "" for the whole database.
func (n *Backup) Object() string { return string(n.Namespace) + n.User }

// Object returns the ID of the backup.
func (n *DropBackup) Object() string { return n.ID }

// Object returns the namespace, table, owner or shard to restore, or "" for the whole database.
func (n *Restore) Object() string {
	if n.Table.Name != "" {
		return strings.TrimPrefix(string(n.Table.Namespace)+"."+string(n.Table.Name), ".")
	}
	if n.Shard != 0 {
		return "shard " + strconv.Itoa(int(n.Shard))
	}
	return string(n.Namespace) + n.User
}

func (*Backup) node()      {}
func (*DropBackup) node()  {}
func (*ShowBackups) node() {}
func (*Restore) node()     {}
