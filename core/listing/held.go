package listing

import (
	"context"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/cold"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/result"
)

func (r *Rows) partitions(ctx context.Context) (rows [][]value.Value, err error) {
	tables := r.by.Catalog.All()
	all, err := r.holdings(ctx, tables, cold.HeldOf{Size: true})
	if err != nil {
		return nil, err
	}
	for _, t := range tables {
		for _, shard := range t.ShardsIn(r.DB.Layout()) {
			if h, known, ok := all.of(t, shard); ok {
				rows = append(rows, append([]value.Value{
					result.Text(t.Partition(shard)), result.Text(t.Namespace), result.Text(t.Name),
					value.NewInt(value.Int32, int64(shard)),
				}, amounts(known, h.Rows, h.Bytes)...))
			}
		}
	}
	return rows, nil
}

func (r *Rows) streams(ctx context.Context) (rows [][]value.Value, err error) {
	followers := make(map[ident.TableID]int64)
	for _, q := range r.live(ctx) {
		followers[q.Table]++
	}
	var streams []*ddl.Table
	err = r.by.Rights.EachTable(func(t *ddl.Table) error {
		if t.Kind == ddl.StreamTable {
			streams = append(streams, t)
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	all := new(holdings)
	if r.by.ID.Role != ident.RoleUser {
		if all, err = r.holdings(ctx, streams, cold.HeldOf{}); err != nil {
			return nil, err
		}
	}
	for _, t := range streams {
		rows = append(rows, []value.Value{
			result.Text(t.Namespace), result.Text(t.Name), result.Text(t.Scope),
			result.Text(ddl.FormatTTL(t.TTL)),
			r.stored(all, t), value.NewBigInt(followers[t.ID]), result.Time(t.Created),
			result.TextOrNull(t.CreatedBy),
		})
	}
	return rows, nil
}

// stored returns the rows of a table on all shards, NULL when they are not known of one.
func (r *Rows) stored(all *holdings, t *ddl.Table) value.Value {
	sum := int64(0)
	for _, shard := range t.ShardsIn(r.DB.Layout()) {
		h, known, _ := all.of(t, shard)
		if !known {
			return value.NullValue
		}
		sum += h.Rows
	}
	return value.NewBigInt(sum)
}

// Stats returns what each partition of a table holds: its name, the shard, rows and
// bytes, then rows, bytes and files of the cold tier, and how many rows of these are
// dead.
func (t *Tables) Stats(ctx context.Context, def *ddl.Table) (rows [][]value.Value, err error) {
	all, err := t.holdings(ctx, []*ddl.Table{def}, cold.HeldOf{Size: true, Files: true})
	if err != nil {
		return nil, err
	}
	for _, s := range def.ShardsIn(t.DB.Layout()) {
		if h, known, ok := all.of(def, s); ok {
			rows = append(rows, append([]value.Value{
				result.Text(def.Partition(s)), value.NewInt(value.Int32, int64(s)),
			}, amounts(known, h.Rows, h.Bytes, h.Cold, h.FileBytes, h.Files, h.Dead)...))
		}
	}
	return rows, nil
}

// holdings are what shards hold of tables, as the nodes that lead them say.
type holdings struct {
	held map[onShard]cold.Held
	told map[ident.ShardID][]cold.Held
}

// onShard is a table on a shard.
type onShard struct {
	table ident.TableID
	shard ident.ShardID
}

// holdings asks all shards of tables what they hold of them.
func (t *Tables) holdings(ctx context.Context, tables []*ddl.Table, of cold.HeldOf) (
	*holdings, error,
) {
	var shards []ident.ShardID
	for _, def := range tables {
		of.Tables = append(of.Tables, def.ID)
		shards = append(shards, def.ShardsIn(t.DB.Layout())...)
	}
	slices.Sort(shards)
	told, err := t.Held.List(ctx, slices.Compact(shards), of)
	if err != nil && !fault.Is(err, fault.NoQuorum) {
		return nil, err
	}
	h := &holdings{held: make(map[onShard]cold.Held), told: told}
	for s, list := range told {
		for _, held := range list {
			h.held[onShard{held.Table, s}] = held
		}
	}
	return h, nil
}

// of returns what a shard holds of a table. It is not known, which is told by NULL, where
// the shard has no leader that answers; ok is false for a table that is being made or
// dropped.
func (h *holdings) of(t *ddl.Table, s ident.ShardID) (held cold.Held, known, ok bool) {
	held, ok = h.held[onShard{t.ID, s}]
	_, known = h.told[s]
	return held, known, ok || !known
}

// amounts returns values, or as many NULLs when they are not known.
func amounts(known bool, all ...int64) []value.Value {
	out := make([]value.Value, len(all))
	for i, n := range all {
		if out[i] = value.NullValue; known {
			out[i] = value.NewBigInt(n)
		}
	}
	return out
}
