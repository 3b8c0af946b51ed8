package backup

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/remote"
)

// A folder storage may be a different disk on each node. One node writes all of a backup, so each
// backup is complete in one folder, but the next leader of the system tables does not see it. The
// backup's job warns of that, and its record names the node. Drops and erasures are then carried
// out on that node too, and a restore that can't find the backup says where it is.

// folderCalls are the calls to the nodes that have their own folder.
type folderCalls struct {
	has        *remote.Func[objectRef, bool]
	drop       *remote.Func[string, string] // takes the id of a backup, and emits a note
	tellErased *remote.Func[struct{}, struct{}]
}

type objectRef struct {
	Storage ident.StorageID `json:"storage"`
	Path    string          `json:"path"`
}

func (b *Backups) newFolderCalls(nodes *remote.Nodes) folderCalls {
	return folderCalls{
		has: remote.New(nodes, "has backup file",
			func(ctx context.Context, _ ident.ShardID, o objectRef, emit func(bool) error) error {
				found, err := b.hasObject(ctx, o)
				if err != nil {
					return err
				}
				return emit(found)
			}),
		drop: remote.New(nodes, "drop backup",
			func(ctx context.Context, _ ident.ShardID, id string, emit func(string) error) error {
				note, err := b.dropHere(ctx, id, true)
				return errors.Join(err, emit(note))
			}),
		tellErased: remote.New(nodes, "list erased users",
			func(ctx context.Context, _ ident.ShardID, _ struct{}, _ func(struct{}) error) error {
				return b.tellErasedHere(ctx)
			}),
	}
}

func (b *Backups) hasObject(ctx context.Context, o objectRef) (bool, error) {
	bucket, err := b.Storages.ForBackups(ctx, o.Storage, false)
	if err != nil {
		return false, err
	}
	if _, err = bucket.Open(ctx, o.Path); fault.Is(err, fault.NotFound) {
		return false, nil
	}
	return err == nil, err
}

// askTime bounds the wait for the other nodes' view of a folder.
const askTime = 3 * time.Second

// askOthers returns the other nodes that see an object, and whether any does not. Nodes that can't
// tell don't count.
func (b *Backups) askOthers(ctx context.Context, o objectRef) (have []ident.NodeID, lack bool) {
	ctx, cancel := context.WithTimeout(ctx, askTime)
	defer cancel()
	nodes := b.Tier.Peers.Others(ident.SystemShard)
	answers := make([][]bool, len(nodes))
	var wg sync.WaitGroup
	for i, node := range nodes {
		wg.Go(func() { answers[i], _ = b.folderCalls.has.On(ctx, node, o) })
	}
	wg.Wait()
	for i, answer := range answers {
		if lack = lack || slices.Contains(answer, false); slices.Contains(answer, true) {
			have = append(have, nodes[i])
		}
	}
	return have, lack
}

// noteUnshared records this node in a backup if another one does not see the pack that it has just
// written, and returns a warning then.
func (b *Backups) noteUnshared(ctx context.Context, t *taking, id string) (string, error) {
	if own, err := b.Tier.Own(t.to.Storage); err != nil || !own {
		return "", err
	}
	if _, lack := b.askOthers(ctx, objectRef{t.to.Storage, t.to.Folder + packName(&t.About)}); !lack {
		return "", nil
	}
	self := b.Log.Node()
	warning := fmt.Sprintf("; warning: the nodes don't share the folder of storage %s, so all of "+
		"this backup is on node %d only, and when another node leads shard 0, backups start again in "+
		"its folder; use a bucket or a network drive", t.to.Storage, self)
	return warning, b.change(ctx, id, func(r *record) {
		r.Nodes = append(slices.DeleteFunc(r.Nodes, func(n ident.NodeID) bool { return n == self }), self)
	})
}

// locateFirstPack adds to a record the node that has the backup's first pack, if this one lacks it.
// Release 0.3 recorded no nodes, and a single server could not know of the later ones.
func (b *Backups) locateFirstPack(ctx context.Context, r *record) error {
	if r.At.IsZero() || len(b.otherFolders(r)) > 0 {
		return nil
	}
	pack := objectRef{r.Storage,
		r.Folder + packName(&About{ID: r.ID, Kind: r.Kind, Base: r.Base, At: r.At})}
	own, err := b.Tier.Own(r.Storage)
	here := !own
	if err == nil && own {
		here, err = b.hasObject(ctx, pack)
	}
	if fault.Is(err, fault.NotFound) { // the storage was dropped
		return nil
	}
	if err != nil || here {
		return err
	}
	have, _ := b.askOthers(ctx, pack)
	if len(have) == 0 {
		return nil
	}
	r.Nodes = slices.Insert(r.Nodes, 0, have[0])
	return b.change(ctx, r.ID, func(r *record) { r.Nodes = slices.Insert(r.Nodes, 0, have[0]) })
}

// otherFolders returns the other members of the cluster whose own folder has packs of a backup.
func (b *Backups) otherFolders(r *record) []ident.NodeID {
	if len(r.Nodes) == 0 || b.Tier.Peers == nil {
		return nil
	}
	return slices.DeleteFunc(b.Tier.Peers.Others(ident.SystemShard),
		func(n ident.NodeID) bool { return !slices.Contains(r.Nodes, n) })
}

// isElsewhere reports whether the newest pack of a backup is in another node's own folder.
func (b *Backups) isElsewhere(r *record) bool {
	return len(r.Nodes) > 0 && r.Nodes[len(r.Nodes)-1] != b.Log.Node()
}

// explainMissing adds to the error of a search for backups which node has them. A backup that is on
// another node is not damaged.
func (b *Backups) explainMissing(ctx context.Context, at *place, want Scope, missing error) error {
	damaged := fault.Is(missing, fault.Corruption)
	if !damaged && !fault.Is(missing, fault.NotFound) && !fault.Is(missing, fault.InvalidParameter) {
		return missing
	}
	all, err := b.records()
	for _, r := range slices.Backward(all) {
		if r.location() != at.location() || r.At.IsZero() || !r.serves(want) {
			continue
		}
		if err = b.locateFirstPack(ctx, r); err != nil {
			break
		}
		others := b.otherFolders(r)
		if damaged && !b.isElsewhere(r) {
			break
		}
		if len(others) > 0 {
			return fault.New(fault.NotFound, "the nodes don't share the folder of storage %s, and "+
				"backup %s is on node %d; run CLUSTER TRANSFER LEADER OF 0 TO %[3]d and restore again (on "+
				"this node: %s)", at.Storage, r.ID, others[0], fault.From(missing).Message)
		}
	}
	if err != nil {
		return errors.Join(missing, err)
	}
	return missing
}
