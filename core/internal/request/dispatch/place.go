package dispatch

import (
	"cmp"
	"errors"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/replica"
	"github.com/kalamdb/kalamdb-go/core/session"
	"github.com/kalamdb/kalamdb-go/core/statement"
	"github.com/kalamdb/kalamdb-go/internal/identity/principal"
	"github.com/kalamdb/kalamdb-go/sql/dialect"
)

// place returns a replica.Elsewhere unless the statement at index i should run on this node.
// Otherwise it returns the shard that the statement is here for, or 0.
func (c *call) place(i int) (ident.ShardID, error) {
	stmts := c.stmts[i : i+1]
	switch splits := c.cluster.splits; {
	case c.Hosted != nil:
		return 0, c.m.requireLeader(c.Hosted.Lead)
	case i > c.cluster.first && (!splits || c.session.state.Tx != nil):
		return 0, nil
	case !splits:
		stmts = c.stmts[i:]
	}
	shard, err := c.m.place(c.id, stmts, c.missingShard(i))
	if err == nil {
		return shard, nil
	}
	if c.cluster.leased && c.m.reachableShard(err) != 0 {
		return 0, nil
	}
	if c.Session != nil {
		if err = c.keepHere(i, err); err == nil {
			return 0, nil
		}
	}
	if !replica.IsElsewhere(err) {
		c.m.Board.Refuse(fault.CodeOf(err))
	}
	return 0, err
}

// missingShard returns the shard for which another node has sent the statement at i here, or 0.
func (c *call) missingShard(i int) ident.ShardID {
	if i > c.cluster.first {
		return 0
	}
	return c.Shard
}

// isForwardable is false for a statement that needs this node's bound rows, locks or lease.
func (c *call) isForwardable(i int) bool {
	return c.cluster != nil && (c.cluster.splits || len(c.stmts) == 1) && !c.Bind &&
		!c.cluster.leased && c.Hosted == nil && c.missingShard(i) == 0
}

// place decides where statements run together: changes of the catalogue, an account or a job on the
// leader of the system tables, a statement about a live query on the node that serves it, and all
// others where the rows of the acting user or the named group are.
func (m *Manager) place(id session.Identity, stmts []dialect.Statement, missing ident.ShardID) (
	ident.ShardID, error,
) {
	if slices.ContainsFunc(stmts, func(st dialect.Statement) bool { return m.Leads(st.Kind) }) {
		return 0, m.Reader.Leading()
	}
	if node := m.ServingNode(&stmts[0]); node != 0 {
		return 0, m.Reader.Is(node)
	}
	if !slices.ContainsFunc(stmts, func(st dialect.Statement) bool {
		return m.Row(st.Kind).Place != statement.Anywhere
	}) {
		return 0, nil
	}
	if missing != 0 {
		return missing, m.Reader.HasShard(missing)
	}
	if len(stmts) == 1 {
		if u, err := ident.ParseUserID(string(stmts[0].As)); stmts[0].As != "" && err == nil {
			id.As = u
		}
		id.Group = cmp.Or(stmts[0].Group, id.Group)
	}
	if id.Group == "" && id.Acting() == "" || id.Caller == principal.Visitor {
		return 0, nil
	}
	shard := m.Reader.DB.Layout().Of(id.Owner())
	return shard, m.Reader.HasShard(shard)
}

// Leads reports whether a kind of statement runs on the leader of the system tables.
func (m *Manager) Leads(k dialect.Kind) bool {
	switch p := m.Row(k).Place; k.Info().Class {
	case dialect.Schema, dialect.Account, dialect.Work:
		return p == statement.Usual || p == statement.Leader
	default:
		return p == statement.Leader
	}
}

// ServingNode returns the node that serves the live query which a statement is about, or 0.
func (m *Manager) ServingNode(st *dialect.Statement) ident.NodeID {
	if serves := m.Row(st.Kind).Serves; serves != nil {
		return serves(st.Node)
	}
	return 0
}

// hasFixedNode reports whether a statement can run on one node only. It takes no part in a
// transaction.
func (m *Manager) hasFixedNode(st *dialect.Statement) bool {
	return m.Leads(st.Kind) || m.ServingNode(st) != 0
}

// requireLeader returns a replica.Elsewhere unless this node leads a shard, or that is 0.
func (m *Manager) requireLeader(shard ident.ShardID) error {
	if shard == 0 {
		return nil
	}
	if leader, _ := m.Reader.Log.Leader(shard); leader != m.Reader.Log.Node() {
		return replica.NotLeading(shard)
	}
	return nil
}

// keepHere is called with the error of Manager.place. It returns nil if the statement must start on
// this node anyway, because of the session's transaction or its bound rows.
func (c *call) keepHere(i int, elsewhere error) error {
	state, st := &c.session.state, &c.stmts[i]
	tx := state.Tx
	switch {
	case state.IsLost(), tx != nil && (st.Kind == dialect.Commit || st.Kind == dialect.Rollback):
		return nil
	case tx != nil && c.cluster.splits && c.m.hasFixedNode(st): // it may be refused in a transaction
		return nil
	}
	shard := c.m.reachableShard(elsewhere)
	if shard != 0 && (tx == nil && c.Bind || tx != nil && !tx.BeganWith(shard)) {
		return nil
	}
	return state.ExplainMove(tx, elsewhere, false)
}

// reachableShard returns the shard that an error of place asks for, if this node can use another
// node's replica of it. Otherwise it returns 0.
func (m *Manager) reachableShard(err error) ident.ShardID {
	e, ok := errors.AsType[*replica.Elsewhere](err)
	if !ok || !needsReplica(e) || !m.Reader.CanReach(e.Shard) {
		return 0
	}
	return e.Shard
}

// needsReplica reports whether any node that has e's shard will do.
func needsReplica(e *replica.Elsewhere) bool { return !e.Leader && e.Node == 0 }
