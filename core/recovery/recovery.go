// Package recovery makes a node's data directory usable after its cluster has lost its majority for
// good, or after damage to a write-ahead log.
package recovery

import (
	"context"
	"errors"
	"os"
	"slices"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/apply"
	"github.com/kalamdb/kalamdb-go/core/backend"
	"github.com/kalamdb/kalamdb-go/core/cluster"
	"github.com/kalamdb/kalamdb-go/core/member"
	"github.com/kalamdb/kalamdb-go/core/replica"
	"github.com/kalamdb/kalamdb-go/core/secrets"
	"github.com/kalamdb/kalamdb-go/core/system"
)

// Result tells of a data directory that was taken out of its cluster.
type Result struct {
	Old, New string // ids of the clusters
	// Without are the shards that this node had no whole replica of.
	Without []ident.ShardID
	// Discarded is true if writes in a damaged log were dropped.
	Discarded bool
}

// Alone makes the directory that of a server alone; see engine.RecoverAlone. The node is
// what it was.
func Alone(ctx context.Context, dir string, o backend.Options, node member.Config) (
	out Result, err error,
) {
	if cluster.CheckAlone(dir) == nil {
		return out, fault.New(fault.InvalidParameter, "the data directory %s does not belong to "+
			"a cluster; start the server without the cluster settings", dir)
	}
	self, ok := cluster.Find(node.Nodes, node.Node)
	if !ok {
		return out, fault.New(fault.InvalidParameter, "node %d is not listed in cluster.nodes",
			node.Node)
	}
	l := &leftover{dir: dir, node: node, address: self.Raft}
	if l.Store, err = backend.Open(dir, o); err != nil {
		return out, err
	}
	defer func() { err = errors.Join(err, l.Close()) }()
	if l.machine, err = apply.Open(l.DB); err != nil {
		return out, err
	}
	if err := l.machine.Limit(node.Reads); err != nil {
		return out, err
	}
	if l.clock, err = replica.NewClock(l.DB, o.Now); err != nil {
		return out, err
	}
	l.secrets = secrets.Keeper{
		Dir: dir, Tables: &system.Tables{DB: l.DB}, Shared: true, Sealer: node.Sealer,
	}
	if err := l.secrets.Check(); err != nil { // before anything is changed
		return out, err
	}
	return l.recover(ctx)
}

// leftover is the data directory of a node whose cluster is no more.
type leftover struct {
	backend.Store
	dir     string
	node    member.Config
	address string // of its log
	machine *apply.Machine
	clock   *clock.Clock
	secrets secrets.Keeper
}

// recover may be cut off anywhere, and run again.
func (l *leftover) recover(ctx context.Context) (out Result, err error) {
	if out.Old, err = cluster.BeginAlone(l.dir, l.node.Node, cluster.NewID); err != nil {
		return out, err
	}
	_, err = os.Stat(cluster.LogDir(l.dir))
	hasLog := !os.IsNotExist(err)
	groups, err := l.groupsToRestart(hasLog)
	if err != nil {
		return out, err
	}
	if hasLog || len(groups) > 0 {
		if out.Without, err = l.finish(ctx, out.Old, groups); err != nil {
			return out, err
		}
	}
	if err := cluster.RemoveLog(l.dir); err != nil {
		return out, err
	}
	if err := backend.ForgetGroups(l.DB, l.machine); err != nil {
		return out, err
	}
	record, err := cluster.EndAlone(l.dir)
	out.New = record.Cluster
	return out, err
}

// finish applies all that the log of the old cluster has, keeps the secrets that its nodes
// shared in files, and removes from the system tables what they say of the nodes.
func (l *leftover) finish(
	ctx context.Context, old string, groups map[ident.ShardID]replica.Members,
) (without []ident.ShardID, err error) {
	log, err := backend.OpenGroups(ctx, l.DB, l.machine, l.clock, replica.GroupOptions{
		Node: l.node.Node, Cluster: cluster.LogID(old), Advertise: l.address, Alone: true,
		Dir: cluster.LogDir(l.dir), Timeout: l.node.QuorumTimeout, Logger: l.node.Logger,
		Groups: groups,
	})
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, log.Close()) }()
	if without, err = log.Finish(ctx); err != nil {
		return nil, err
	}
	if slices.Contains(without, ident.SystemShard) {
		return nil, fault.New(fault.InvalidParameter, "node %d had not finished joining its "+
			"cluster and does not have the system tables; recover another node, or restore a "+
			"backup", l.node.Node)
	}
	if without, err = l.addUnfilled(without); err != nil {
		return nil, err
	}
	l.secrets.Tables = &system.Tables{DB: l.DB, Log: log, Clock: l.clock}
	if err := l.secrets.Unshare(ctx); err != nil {
		return nil, err
	}
	book := member.Book{Tables: l.secrets.Tables, Now: time.Now}
	return without, book.Forget(ctx)
}

// addUnfilled adds to a list the new shards of a split whose replica on this node had not got its
// owners yet, and which therefore start empty. It leaves out shards that are only reserved.
func (l *leftover) addUnfilled(without []ident.ShardID) ([]ident.ShardID, error) {
	v := l.DB.View()
	defer v.Release()
	without = slices.DeleteFunc(without, func(s ident.ShardID) bool { return s > v.Layout().Last() })
	for _, s := range v.Layout().Users() {
		state, err := v.SplitState(s)
		if err != nil {
			return nil, err
		}
		if state.Count == 0 {
			without = append(without, s)
		}
	}
	return slices.Compact(slices.Sorted(slices.Values(without))), nil
}
