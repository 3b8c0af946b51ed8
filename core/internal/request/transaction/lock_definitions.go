package transaction

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/kalamdb/kalamdb-go/core/internal/request/locktable"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/dialect"
	"github.com/kalamdb/kalamdb-go/sql/dialect/ast"
	"github.com/kalamdb/kalamdb-go/sql/writeset"
)

// A transaction can't commit if a table that it writes was altered meanwhile, and code written for
// MySQL does not retry. So a transaction takes a shared lock on the definition of each table that
// it writes or locks rows of, and a MySQL session's schema change takes that lock exclusively.
//
// Unlike MySQL's metadata locks, this one is bounded on both sides, since new transactions queue
// behind the change. Otherwise one idle transaction of any user would stop all owners' writes to
// the table, and a rewrite would no longer be online. After either bound, the change goes on
// without the lock, and COMMIT's own check fails the transactions that it overtakes.
const (
	definitionWait = 2 * time.Second // for the open transactions to end
	definitionHold = time.Second     // for the change to finish
)

func definitionLock(t *ddl.Table, mode locktable.Mode) locktable.Request {
	return locktable.Request{Key: locktable.Key{Kind: locktable.Definition, Table: t.ID}, Mode: mode}
}

// lockDefinitions locks the definitions of the tables whose versions COMMIT will check because of
// this statement.
func (l *Locks) lockDefinitions(writes *writeset.Set) error {
	if l.state.Tx == nil {
		return nil
	}
	for w := range writes.All() {
		if err := l.lockDefinition(l.use(w.Table, w.User)); err != nil {
			return err
		}
	}
	for _, read := range l.reads {
		if !l.mayLock(read.table, lockAll) {
			continue
		}
		if err := l.lockDefinition(read.table); err != nil {
			return err
		}
	}
	return nil
}

// lockDefinition must precede the table's row locks: a transaction that the change waits for may
// need those rows. A statement outside a transaction takes no such lock, since it is planned again.
func (l *Locks) lockDefinition(t *usedTable) error {
	if t.hasDefinition || l.state.Tx == nil {
		return nil
	}
	req := definitionLock(t.def, locktable.Shared)
	switch outcome := l.holder.Try(req); {
	case outcome == locktable.Blocked:
		return l.startOver(new(req))
	case outcome == locktable.Acquired && !l.state.Manager.isCurrent(t.def):
		return l.startOver(nil)
	}
	t.hasDefinition = true
	return nil
}

func (m *Manager) isCurrent(t *ddl.Table) bool {
	now, err := m.Reader.Catalog.Snapshot().Table(t.Namespace, string(t.Name))
	return err == nil && now.ID == t.ID && now.Version == t.Version
}

// AlteredTables returns the existing tables whose definitions a statement replaces or drops.
func AlteredTables(st *dialect.Statement) (tables []ast.TableRef) {
	switch n := st.Node.(type) {
	case *ast.DropTables:
		return n.Tables
	case *ast.RenameTables:
		for _, rename := range n.Renames {
			tables = append(tables, rename.From)
		}
	case *ast.AlterTable, *ast.CreateIndex, *ast.DropIndex, *ast.TruncateTable, *ast.DropTable:
		ns, name := n.(ast.AboutTable).Target()
		tables = append(tables, ast.TableRef{Namespace: ns, Name: name})
	}
	return tables
}

// AwaitWriters lets this node's transactions on some tables end, for at most the given time, and
// holds new ones back for a moment. Unless it fails, the caller must call release after its schema
// change.
func (m *Manager) AwaitWriters(
	ctx context.Context, connection uint32, tables []*ddl.Table, limit time.Duration,
) (release func(), err error) {
	holder := m.locks.NewHolder(connection)
	deadline := time.Now().Add(min(limit, definitionWait))
	for _, t := range tables {
		err = holder.Wait(ctx, definitionLock(t, locktable.Exclusive), time.Until(deadline))
		if errors.Is(err, locktable.ErrTimeout) || errors.Is(err, locktable.ErrDeadlock) {
			break
		}
		if err != nil {
			holder.EndTransaction()
			return nil, err
		}
	}
	unlock := sync.OnceFunc(holder.EndTransaction)
	timer := time.AfterFunc(definitionHold, unlock)
	return func() {
		timer.Stop()
		unlock()
	}, nil
}
