package cold

import (
	"context"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/remote"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/manifest"
	"github.com/kalamdb/kalamdb-go/store/table"
)

// HeldOf asks what a shard holds of tables.
type HeldOf struct {
	Tables []ident.TableID `json:"tables"`
	Size   bool            `json:"size,omitempty"`  // with Bytes
	Files  bool            `json:"files,omitempty"` // with those of cold rows, by a walk over all
}

// Held is what a shard holds of a table.
type Held struct {
	Table     ident.TableID `json:"table"`
	Rows      int64         `json:"rows"`            // that are live
	Cold      int64         `json:"cold,omitempty"`  // of these
	Bytes     int64         `json:"bytes,omitempty"` // on disk, about, without files of cold rows
	FileBytes int64         `json:"file_bytes,omitempty"`
	Files     int64         `json:"files,omitempty"`
	Dead      int64         `json:"dead,omitempty"` // rows in files that nothing points to
}

// Holdings asks the nodes that lead shards what these hold of tables.
type Holdings struct {
	*remote.Func[HeldOf, Held]
	tier *Tier
}

// NewHoldings returns Holdings, which other nodes may ask, too.
func NewHoldings(t *Tier, nodes *remote.Nodes) *Holdings {
	return &Holdings{remote.New(nodes, "held", t.held), t}
}

// held tells what a shard holds of tables; of one that is being made or dropped nothing.
func (t *Tier) held(ctx context.Context, s ident.ShardID, of HeldOf, emit func(Held) error) error {
	cat := t.Catalog.Snapshot()
	v := t.DB.View()
	defer v.Release()
	for _, id := range of.Tables {
		def, ok := cat.TableByID(id)
		if !ok {
			continue
		}
		p, ok := t.DB.Partition(def.Partition(s))
		if !ok {
			continue
		}
		h, err := t.Holds(v, p, &of)
		if err != nil {
			return err
		}
		h.Table = id
		if err := emit(h); err != nil {
			return err
		}
	}
	return ctx.Err()
}

// Holds tells what a partition holds.
func (t *Tier) Holds(v *store.View, p store.Partition, of *HeldOf) (h Held, err error) {
	if h.Rows, err = (table.Table{Part: p}).Count(v); err != nil {
		return h, err
	}
	if h.Cold, err = (table.Table{Part: p}).ColdRows(v); err != nil {
		return h, err
	}
	if of.Size {
		if h.Bytes, err = t.DB.PartitionSize(p); err != nil {
			return h, err
		}
	}
	if !of.Files {
		return h, nil
	}
	return h, manifest.All(v, p, "", func(_ ident.UserID, e *manifest.Entry) error {
		h.FileBytes += e.Bytes
		h.Files++
		h.Dead += int64(e.Rows) - int64(e.Live)
		return nil
	})
}

// lookPatience is how long a look at all tables waits for a shard without a leader. It
// comes again.
const lookPatience = time.Second

// Hot returns how many live rows of tables are not cold. With an error those of the
// shards are missing that have no leader.
func (h *Holdings) Hot(ctx context.Context, tables []*ddl.Table) (map[ident.TableID]int64, error) {
	of, hot := HeldOf{}, make(map[ident.TableID]int64, len(tables))
	for _, t := range tables {
		of.Tables = append(of.Tables, t.ID)
	}
	err := h.Within(lookPatience).Each(ctx, h.shards(tables), of,
		func(_ ident.ShardID, of Held) error {
			hot[of.Table] += of.Rows - of.Cold
			return nil
		})
	return hot, err
}

// shards returns the shards of tables.
func (h *Holdings) shards(tables []*ddl.Table) (all []ident.ShardID) {
	seen := make(map[ident.ShardID]bool)
	for _, t := range tables {
		for _, s := range t.ShardsIn(h.tier.DB.Layout()) {
			if !seen[s] {
				seen[s] = true
				all = append(all, s)
			}
		}
	}
	return all
}
