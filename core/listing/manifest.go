package listing

import (
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/result"
	"github.com/kalamdb/kalamdb-go/store/manifest"
)

// maxManifest bounds the segments that system.manifest and SHOW MANIFEST show.
const maxManifest = 100_000

var errEnough = errors.New("enough")

func (r *Rows) manifest(ctx context.Context) (rows [][]value.Value, err error) {
	return r.Segments(ctx, slices.DeleteFunc(r.by.Catalog.All(), func(t *ddl.Table) bool {
		return !t.HasColdTier()
	}))
}

// listed is a segment of a shard.
type listed struct {
	Table ident.TableID  `json:"table"`
	User  ident.UserID   `json:"user,omitempty"`
	Entry manifest.Entry `json:"entry"`

	shard ident.ShardID
}

// Segments returns the rows about the segments of tables, as the nodes that lead their
// shards have them; all have to answer.
func (t *Tables) Segments(ctx context.Context, tables []*ddl.Table) ([][]value.Value, error) {
	var ids []ident.TableID
	var shards []ident.ShardID
	order := make(map[ident.TableID]int)
	for i, def := range tables {
		order[def.ID], ids = i, append(ids, def.ID)
		shards = append(shards, def.ShardsIn(t.DB.Layout())...)
	}
	slices.Sort(shards)
	var all []listed
	seen := make(map[ident.SegmentID]bool) // a shard may be listed again
	err := t.manifests.Each(ctx, slices.Compact(shards), ids, func(s ident.ShardID, l listed) error {
		if len(all) == maxManifest {
			return errEnough
		}
		if l.shard = s; !seen[l.Entry.ID] {
			seen[l.Entry.ID], all = true, append(all, l)
		}
		return nil
	})
	if err != nil && !errors.Is(err, errEnough) {
		return nil, err
	}
	slices.SortStableFunc(all, func(a, b listed) int {
		return cmp.Or(order[a.Table]-order[b.Table], int(a.shard)-int(b.shard))
	})
	rows := make([][]value.Value, len(all))
	for i := range all {
		l := &all[i]
		rows[i] = segmentRow(tables[order[l.Table]], l.shard, l.User, &l.Entry)
	}
	return rows, nil
}

// listShard emits the segments of tables on a shard, which this node leads.
func (t *Tables) listShard(
	ctx context.Context, s ident.ShardID, tables []ident.TableID, emit func(listed) error,
) error {
	cat, v := t.Catalog.Snapshot(), t.DB.View()
	defer v.Release()
	for _, id := range tables {
		def, ok := cat.TableByID(id)
		if !ok {
			continue
		}
		p, ok := t.DB.Partition(def.Partition(s))
		if !ok {
			continue // of a table that is being made or dropped
		}
		err := manifest.All(v, p, "", func(u ident.UserID, e *manifest.Entry) error {
			if ctx.Err() != nil {
				return ctx.Err()
			}
			return emit(listed{Table: id, User: u, Entry: *e})
		})
		if err != nil {
			return err
		}
	}
	return nil
}

func segmentRow(t *ddl.Table, s ident.ShardID, u ident.UserID, e *manifest.Entry) []value.Value {
	number := func(n uint32) value.Value { return value.NewBigInt(int64(n)) }
	seq := func(q clock.Seq) value.Value {
		if q == 0 {
			return value.NullValue
		}
		return value.NewBigInt(int64(q))
	}
	dead, sum := value.NullValue, value.NullValue
	if e.DeadSince != 0 {
		dead = value.NewTimestamp(e.DeadSince.Time())
	}
	if e.State != manifest.Pending {
		sum = value.NewText(hex.EncodeToString(e.Checksum[:]))
	}
	return []value.Value{
		result.Text(t.Namespace), result.Text(t.Name), value.NewText(e.ID.String()),
		result.TextOrNull(u.Shown()),
		value.NewInt(value.Int32, int64(s)), value.NewText(e.State.String()),
		result.Text(e.Storage), result.Text(e.Path),
		value.NewBigInt(int64(e.Schema)), number(e.Rows), number(e.Live), value.NewBigInt(e.Bytes),
		seq(e.MinSeq), seq(e.MaxSeq), sum, value.NewTimestamp(e.Created.Time()), dead,
	}
}
