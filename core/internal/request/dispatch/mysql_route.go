package dispatch

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/internal/request/sessionwire"
	"github.com/kalamdb/kalamdb-go/core/internal/request/sysvar"
	"github.com/kalamdb/kalamdb-go/core/internal/request/transaction"
	"github.com/kalamdb/kalamdb-go/core/replica"
	"github.com/kalamdb/kalamdb-go/core/session"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/dialect"
)

// This file decides where the statements of a MySQL session run.

// outgoing is a statement of a MySQL session, ready to be sent.
type outgoing struct {
	id   session.Identity
	req  Request
	st   *dialect.Statement
	sink Sink
	// temporary is set if it may be about a temporary table.
	temporary bool
}

// outgoingAs prepares a statement for the given identity.
func (m *mysqlRequest) outgoingAs(id session.Identity, st *dialect.Statement, sink Sink) outgoing {
	req := *m.req
	req.SQL, req.parsed, req.Params = st.MySQL.Source, st, nil
	req.Namespace, req.MySQL = m.database, new(m.settings)
	req.Label = m.system.Known(sysvar.Label).Str()
	return outgoing{id: id, req: req, st: st, sink: sink}
}

// prepare prepares a statement for the user and the group that the session acts for.
func (m *mysqlRequest) prepare(ctx context.Context, st *dialect.Statement, sink Sink) (
	outgoing, error,
) {
	who := m.sessionActor
	if m.tx != nil {
		who = m.tx.actor.over(who)
	}
	id, err := m.identity(ctx, who)
	if err != nil {
		return outgoing{}, err
	}
	out := m.outgoingAs(id, st, sink)
	if err = m.readVariables(st, out.req.MySQL); err != nil {
		return outgoing{}, err
	}
	if out.temporary, err = m.usesTemporary(st); err != nil {
		return outgoing{}, err
	}
	return out, nil
}

// execute runs a statement that is not about the session itself.
func (m *mysqlRequest) execute(
	ctx context.Context, st *dialect.Statement, params []value.Value, sink Sink,
) error {
	traits, class := st.MySQL, st.Kind.Info().Class
	if m.tx != nil && m.tx.aborted && (traits.UsesTables || takesLocks(traits)) {
		return errAborted
	}
	if m.forgetLostTables(st) {
		return sink(&Result{Kind: st.Kind})
	}
	out, err := m.prepare(ctx, st, sink)
	if err != nil {
		return err
	}
	out.req.Params = params
	changesSchema := class == dialect.Schema || class == dialect.Account
	if changesSchema && !saysTemporary(st) {
		if err := m.commitImplicitly(ctx); err != nil {
			return err
		}
	}
	writes := class == dialect.Write || st.Kind == dialect.RunFlow
	usesRows := traits.UsesTables && (writes || class == dialect.Read || saysTemporary(st))
	if usesRows {
		if err := m.beginImplicitly(); err != nil {
			return err
		}
	}
	if m.currentModes().readOnly && (writes || changesSchema || traits.Exclusive) {
		return errReadOnly
	}
	if usesRows { // with autocommit, this statement is the next transaction
		m.nextModes = nil
	}
	// A refused statement must not hold up writers.
	if class == dialect.Schema && !out.id.ReadOnly && !out.temporary {
		release, err := m.awaitWriters(ctx, st)
		if err != nil {
			return err
		}
		defer release()
	}
	opts := sessionwire.Options{LockWait: m.lockWait}
	switch {
	case usesRows && m.tx != nil:
		m.tx.configure(&opts, st)
	case class != dialect.Write && !traits.LocksRows && !traits.UsesNamedLocks && !out.temporary:
		return m.runPlain(ctx, out)
	}
	switch err = m.runHosted(ctx, out, opts); {
	case !replica.IsElsewhere(err):
		return err
	case opts.Transaction:
		return notInTransaction(err)
	case out.temporary:
		return notWithTemporary(err)
	}
	return m.runPlain(ctx, out) // it names the rows of an owner on another node
}

// awaitWriters lets this node's transactions end on the tables that st alters. Unless it fails, the
// caller must call release after the statement.
func (m *mysqlRequest) awaitWriters(ctx context.Context, st *dialect.Statement) (
	release func(), err error,
) {
	var tables []*ddl.Table
	catalog := m.manager.Reader.Catalog.Snapshot()
	for _, ref := range transaction.AlteredTables(st) {
		if t, err := catalog.Table(cmp.Or(ref.Namespace, m.database), string(ref.Name)); err == nil {
			tables = append(tables, t) // the statement reports the others
		}
	}
	if len(tables) == 0 || m.login.Role == ident.RoleUser || m.login.Role == ident.RoleMonitor {
		return func() {}, nil // these roles can't alter tables, and must not delay their writers
	}
	limit := time.Duration(m.system.Known(sysvar.TableLockWait).Int()) * time.Second
	return m.manager.Transactions.AwaitWriters(ctx, m.settings.ConnectionID, tables, limit)
}

func takesLocks(traits *dialect.MySQLTraits) bool {
	return traits.UsesNamedLocks && !traits.ReleasesLocks
}

// runPlain runs a statement outside the session's transaction, and without locks.
func (m *mysqlRequest) runPlain(ctx context.Context, out outgoing) error {
	out.req.Session = m.plain
	return m.manager.Run(ctx, out.id, out.req, out.sink)
}

// runHosted runs a statement where its transaction is, or else on the leader of its owner's shard.
// All sessions that act for one owner thus meet in one lock table.
func (m *mysqlRequest) runHosted(
	ctx context.Context, out outgoing, opts sessionwire.Options,
) error {
	opts.Temporary = out.temporary
	if (opts.Transaction || opts.Temporary) && m.tx != nil && m.tx.host != nil {
		_, err := m.runOn(ctx, m.tx.host, out, opts)
		return err
	}
	if h := m.temporary.host; h != nil && (opts.Transaction || opts.Temporary) {
		if accepted, err := m.runOn(ctx, h, out, opts); accepted {
			return err
		}
		if m.forgetLostTables(out.st) { // they are lost now
			return out.sink(&Result{Kind: out.st.Kind})
		}
		if _, err := m.usesTemporary(out.st); err != nil {
			return err
		}
	}
	try := func(node ident.NodeID) (accepted bool, err error) {
		h := m.hosts[node]
		if h == nil {
			if h, err = m.manager.openHost(ctx, node); err != nil {
				return false, err
			}
			m.hosts[node] = h
		}
		return m.runOn(ctx, h, out, opts)
	}
	if m.manager.Reader.Alone() {
		_, err := try(m.manager.Reader.Log.Node())
		return err
	}
	shard := m.homeShard(out)
	if h := m.releasingHost(out.st, shard); h != nil {
		_, err := m.runOn(ctx, h, out, opts)
		return err
	}
	if home := m.homes[shard]; home != nil {
		if !home.state.HoldsLocks { // which stay where they are if the leader changes
			opts.Lead = shard
		}
		if accepted, err := try(home.node); accepted {
			return err
		}
	}
	opts.Lead = shard
	return m.manager.tryReplicas(ctx, shard, func(node ident.NodeID) (bool, error) {
		accepted, err := try(node)
		if accepted {
			m.homes[shard] = m.hosts[node]
		}
		return accepted, err
	})
}

// releasingHost returns the host for a statement that only releases named locks, if the session
// has none at the home of shard. It may have taken them for another owner.
func (m *mysqlRequest) releasingHost(st *dialect.Statement, shard ident.ShardID) *host {
	home := m.homes[shard]
	if !st.MySQL.ReleasesLocks || st.MySQL.UsesTables || home != nil && home.state.HoldsLocks {
		return nil
	}
	for _, node := range slices.Sorted(maps.Keys(m.hosts)) {
		if h := m.hosts[node]; h.state.HoldsLocks {
			return h
		}
	}
	return nil
}

func (m *mysqlRequest) homeShard(out outgoing) ident.ShardID {
	id := out.id
	id.As, id.Group = cmp.Or(out.st.As, id.As), cmp.Or(out.st.Group, id.Group)
	return m.manager.Reader.DB.Layout().Of(id.Owner())
}

// runOn runs a statement on a host. If it is not accepted, nothing has happened, and the caller may
// try another node.
func (m *mysqlRequest) runOn(ctx context.Context, h *host, out outgoing, opts sessionwire.Options) (
	accepted bool, err error,
) {
	hadTransaction, hadLocks := m.tx != nil && m.tx.host == h, h.state.HoldsLocks
	if hadTransaction {
		opts.Transaction, opts.Renewable, opts.Lead = true, m.tx.renewable(), 0
	}
	out.req.Hosted = new(opts)
	err = h.run(ctx, out.id, out.req, out.sink)
	if h.state.Lost {
		m.dropHost(h)
		if h.state.NotRun && !hadTransaction && !hadLocks {
			return false, err
		}
		err = lostHost(h, err)
	} else if opts.Temporary {
		m.temporary.update(h)
	}
	switch {
	case opts.Lead != 0 && errors.Is(err, replica.NotLeading(opts.Lead)):
		return false, err
	case !opts.Transaction:
	case h.state.InTransaction, err == nil: // the transaction may have timed out just now
		m.tx.host = h
	case err != nil && (hadTransaction || h.state.Lost || fault.Is(err, fault.TransactionConflict)):
		m.abort(ctx, err)
	}
	return true, err
}

func (m *mysqlState) dropHost(h *host) {
	h.close()
	h.state.Lost = true
	m.temporary.lose(h)
	delete(m.hosts, h.node)
	maps.DeleteFunc(m.homes, func(_ ident.ShardID, home *host) bool { return home == h })
}
