// Package nodes has the statements about the nodes of a cluster, and CLUSTER UPGRADE, which also
// works on a single server.
package nodes

import (
	"context"
	"fmt"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/system"
	"github.com/kalamdb/kalamdb-go/core/access"
	"github.com/kalamdb/kalamdb-go/core/apply"
	"github.com/kalamdb/kalamdb-go/core/cluster"
	"github.com/kalamdb/kalamdb-go/core/member"
	"github.com/kalamdb/kalamdb-go/core/remote"
	"github.com/kalamdb/kalamdb-go/core/replica"
	"github.com/kalamdb/kalamdb-go/core/statement"
	tables "github.com/kalamdb/kalamdb-go/core/system"
	"github.com/kalamdb/kalamdb-go/sql/dialect"
	"github.com/kalamdb/kalamdb-go/sql/dialect/ast"
)

// Groups are the Raft groups of a cluster; see raft.Log.
type Groups interface {
	// Cut takes a snapshot of a shard, up to which its log is cut but for keep entries.
	Cut(ctx context.Context, s ident.ShardID, keep uint64) (replica.Cut, error)
}

// Parts are what the statements work with. Members, Watch and Groups are nil for a server alone.
type Parts struct {
	*tables.Tables
	Machine *apply.Machine
	Nodes   *remote.Nodes
	Members *member.Book
	Watch   *member.Watch
	Groups  Groups
}

// Statements returns the statements about nodes, whose work other nodes may ask this one for.
func Statements(p Parts) statement.Table {
	n := &nodes{Parts: p}
	if p.Groups != nil {
		n.cut = remote.New(p.Nodes, "cut", n.cutHere)
		n.upgrade = remote.New(p.Nodes, "upgrade", n.upgradeHere)
		n.replicaState = remote.New(p.Nodes, "replica state", n.replicaStateHere)
	}
	return statement.Table{
		dialect.ShowCluster:      {Run: statement.RowsOf(system.Nodes), Who: access.DBA, Local: true},
		dialect.ClusterJoin:      {Change: inCluster(n, n.join), Who: access.DBA},
		dialect.ClusterLeave:     {Change: inCluster(n, n.leave), Who: access.DBA},
		dialect.ClusterReplace:   {Change: inCluster(n, n.replace), Who: access.DBA},
		dialect.ClusterTransfer:  {Change: inCluster(n, n.transfer), Who: access.DBA},
		dialect.ClusterRebalance: {Change: inCluster(n, n.rebalance), Who: access.DBA},
		dialect.ClusterRecover:   {Change: inCluster(n, n.recover), Who: access.DBA},
		dialect.ClusterUpgrade:   {Change: n.upgradeAll, Who: access.DBA},
		dialect.ClusterSnapshot:  {Run: n.cutAll, Who: access.DBA},
	}
}

type nodes struct {
	Parts
	cut     *remote.Func[struct{}, logCut]
	upgrade *remote.Func[struct{}, formats]

	replicaState *remote.Func[ident.ShardID, replica.ReplicaState]
}

var errAlone = fault.New(fault.Unsupported,
	"this server is not part of a cluster; set cluster.node and cluster.nodes in its configuration")

// inCluster is for a change that a server alone refuses.
func inCluster[N dialect.Node](p *nodes, f func(context.Context, N) (string, error)) func(
	context.Context, *statement.Call) (string, error) {
	return func(ctx context.Context, c *statement.Call) (string, error) {
		if p.Members == nil {
			return "", errAlone
		}
		return statement.Change(func(ctx context.Context, _ *statement.Call, n N) (string, error) {
			return f(ctx, n)
		})(ctx, c)
	}
}

// These statements change the documents that say which nodes there are and what they
// have. The agents of the nodes do the rest; system.shards tells how far they are.

func (p *nodes) join(ctx context.Context, n *ast.ClusterJoin) (string, error) {
	node, err := newNode(n.Address)
	if err == nil {
		err = p.Members.Join(ctx, node)
	}
	return fmt.Sprintf("node %d is joining: start it with cluster.join = true; see system.shards "+
		"for progress", node.ID), err
}

func (p *nodes) leave(ctx context.Context, n *ast.ClusterLeave) (string, error) {
	err := p.Watch.MayLeave(ctx, n.Node)
	if err == nil {
		err = p.Members.Leave(ctx, n.Node)
	}
	return fmt.Sprintf("node %d is leaving: stop it when its state in system.nodes is 'gone'",
		n.Node), err
}

func (p *nodes) replace(ctx context.Context, n *ast.ClusterReplace) (string, error) {
	node, err := newNode(n.Address)
	if err == nil {
		err = p.checkAddressReuse(ctx, node)
	}
	if err == nil {
		err = p.Members.Replace(ctx, n.Node, node)
	}
	return fmt.Sprintf("node %d is replacing node %d: start it with cluster.join = true; see "+
		"system.shards for progress", node.ID, n.Node), err
}

// checkAddressReuse fails if a replacement has a member's address and can't take it over.
func (p *nodes) checkAddressReuse(ctx context.Context, next member.Node) error {
	list, err := p.Members.Nodes()
	if err != nil {
		return err
	}
	for _, n := range list {
		switch {
		case n.State == member.Gone || n.ID == next.ID:
		case strings.EqualFold(n.Raft, next.Raft) || strings.EqualFold(n.API, next.API):
			if p.Watch.Answers(ctx, n.ID) == nil {
				return fault.New(fault.AlreadyExists, "node %d already uses that address and is "+
					"running; give the replacement another address, or stop the node that it replaces",
					n.ID)
			}
		}
	}
	return nil
}

func (p *nodes) transfer(ctx context.Context, n *ast.ClusterTransfer) (string, error) {
	return fmt.Sprintf("node %d will become the leader of shard %d", n.To, n.Shard),
		p.Members.Transfer(ctx, n.Shard, n.To)
}

func (p *nodes) rebalance(ctx context.Context, _ *ast.ClusterRebalance) (string, error) {
	return "rebalancing replicas and leaders; see system.shards for progress",
		p.Members.Rebalance(ctx)
}

func newNode(address string) (member.Node, error) {
	list, err := cluster.ParseNodes([]string{address})
	if err != nil {
		return member.Node{}, err
	}
	return member.Node{ID: list[0].ID, Raft: list[0].Raft, API: list[0].API}, nil
}

// present returns the members of the cluster.
func (p *nodes) present() (nodes []ident.NodeID, err error) {
	list, err := p.Members.Nodes()
	for _, n := range list {
		if n.State != member.Gone {
			nodes = append(nodes, n.ID)
		}
	}
	return nodes, err
}
