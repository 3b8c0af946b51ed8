package checks

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/keyspace"
	"github.com/kalamdb/kalamdb-go/core/check"
	"github.com/kalamdb/kalamdb-go/core/member"
	"github.com/kalamdb/kalamdb-go/core/remote"
	"github.com/kalamdb/kalamdb-go/core/replica"
)

// Groups are the Raft groups of a cluster; see raft.Log.
type Groups interface {
	Members(ctx context.Context, s ident.ShardID) (replica.Membership, error)
	Mark(ctx context.Context, s ident.ShardID) (id uint64, err error)
	Digest(ctx context.Context, s ident.ShardID, mark uint64, wait time.Duration,
		names ...keyspace.Name) (replica.Digest, error)
}

// replicas compares what the nodes have of a shard at one mark in its log.
type replicas struct {
	groups Groups
	watch  *member.Watch
	digest *remote.Func[digestOf, replica.Digest]
	whole  *remote.Func[digestOf, replica.Digest] // of all partitions, which older releases don't know
}

// digestOf names what a node has of a partition at a mark.
type digestOf struct {
	Shard     ident.ShardID `json:"shard"`
	Mark      uint64        `json:"mark,string"`
	Partition keyspace.Name `json:"partition"`
}

func newReplicas(p Parts) *replicas {
	r := &replicas{groups: p.Groups, watch: p.Watch}
	r.digest = remote.New(p.Nodes, "digest", r.digestHere)
	r.whole = remote.New(p.Nodes, "digest of a shard", r.digestHere)
	return r
}

var _ check.Replicas = (*replicas)(nil)

// Digests implements check.Replicas.
func (r *replicas) Digests(ctx context.Context, s ident.ShardID, p keyspace.Name) (
	map[ident.NodeID]check.Digest, error,
) {
	members, err := r.groups.Members(ctx, s) // system.shards may not know them yet
	if err != nil {
		return nil, err
	}
	var holders []ident.NodeID
	for id := range members.Voting {
		holders = append(holders, id.Node())
	}
	shards, err := r.watch.Shards()
	if err != nil {
		return nil, err
	}
	for id := range members.NonVoting {
		if int(s) < len(shards) && slices.Contains(shards[s].Has, id.Node()) {
			holders = append(holders, id.Node())
		}
	}
	mark, err := r.groups.Mark(ctx, s)
	if err != nil {
		return nil, err
	}
	digest := r.digest
	if p == "" {
		digest = r.whole
	}
	lists, errs := member.AskAll(ctx, r.watch, digest, holders, digestOf{s, mark, p})
	all := make(map[ident.NodeID]check.Digest)
	for i, n := range holders {
		d := check.Digest{Err: errs[i]}
		if d.Err == nil {
			d.Digest = lists[i]
		}
		all[n] = d
	}
	if errors.Join(errs...) == nil {
		return all, nil
	}
	// A replica that was moved away meanwhile is not missing.
	if members, err = r.groups.Members(ctx, s); err != nil {
		return nil, err
	}
	maps.DeleteFunc(all, func(n ident.NodeID, d check.Digest) bool {
		return d.Err != nil && members.Replica(n) == 0
	})
	return all, nil
}

// markWait bounds how long a replica may take to come to a mark.
const markWait = 20 * time.Second

func (r *replicas) digestHere(
	ctx context.Context, _ ident.ShardID, of digestOf, emit func(replica.Digest) error,
) error {
	var names []keyspace.Name
	if of.Partition != "" {
		names = []keyspace.Name{of.Partition}
	}
	d, err := r.groups.Digest(ctx, of.Shard, of.Mark, markWait, names...)
	if err != nil {
		return err
	}
	return emit(d)
}
