package dialect

import (
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/sql/dialect/ast"
)

// What backups and restores are of.
const (
	wordDatabase  = "DATABASE"
	wordNamespace = "NAMESPACE"
	wordUser      = "USER"
)

// backup reads BACKUP DATABASE | NAMESPACE ns | USER 'id' TO STORAGE 'id' ...
func (p *parser) backup() (Kind, Node, error) {
	p.next()
	n, kind := &ast.Backup{}, BackupDatabase
	var err error
	switch {
	case p.accept(wordDatabase):
	case p.accept(wordNamespace):
		kind = BackupNamespace
		n.Namespace, err = p.ownNamespace()
	case p.accept(wordUser):
		kind = BackupUser
		n.User, err = p.text("a user or group id")
	default:
		err = p.failExpected("DATABASE, NAMESPACE or USER")
	}
	if err == nil {
		err = p.expect("TO", wordStorage)
	}
	if err != nil {
		return 0, nil, err
	}
	if n.Storage, err = p.storageID(); err != nil {
		return 0, nil, err
	}
	if n.Path, err = p.backupPath(); err != nil {
		return 0, nil, err
	}
	if n.Incremental = p.accept("INCREMENTAL"); !n.Incremental {
		n.Continuous = p.accept("CONTINUOUS")
	}
	return p.complete(kind, n)
}

// backupPath consumes PATH 'p', "" where that does not stand there.
func (p *parser) backupPath() (string, error) {
	if !p.accept("PATH") {
		return "", nil
	}
	return p.text("a path in the storage, such as 'backups/chat'")
}

// restore reads RESTORE DATABASE | NAMESPACE ns [AS ns2] | TABLE t [AS t2] | USER 'id' | SHARD n
// FROM STORAGE ..., and RESTORE USER 'id', which gives back a dropped account.
func (p *parser) restore() (Kind, Node, error) {
	p.next()
	n, kind := &ast.Restore{}, RestoreDatabase
	var err error
	switch {
	case p.accept(wordDatabase):
	case p.accept(wordNamespace):
		kind = RestoreNamespace
		if n.Namespace, err = p.ownNamespace(); err == nil && p.accept("AS") {
			n.As, err = p.ownNamespace()
		}
	case p.accept(wordUser):
		id, failed := p.userID()
		if failed != nil {
			return 0, nil, failed
		}
		if p.i == len(p.toks) {
			return p.complete(RestoreUser, &ast.RestoreUser{ID: id})
		}
		kind, n.User = RestoreUserData, string(id)
	case p.accept("TABLE"):
		kind = RestoreTable
		if n.Table, err = p.table(true); err == nil && p.accept("AS") {
			n.AsTable, err = p.table(true)
		}
	case p.accept("SHARD"):
		kind = RestoreShard
		n.Shard, err = p.userShard()
	default:
		err = p.failExpected("DATABASE, NAMESPACE, TABLE, USER or SHARD")
	}
	if err == nil {
		err = p.expect("FROM", wordStorage)
	}
	if err != nil {
		return 0, nil, err
	}
	if n.Storage, err = p.storageID(); err != nil {
		return 0, nil, err
	}
	if n.Path, err = p.backupPath(); err != nil {
		return 0, nil, err
	}
	if p.accept("UNTIL") {
		if n.Until, err = p.moment(); err != nil {
			return 0, nil, err
		}
	}
	if p.accept("WITH") {
		if err := p.expect("DROPPED", "USERS"); err != nil {
			return 0, nil, err
		}
		n.WithDroppedUsers = true
	}
	if p.accept("VERIFY") {
		if err := p.expect("ONLY"); err != nil {
			return 0, nil, err
		}
		n.VerifyOnly = true
	}
	return p.complete(kind, n)
}

// userShard consumes the number of a shard other than that of the system tables.
func (p *parser) userShard() (ident.ShardID, error) {
	at := p.i
	n, err := p.small("a shard number")
	if err == nil && n == 0 {
		err = p.at(at, fault.New(fault.InvalidParameter,
			"shard 0 holds the system tables; use RESTORE DATABASE on an empty server"))
	}
	return ident.ShardID(n), err
}

// moment consumes a timestamp as a text.
func (p *parser) moment() (time.Time, error) {
	at := p.i
	s, err := p.text("a timestamp, such as '2026-07-01 12:00:00'")
	if err != nil {
		return time.Time{}, err
	}
	v, err := value.Parse(value.Timestamp, s)
	if err != nil {
		return time.Time{}, p.at(at, fault.New(fault.InvalidParameter,
			"%q is not a valid timestamp; use the format '2026-07-01 12:00:00', in UTC or with "+
				"an offset", fault.Excerpt(s, maxExcerpt)))
	}
	return time.UnixMicro(v.Int()).UTC(), nil
}

// dropBackup reads DROP BACKUP 'id'.
func (p *parser) dropBackup() (Kind, Node, error) {
	id, err := p.text("a backup id")
	if err != nil {
		return 0, nil, err
	}
	return p.complete(DropBackup, &ast.DropBackup{ID: id})
}

// showBackups reads SHOW BACKUPS [IN STORAGE 'id'].
func (p *parser) showBackups() (_ Kind, _ Node, err error) {
	n := &ast.ShowBackups{}
	if p.accept("IN") {
		if err = p.expect(wordStorage); err == nil {
			n.Storage, err = p.storageID()
		}
	}
	if err != nil {
		return 0, nil, err
	}
	return p.complete(ShowBackups, n)
}

// showBackup reads SHOW BACKUP FOR DATABASE | NAMESPACE ns.
func (p *parser) showBackup() (Kind, Node, error) {
	if err := p.expect("FOR"); err != nil {
		return 0, nil, err
	}
	n := &ast.ShowBackups{}
	if n.Database = p.accept(wordDatabase); !n.Database {
		if err := p.expect(wordNamespace); err != nil {
			return 0, nil, err
		}
		var err error
		if n.Namespace, err = p.ownNamespace(); err != nil {
			return 0, nil, err
		}
	}
	return p.complete(ShowBackups, n)
}
