package shardfiles

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"path"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/keyspace"
	"github.com/kalamdb/kalamdb-go/store/object"
	"github.com/kalamdb/kalamdb-go/store/segment"
)

// surplusBatch is the number of objects at which the replicas are asked to verify a batch.
const surplusBatch = 256

// DeleteSurplus deletes this node's copies of the files of shards that it does not hold, if every
// replica has an intact one. Moves, uploads and downloads leave such copies.
func (m *Manager) DeleteSurplus(ctx context.Context) (first error) {
	for s := range m.dataShards {
		first = cmp.Or(first, m.deleteSurplusOf(ctx, s))
	}
	return first
}

// settledElsewhere returns the replicas of a shard, or nil if it is moving or on this node.
func (m *Manager) settledElsewhere(s ident.ShardID) ([]ident.NodeID, error) {
	voting, wanted, err := m.Cluster.Replicas(s)
	if err != nil || !slices.Equal(voting, wanted) || slices.Contains(voting, m.Log.Node()) {
		return nil, err
	}
	return voting, nil
}

func (m *Manager) deleteSurplusOf(ctx context.Context, s ident.ShardID) error {
	if replicas, err := m.settledElsewhere(s); len(replicas) == 0 {
		return err
	}
	var batch []Content
	objects := 0
	flush := func(*shardState) error {
		defer func() { batch, objects = nil, 0 }()
		return m.deleteVerified(ctx, s, batch)
	}
	err := m.lists.Each(ctx, []ident.ShardID{s}, struct{}{}, func(_ ident.ShardID, c Content) error {
		if !slices.ContainsFunc(c.Parts, func(o Object) bool {
			_, err := m.Store.open(ctx, o, false)
			return !fault.Is(err, fault.NotFound)
		}) {
			return nil
		}
		batch = append(batch, c)
		if objects += len(c.Parts); objects < surplusBatch {
			return nil
		}
		return m.inTurn(ctx, s, flush)
	})
	if err != nil || len(batch) == 0 {
		return err
	}
	return m.inTurn(ctx, s, flush)
}

// deleteVerified deletes the contents that all replicas have. The caller has the shard's turn, so
// this node can't become a replica on the strength of the copies that it is deleting.
func (m *Manager) deleteVerified(ctx context.Context, s ident.ShardID, batch []Content) error {
	if err := m.Log.Barrier(ctx, ident.SystemShard); err != nil {
		return err
	}
	replicas, err := m.settledElsewhere(s)
	if len(replicas) == 0 {
		return err
	}
	for _, node := range replicas {
		intact, err := m.verifies.On(ctx, node, batch)
		if err != nil {
			return err
		}
		var verified []Content
		for i, c := range batch {
			if i < len(intact) && intact[i] {
				verified = append(verified, c)
			}
		}
		batch = verified
	}
	byStorage := make(map[ident.StorageID][]Object)
	for _, c := range batch {
		byStorage[c.Parts[0].Storage] = append(byStorage[c.Parts[0].Storage], c.Parts...)
	}
	for id, objects := range byStorage {
		if err := m.deleteObjects(ctx, id, objects, replicas); err != nil {
			return err
		}
	}
	return nil
}

func (m *Manager) deleteObjects(
	ctx context.Context, id ident.StorageID, objects []Object, replicas []ident.NodeID,
) error {
	bucket, err := m.Store.Bucket(ctx, id)
	if err != nil {
		return err
	}
	if shared, err := m.sharesFolder(ctx, id, bucket, replicas); err != nil || shared {
		return err
	}
	for _, o := range objects {
		folder, name := path.Split(o.Path)
		if _, isSegment := keyspace.ParseSegmentFile(name); isSegment {
			if err := bucket.Delete(ctx, folder+segment.ListingName); err != nil {
				return err
			}
		}
		if err := bucket.Delete(ctx, o.Path); err != nil {
			return err
		}
	}
	return nil
}

// sharesFolder reports whether another node sees this node's folder of a storage, as on one machine
// or a network mount. The copy that it has verified is then the very file that would be deleted.
func (m *Manager) sharesFolder(
	ctx context.Context, id ident.StorageID, bucket object.Bucket, nodes []ident.NodeID,
) (shared bool, err error) {
	probe := Object{Storage: id,
		Path: fmt.Sprintf("kalamdb-probe-%s/probe%s", rand.Text(), keyspace.ObjectSuffix)}
	if err := object.WriteAll(ctx, bucket, probe.Path, nil); err != nil {
		return false, err
	}
	defer func() { err = errors.Join(err, bucket.Delete(context.WithoutCancel(ctx), probe.Path)) }()
	for _, node := range nodes {
		r, err := m.Store.Get(ctx, node, probe)
		if err == nil {
			return true, r.Close()
		}
		if !fault.Is(err, fault.NotFound) {
			return false, err
		}
	}
	return false, nil
}

func (m *Manager) serveList(
	ctx context.Context, s ident.ShardID, _ struct{}, emit func(Content) error,
) error {
	return m.walk(ctx, s, func(f *File) error {
		if perNode, err := m.perNode(f); err != nil || !perNode {
			return err
		}
		return emit(f.Content)
	})
}

func (m *Manager) serveVerify(
	ctx context.Context, _ ident.ShardID, contents []Content, emit func(bool) error,
) error {
	for _, c := range contents {
		intact, err := m.Store.Has(ctx, c, true)
		if err == nil {
			err = emit(intact)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
