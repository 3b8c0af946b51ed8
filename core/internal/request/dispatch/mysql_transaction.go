package dispatch

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/internal/request/locktable"
	"github.com/kalamdb/kalamdb-go/core/internal/request/sessionwire"
	"github.com/kalamdb/kalamdb-go/core/internal/request/sysvar"
	"github.com/kalamdb/kalamdb-go/core/internal/request/transaction"
	"github.com/kalamdb/kalamdb-go/core/replica"
	"github.com/kalamdb/kalamdb-go/sql/dialect"
	"github.com/kalamdb/kalamdb-go/sql/dialect/ast"
)

// mysqlTransaction is a transaction as its client sees it. It gets a host with its first statement
// on rows, so that a SET kalam_user before that decides the node.
type mysqlTransaction struct {
	transactionModes
	implicit bool  // it began because autocommit is off
	actor    actor // SET kalam_user and kalam_group
	host     *host // nil until it needs one

	// aborted is set if the server rolled back a transaction that the client may believe to be open.
	// Until the client ends it, statements fail. They would otherwise commit without the earlier
	// ones, or use another owner's rows.
	aborted bool
}

type transactionModes struct {
	isolation string
	readOnly  bool
}

var (
	errAborted = fault.New(fault.TransactionConflict, "the transaction was rolled back after an "+
		"error or a timeout; send ROLLBACK and run it again")
	errReadOnly = fault.New(fault.InvalidSQL, "the statement cannot run in a READ ONLY transaction").
			WithMySQL(fault.MySQLReadOnlyTransaction)
)

// The statements that a session sends to a host by itself.
var (
	commitStatement   = ownStatement(dialect.Commit, "COMMIT", &ast.Commit{})
	rollbackStatement = ownStatement(dialect.Rollback, "ROLLBACK", &ast.Rollback{})
	// emptyQuery is sent for the effect of its sessionwire.Options.
	emptyQuery = ownStatement(dialect.Select, "SELECT 1", nil)
)

func ownStatement(kind dialect.Kind, text string, node dialect.Node) *dialect.Statement {
	return &dialect.Statement{
		Kind: kind, Text: text, Node: node, MySQL: &dialect.MySQLTraits{Source: text},
	}
}

func (tx *mysqlTransaction) renewable() bool {
	return tx.implicit || tx.isolation == sysvar.ReadCommitted ||
		tx.isolation == sysvar.ReadUncommitted
}

// configure sets the options of a statement in the transaction.
func (tx *mysqlTransaction) configure(opts *sessionwire.Options, st *dialect.Statement) {
	opts.Transaction, opts.Renewable = true, tx.renewable()
	switch tx.isolation {
	case sysvar.RepeatableRead:
		opts.Snapshot = st.Kind == dialect.Select && !st.MySQL.LocksRows
	case sysvar.Serializable:
		opts.TableLock = locktable.Shared
	default:
		opts.ReadCommitted = true
	}
}

// currentModes returns the modes of the open transaction, or else those of the next one.
func (m *mysqlState) currentModes() transactionModes {
	switch {
	case m.tx != nil:
		return m.tx.transactionModes
	case m.nextModes != nil:
		return *m.nextModes
	}
	return m.modes
}

func (m *mysqlRequest) begin(modes transactionModes, implicit bool) error {
	if err := m.manager.Deny.Check(m.login.Role, dialect.Begin, nil); err != nil {
		return err
	}
	m.tx, m.nextModes = &mysqlTransaction{transactionModes: modes, implicit: implicit}, nil
	return nil
}

// beginImplicitly begins a transaction if autocommit is off and none is open.
func (m *mysqlRequest) beginImplicitly() error {
	if m.tx != nil || m.autocommit {
		return nil
	}
	return m.begin(m.currentModes(), true)
}

// controlTransaction runs a statement of the class dialect.Transaction.
func (m *mysqlRequest) controlTransaction(ctx context.Context, st *dialect.Statement, res *Result,
) (err error) {
	modes, chain := m.currentModes(), false
	switch n := st.Node.(type) {
	case *ast.Begin:
		return m.startTransaction(ctx, n)
	case *ast.Commit:
		err, chain = m.commit(ctx, res), n.Chain
	case *ast.Rollback:
		m.rollback(ctx)
		chain = n.Chain
	default:
		return m.runSavepointStatement(ctx, st)
	}
	if m.nextModes = nil; err != nil || !chain {
		return err
	}
	return m.begin(modes, false)
}

func (m *mysqlRequest) startTransaction(ctx context.Context, n *ast.Begin) error {
	if m.tx != nil && m.tx.aborted {
		m.tx = nil
	}
	if err := errors.Join(m.commit(ctx, nil), m.unlockTables(ctx)); err != nil {
		return err
	}
	modes := m.currentModes()
	modes.readOnly = n.ReadOnly || modes.readOnly && !n.ReadWrite
	if err := m.begin(modes, false); err != nil {
		return err
	}
	if !n.ConsistentSnapshot || modes.isolation != sysvar.RepeatableRead {
		return nil
	}
	err := m.runInTransaction(ctx, emptyQuery)
	if err != nil {
		m.rollback(ctx)
	}
	return err
}

func (m *mysqlRequest) runSavepointStatement(ctx context.Context, st *dialect.Statement) error {
	if err := m.beginImplicitly(); err != nil {
		return err
	}
	switch {
	case m.tx != nil && m.tx.aborted:
		return errAborted
	case m.tx != nil:
		return m.runInTransaction(ctx, st)
	}
	switch n := st.Node.(type) {
	case *ast.RollbackToSavepoint:
		return transaction.UnknownSavepoint(n.Name)
	case *ast.ReleaseSavepoint:
		return transaction.UnknownSavepoint(n.Name)
	}
	return nil // with autocommit, the savepoint ends with its statement
}

func (m *mysqlRequest) runInTransaction(ctx context.Context, st *dialect.Statement) error {
	out, err := m.prepare(ctx, st, discard)
	if err != nil {
		return err
	}
	var opts sessionwire.Options
	m.tx.configure(&opts, st)
	return m.runHosted(ctx, out, opts)
}

// commit commits the transaction, if one is open. It ends the transaction even if it fails. res
// gets the seq of the commit, and may be nil.
func (m *mysqlRequest) commit(ctx context.Context, res *Result) error {
	tx := m.tx
	if tx == nil {
		return nil
	}
	var err error
	switch {
	case tx.aborted:
		err = errAborted
	case tx.host != nil:
		var out outgoing
		out, err = m.prepare(ctx, commitStatement, func(committed *Result) error {
			if res != nil {
				res.Seq = committed.Seq
			}
			return nil
		})
		if err == nil {
			_, err = m.runOn(ctx, tx.host, out, sessionwire.Options{LockWait: m.lockWait})
		}
	}
	if err != nil {
		m.rollback(ctx)
	}
	m.tx = nil
	return err
}

// commitImplicitly commits before a statement that can't be part of a transaction. If that
// transaction acts for somebody, another one continues it with the same kalam_user and
// kalam_group: the client has not ended it, and its next statements are still meant for them.
func (m *mysqlRequest) commitImplicitly(ctx context.Context) error {
	tx := m.tx
	err := m.commit(ctx, nil)
	if tx != nil && (tx.aborted || tx.actor != (actor{})) {
		tx.host, tx.aborted = nil, err != nil
		m.tx = tx
	}
	return err
}

// cleanupTime bounds a request that a host must get even if the client's request was cancelled.
const cleanupTime = 5 * time.Second

// rollback rolls the transaction back, if one is open. It cannot fail, because a host that does
// not respond is closed, which has the same effect.
func (m *mysqlRequest) rollback(ctx context.Context) {
	tx := m.tx
	if m.tx = nil; tx == nil || tx.host == nil || tx.host.state.Lost {
		return
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), cleanupTime)
	defer cancel()
	h, out := tx.host, m.outgoingAs(m.login, rollbackStatement, discard)
	out.req.Hosted = &sessionwire.Options{Transaction: true}
	if err := h.run(ctx, out.id, out.req, discard); h.state.Lost ||
		err != nil && h.state.InTransaction {
		m.dropHost(h)
	}
}

// abort handles a transaction that its host has rolled back with the error cause. Clients expect a
// rollback only after a conflict, which is MySQL's error 1213.
func (m *mysqlRequest) abort(ctx context.Context, cause error) {
	tx := m.tx
	if m.rollback(ctx); tx.actor != (actor{}) || !fault.Is(cause, fault.TransactionConflict) {
		tx.host, tx.aborted = nil, true
		m.tx = tx
	}
}

// abortUnchosen rolls back a transaction whose SET kalam_user or kalam_group has failed, so that a
// client that ignores the error does not go on with the previous owner's rows.
func (m *mysqlRequest) abortUnchosen(ctx context.Context, n *ast.SetVariables) {
	if m.tx == nil && m.autocommit || !slices.ContainsFunc(n.Assignments, choosesForTransaction) {
		return
	}
	aborted := &mysqlTransaction{transactionModes: m.currentModes(), aborted: true}
	m.rollback(ctx)
	m.tx = aborted
}

func choosesForTransaction(a ast.VariableAssignment) bool {
	return (a.Name == variableUser || a.Name == variableGroup) &&
		a.Scope != ast.ScopeUser && a.Scope != ast.ScopeSession
}

// tableProbe returns a query that opens a table or a view, and reads nothing.
func tableProbe(name string) string { return "SELECT 1 FROM " + name + " LIMIT 0" }

func (m *mysqlRequest) lockTables(ctx context.Context, n *ast.LockTables) error {
	// A common order avoids deadlocks between two of these statements.
	tables := slices.SortedStableFunc(slices.Values(n.Tables), func(a, b ast.TableLock) int {
		return cmp.Compare(a.Name, b.Name)
	})
	probes := make([]outgoing, len(tables))
	for i, t := range tables {
		st, err := m.parseOwn(tableProbe(t.Name))
		if err == nil {
			probes[i], err = m.prepare(ctx, st, discard)
		}
		if err != nil {
			return err
		}
	}
	if err := errors.Join(m.commitImplicitly(ctx), m.unlockTables(ctx)); err != nil {
		return err
	}
	m.tablesLocked = true
	for i, t := range tables {
		opts := sessionwire.Options{TableLock: locktable.Shared, KeepTableLock: true,
			LockWait: time.Duration(m.system.Known(sysvar.TableLockWait).Int()) * time.Second}
		if t.Write {
			opts.TableLock = locktable.Exclusive
		}
		if err := m.runHosted(ctx, probes[i], opts); err != nil {
			return errors.Join(withoutPosition(asLockingError(err)), m.unlockTables(ctx))
		}
	}
	return nil
}

func (m *mysqlRequest) unlockTables(ctx context.Context) (err error) {
	if !m.tablesLocked {
		return nil
	}
	m.tablesLocked = false
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), cleanupTime)
	defer cancel()
	for _, h := range m.hosts {
		if h.state.HoldsLocks {
			out := m.outgoingAs(m.login, emptyQuery, discard)
			_, failed := m.runOn(ctx, h, out, sessionwire.Options{UnlockTables: true})
			err = errors.Join(err, failed)
		}
	}
	return err
}

func asLockingError(err error) error {
	if !replica.IsElsewhere(err) {
		return err
	}
	return fault.New(fault.CrossShardTransaction, "the table cannot be locked from this session: "+
		"%v; choose its owner with SET SESSION kalam_user or kalam_group", err)
}
