package signup

import (
	"context"
	"slices"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
)

// searchWait is how long the search for other spellings of an id waits for leaders, and then for
// each node with replicas.
const searchWait = 2 * time.Second

// searchOtherShards refuses an id if shards that can't have the id itself have another spelling of
// it. It returns the shards that it could not search.
//
// Without a leader, it asks the remaining replicas. They may lack an owner from the last moments
// before the outage, but such an owner has no account, and could as well appear after the sign-up.
func (s *Service) searchOtherShards(ctx context.Context, id ident.UserID, shards []ident.ShardID) (
	left []ident.ShardID, _ error,
) {
	soon, cancel := context.WithTimeout(ctx, searchWait)
	defer cancel()
	found, err := s.ownerInShard.Within(searchWait/8).List(soon, shards, string(id))
	if err != nil && soon.Err() == nil && !fault.Is(err, fault.NoQuorum) {
		return nil, err
	}
	for _, shard := range shards {
		if hits, searched := found[shard]; len(hits) > 0 {
			return nil, errTaken(id)
		} else if !searched {
			left = append(left, shard)
		}
	}
	if left, err = s.askReplicas(ctx, id, left, searchWait); err != nil {
		return nil, err
	}
	return s.askReplicas(ctx, id, left, 5*searchWait) // the remaining nodes may just be busy
}

// askReplicas has each node search its replicas of some shards, and returns those that are left.
func (s *Service) askReplicas(
	ctx context.Context, id ident.UserID, left []ident.ShardID, wait time.Duration,
) ([]ident.ShardID, error) {
	for node, held := range s.parts.Nodes.ByHolder(left) {
		soon, cancel := context.WithTimeout(ctx, wait)
		searched, err := s.ownerInReplicas.On(soon, node, replicaSearch{id, held})
		if cancel(); fault.Is(err, fault.AlreadyExists) {
			return nil, errTaken(id)
		}
		// After any other error, the shards are left for the caller.
		left = slices.DeleteFunc(left, func(s ident.ShardID) bool { return slices.Contains(searched, s) })
	}
	return left, nil
}

type replicaSearch struct {
	ID     ident.UserID    `json:"id"`
	Shards []ident.ShardID `json:"shards"`
}

// searchReplicas is findOwnerHere without the shard's barrier. It emits the shards that it has
// searched, and fails with ALREADY_EXISTS if one has a spelling of the id.
func (s *Service) searchReplicas(
	ctx context.Context, _ ident.ShardID, search replicaSearch, emit func(ident.ShardID) error,
) error {
	log, taken := s.parts.Tables.Log, func(bool) error { return errTaken(search.ID) }
	for _, shard := range search.Shards {
		if !log.Holds(shard) {
			continue
		}
		err := s.findOwnerHere(ctx, shard, string(search.ID), taken)
		if err == nil && log.Holds(shard) {
			err = emit(shard)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
