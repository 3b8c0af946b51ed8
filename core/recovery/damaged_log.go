package recovery

import (
	"context"
	"errors"
	"os"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/apply"
	"github.com/kalamdb/kalamdb-go/core/backend"
	"github.com/kalamdb/kalamdb-go/core/cluster"
	"github.com/kalamdb/kalamdb-go/core/member"
	"github.com/kalamdb/kalamdb-go/core/replica"
	"github.com/kalamdb/kalamdb-go/core/system"
	"github.com/kalamdb/kalamdb-go/internal/records/wal"
)

// DiscardDamagedLog implements engine.DiscardDamagedLog. node is zero for a single server.
func DiscardDamagedLog(ctx context.Context, dir string, o backend.Options, node member.Config) (
	out Result, err error,
) {
	if files, err := os.ReadDir(dir); err != nil || len(files) == 0 {
		return out, fault.New(fault.InvalidParameter, "there is no data directory at %q; check "+
			"storage.data_dir", dir)
	}
	attempt := func() (Result, error) {
		if node.Node != 0 {
			return Alone(ctx, dir, o, node)
		}
		if err := cluster.CheckAlone(dir); err != nil {
			return Result{}, err
		}
		s, err := backend.Open(dir, o)
		if err != nil {
			return Result{}, err
		}
		return Result{}, s.Close()
	}
	if out, err = attempt(); !errors.Is(err, wal.ErrDamaged) {
		return out, err
	}
	if node.Node != 0 {
		// Once either is cut, the store and the Raft log no longer match. The store alone is kept.
		if _, err := cluster.BeginAlone(dir, node.Node, cluster.NewID); err != nil {
			return out, err
		}
		if err := cluster.RemoveLog(dir); err != nil {
			return out, err
		}
	}
	o.DiscardDamagedLog = true
	out, err = attempt()
	out.Discarded = true
	return out, err
}

// groupsToRestart returns a group of this node alone for each shard that it holds, for use if the
// Raft log was discarded. If so, it also resets the store's positions in that log. There are no
// groups once finish has completed.
func (l *leftover) groupsToRestart(hasLog bool) (map[ident.ShardID]replica.Members, error) {
	shards, err := (&member.Book{Tables: &system.Tables{DB: l.DB}}).Shards()
	if err != nil {
		return nil, err
	}
	groups := make(map[ident.ShardID]replica.Members)
	for _, s := range shards {
		if slices.Contains(s.Has, l.node.Node) || !hasLog && s.ID == ident.SystemShard {
			groups[s.ID] = replica.Members{l.node.Node: l.address}
		}
	}
	if hasLog || len(groups) == 0 {
		return groups, nil
	}
	if err := backend.ForgetGroups(l.DB, l.machine); err != nil {
		return nil, err
	}
	if l.machine, err = apply.Open(l.DB); err != nil {
		return nil, err
	}
	return groups, l.machine.Limit(l.node.Reads)
}
