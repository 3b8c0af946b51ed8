package cold

import (
	"cmp"
	"context"
	"io"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/internal/shards/shardfiles"
	"github.com/kalamdb/kalamdb-go/core/schedule"
	"github.com/kalamdb/kalamdb-go/core/storage"
	"github.com/kalamdb/kalamdb-go/store/manifest"
	"github.com/kalamdb/kalamdb-go/store/object"
)

// Copies maintains the files in a node's own storages: it exchanges them with other nodes, and
// deletes the segments that no manifest names. The engine sets its fields.
type Copies struct {
	*Tier
	Registry *storage.Registry
	Manager  *shardfiles.Manager // fetches missing files
	Upkeep   *Upkeep             // reads the manifests of other nodes
}

const (
	sweepEvery = 30 * time.Minute
	copyAge    = time.Hour   // of a file before it is swept
	sweepWait  = time.Minute // for readers
)

var errNoEngine = fault.New(fault.Unsupported,
	"these copies do not belong to an engine; use Engine.FillCold or Engine.SweepOwn")

// Missing returns how many files this node lacked at its last check.
func (c *Copies) Missing() int64 {
	if c.Manager == nil {
		return 0
	}
	return c.Manager.Status().OfNode(c.Log.Node()).Missing()
}

// Entries returns the periodic tasks.
func (c *Copies) Entries() (list []schedule.Entry) {
	if c.Manager != nil {
		list = c.Manager.Entries()
	}
	if c.Peers == nil {
		return list
	}
	return append(list, schedule.Entry{
		Name: "delete files that no manifest names", Times: schedule.Every(sweepEvery),
		Run: func(ctx context.Context) error { return c.SweepOwn(ctx, time.Now().Add(-copyAge)) },
	})
}

// Accept stores a file that another node sends.
func (c *Copies) Accept(ctx context.Context, f Copy, r io.Reader) error {
	if err := c.know(ctx, f.Storage); err != nil {
		return err
	}
	return c.Tier.Accept(ctx, f, r)
}

// Lend returns a file for another node.
func (c *Copies) Lend(ctx context.Context, id ident.StorageID, path string) (object.Reader, error) {
	if err := c.know(ctx, id); err != nil {
		return nil, err
	}
	return c.Tier.Lend(ctx, id, path)
}

// know has a storage be known that another node knows.
func (c *Copies) know(ctx context.Context, id ident.StorageID) error {
	err := c.Registry.Exists(id)
	if fault.Is(err, fault.NotFound) {
		if err = c.Log.Barrier(ctx, ident.SystemShard); err == nil {
			err = c.Registry.Exists(id)
		}
	}
	return err
}

// Fill fetches the segments, uploads and exports that this node's shards lack from other nodes. It
// returns how many it did not get, and the reason for one of them.
func (c *Copies) Fill(ctx context.Context) (missing int64, err error) {
	if c.Manager == nil {
		return 0, errNoEngine
	}
	err = c.Manager.FillAll(ctx)
	status := c.Manager.Status().OfNode(c.Log.Node())
	return status.Missing(), cmp.Or(err, status.LossError())
}

// SweepOwn deletes the segments in this node's own storages that are older than before
// and that no manifest of any shard names: the node that merged them deletes its own
// files, and each other does so here. It keeps the segments of a shard that has moved away,
// which may be the last copies; see shardfiles.Manager.DeleteSurplus.
//
// An entry is older than its file, on whatever node. So behind a barrier a file that
// was there before is named by the state of this node, or is nobody's; and those who
// read an older state are waited for.
func (c *Copies) SweepOwn(ctx context.Context, before time.Time) error {
	if c.Upkeep == nil {
		return errNoEngine
	}
	ids, err := c.Registry.IDs()
	if err != nil {
		return err
	}
	strike := func(files map[ident.SegmentID][]string) error { return c.strike(ctx, files) }
	for _, id := range ids {
		own, err := c.Registry.Own(id)
		if err != nil {
			return err
		}
		if !own {
			continue
		}
		_, err = c.Registry.SweepOrphans(ctx, id, before, strike)
		if err != nil && !fault.Is(err, fault.NotFound) { // nothing was written there
			return err
		}
	}
	return nil
}

// strike takes out of files those that this node has to keep.
func (c *Copies) strike(ctx context.Context, files map[ident.SegmentID][]string) error {
	var held []ident.ShardID
	for s := ident.SystemShard; s <= c.DB.Layout().Last(); s++ {
		if c.Log.Holds(s) {
			held = append(held, s)
		}
	}
	if err := c.Log.Barrier(ctx, held...); err != nil {
		return err
	}
	v := c.DB.View()
	defer v.Release()
	for _, p := range c.DB.Partitions() {
		if !p.Name.Tiered() {
			continue
		}
		err := manifest.All(v, p.Unguarded(), "", func(_ ident.UserID, g *manifest.Entry) error {
			delete(files, g.ID)
			return nil
		})
		if err != nil {
			return err
		}
	}
	if len(files) == 0 {
		return nil
	}
	if err := c.Upkeep.strike(ctx, files); err != nil {
		return err
	}
	waiting, cancel := context.WithTimeout(ctx, sweepWait)
	defer cancel()
	return c.DB.WaitOlder(waiting, v)
}
