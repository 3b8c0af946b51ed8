package cleanup

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/core/job"
	"github.com/kalamdb/kalamdb-go/core/replica"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/cold"
	"github.com/kalamdb/kalamdb-go/store/manifest"
)

// OfTable returns the request that deletes the files and partitions of a table
// whose definition is gone from the catalogue.
func OfTable(t *ddl.Table) (job.Request, error) {
	doc, err := json.Marshal(dropped{t.ID, t.Namespace, t.Name, t.Kind, t.Scope, t.CreatedAs})
	if err != nil {
		return job.Request{}, fault.Wrap(fault.Internal, err, "encode table %s", t.FullName())
	}
	return job.Request{
		Kind: job.Cleanup, Namespace: t.Namespace, Table: t.Name, TableID: t.ID,
		Params: map[string]string{job.Dropped: string(doc)},
	}, nil
}

// dropped is what is kept of the definition of a table: what names its
// partitions.
type dropped struct {
	ID        ident.TableID     `json:"id"`
	Namespace ident.NamespaceID `json:"namespace"`
	Name      ident.TableName   `json:"name"`
	Kind      ddl.TableKind     `json:"kind"`
	Scope     ddl.Scope         `json:"scope,omitempty"`
	CreatedAs *ddl.TablePath    `json:"created_as,omitempty"`
}

// Empty has the partition of a dropped table removed on a shard, on each node that
// has it. Of files that the partition knows of nothing is known afterwards.
func Empty(
	ctx context.Context, log replica.Log, ck *clock.Clock, t *ddl.Table, s ident.ShardID,
) error {
	out, err := replica.Propose(ctx, log, &command.Command{
		Shard: s, Clock: ck.Now(), Fences: []command.Fence{{
			Table: t.ID, Partition: t.Partition(s), Min: t.Version, Dropped: true, Emptied: true,
		}},
	})
	if err == nil {
		err = out.Err
	}
	return err
}

var errFound = errors.New("found")

// HasSegments reports whether a partition of a table knows of a file.
func HasSegments(db *store.DB, t *ddl.Table) (found bool, err error) {
	v := db.View()
	defer v.Release()
	for _, s := range t.ShardsIn(db.Layout()) {
		part, ok := db.Partition(t.Partition(s))
		if !ok {
			continue
		}
		err := manifest.All(v, part, "", func(ident.UserID, *manifest.Entry) error {
			found = true
			return errFound
		})
		if err != nil && !errors.Is(err, errFound) {
			return false, err
		}
	}
	return found, nil
}

// table deletes the files of a dropped table, and then what knows of them.
func (c *Cleaner) table(ctx context.Context, w *job.Work) error {
	t, err := droppedOf(w.Request)
	if err != nil {
		return err
	}
	if now, ok := c.Catalog.Snapshot().TableByID(t.ID); ok && now.State == ddl.Ready {
		return job.Skip("table %s was not dropped", t.FullName())
	}
	warning, err := c.save(ctx, w, t, "")
	if err != nil {
		return err
	}
	if err := c.left(ctx, t); err != nil {
		return err
	}
	return c.Parts.Run(ctx, w, t.ShardsIn(c.DB.Layout()), func(all *job.Done) string {
		return fmt.Sprintf("%d files deleted%s", all.Files, warning)
	})
}

// droppedOf returns what names the partitions of the table that a job cleans up.
func droppedOf(r job.Request) (*ddl.Table, error) {
	var doc dropped
	if err := json.Unmarshal([]byte(r.Params[job.Dropped]), &doc); err != nil {
		return nil, fault.Wrap(fault.Corruption, err, "read the definition of the dropped table")
	}
	return &ddl.Table{
		ID: doc.ID, Namespace: doc.Namespace, Name: doc.Name, Kind: doc.Kind, Scope: doc.Scope,
		CreatedAs: doc.CreatedAs,
	}, nil
}

// tableShard deletes what one shard has of a dropped table.
func (c *Cleaner) tableShard(ctx context.Context, p *job.Part) error {
	t, err := droppedOf(p.Request)
	if err != nil {
		return err
	}
	part, ok := c.DB.Partition(t.Partition(p.Shard))
	if !ok {
		return nil // this far it came before
	}
	if err := c.deleteFiles(ctx, p, part); err != nil {
		return err
	}
	return Empty(ctx, p.Log, c.Clock, t, p.Shard)
}

// busyEvery is how often it is looked whether a job has left a table.
const busyEvery = 50 * time.Millisecond

// left waits until no job writes files of a table, and nobody reads it from
// before it was dropped, or has done so for too long.
func (c *Cleaner) left(ctx context.Context, t *ddl.Table) error {
	tick := time.NewTicker(busyEvery)
	defer tick.Stop()
	for c.Busy(t.ID) {
		select {
		case <-tick.C:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return c.waitOlder(ctx)
}

// deleteFiles deletes the files of a partition's manifest.
func (c *Cleaner) deleteFiles(ctx context.Context, p *job.Part, part store.Partition) error {
	v := c.DB.View()
	defer v.Release()
	listing := "" // that was deleted
	return manifest.All(v, part, "", func(_ ident.UserID, e *manifest.Entry) error {
		bucket, err := c.Bucket(ctx, e.Storage)
		if fault.Is(err, fault.NotFound) { // the storage was dropped, and its files left to whoever did
			return nil
		}
		at := cold.ListingPath(e)
		if of := string(e.Storage) + ":" + at; err == nil && of != listing {
			err = bucket.Delete(ctx, at)
			listing = of
		}
		if err == nil {
			err = bucket.Delete(ctx, e.Path)
		}
		if err != nil && !fault.Is(err, fault.NotFound) {
			return err
		}
		p.Tell(job.Done{Files: 1, Rows: int64(e.Rows), Bytes: e.Bytes})
		return ctx.Err()
	})
}
