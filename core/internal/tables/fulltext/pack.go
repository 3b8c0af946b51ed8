package fulltext

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/keyspace"
	"github.com/kalamdb/kalamdb-go/core/apply"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/core/replica"
	"github.com/kalamdb/kalamdb-go/internal/text/textblock"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/row"
)

// Effort says which owners' recent entries are packed.
type Effort int

// The efforts, each of which includes the previous one.
const (
	PackBusy Effort = iota // owners with many recent entries, or with a deleted row
	PackAll                // owners with any recent entry
	Purge                  // also removes the words of outdated rows from all segments
)

const (
	// An owner is busy from so many recent entries or bytes on.
	busyRows, busyBytes = 16, 16 << 10
	// ownersAtOnce bounds the owners who take turns.
	ownersAtOnce = 256
	// commandBytes is the size from which a command takes no further row or edit.
	commandBytes = 256 << 10
)

// shardIndex is a full-text index in a shard.
type shardIndex struct {
	*Settler
	table *ddl.Table
	index *ddl.Index
	shard ident.ShardID
	part  store.Partition
}

// eachIndex calls f for the full-text indexes in the shards that this node leads. It returns the
// first error, but continues with the others.
func (s *Settler) eachIndex(ctx context.Context, f func(shardIndex) error) error {
	return s.eachIndexIn(ctx, func(shard ident.ShardID) bool {
		return replica.Leads(s.Tables.Log, shard)
	}, f)
}

func (s *Settler) eachIndexIn(
	ctx context.Context, wanted func(ident.ShardID) bool, f func(shardIndex) error,
) (failed error) {
	db := s.Tables.DB
	for _, t := range s.Catalog.Snapshot().All() {
		if t.State != ddl.Ready || !t.HasFullText() {
			continue
		}
		for _, shard := range t.ShardsIn(db.Layout()) {
			part, ok := db.Partition(t.Partition(shard))
			for i := 0; ok && i < len(t.Indexes) && ctx.Err() == nil; i++ {
				if x := &t.Indexes[i]; x.Kind == ddl.FullTextIndex && wanted(shard) {
					if err := f(shardIndex{s, t, x, shard, part}); err != nil && failed == nil {
						failed = fmt.Errorf("index %s of table %s: %w", x.Name, t.FullName(), err)
					}
				}
			}
		}
	}
	return cmp.Or(ctx.Err(), failed)
}

// Pack moves recent entries into segments. Its cost depends only on the owners who have some.
func (s *Settler) Pack(ctx context.Context, effort Effort) error {
	return s.eachIndex(ctx, func(in shardIndex) (failed error) {
		from, _ := row.IndexSpace(textblock.RecentIndex(in.index.ID))
		for in.index.Packed && from != nil && ctx.Err() == nil {
			owners, next, err := in.dueOwners(from, effort)
			if err != nil {
				return err
			}
			_, err = in.pack(ctx, owners, effort == Purge)
			from, failed = next, cmp.Or(failed, err)
		}
		return failed
	})
}

// dueOwners returns owners to pack from a key on, and the key at which to continue, or nil.
func (in shardIndex) dueOwners(from []byte, effort Effort) (
	owners []ident.UserID, next []byte, err error,
) {
	v := in.Tables.DB.View()
	defer v.Release()
	it := v.Cursor(in.part, nil)
	defer func() { err = errors.Join(err, it.Close()) }()
	space := textblock.RecentIndex(in.index.ID)
	_, hi := row.IndexSpace(space)
	var owner ident.UserID
	var prefix []byte
	var rows, size int
	for it.Seek(store.Range{Lo: from, Hi: hi}); it.Next(); {
		if prefix == nil || !bytes.HasPrefix(it.Key(), prefix) {
			if owner, err = row.EntryUser(it.Key()); err != nil {
				return nil, nil, err
			}
			prefix, rows, size = row.IndexPrefix(owner, space, 0), 0, 0
		}
		due := effort == Purge
		switch entry := it.Value(); string(entry) {
		case textblock.Pending, textblock.Outdated:
		case textblock.Deleted:
			due = true
		default:
			rows, size = rows+1, size+len(entry)
			due = effort >= PackAll || rows >= busyRows || size >= busyBytes
		}
		if !due {
			continue
		}
		if owners, next = append(owners, owner), row.PrefixEnd(prefix); len(owners) == ownersAtOnce {
			return owners, next, nil
		}
		it.Seek(store.Range{Lo: next, Hi: hi})
	}
	return owners, nil, nil
}

// turn is an owner who waits for the next edit.
type turn struct {
	owner ident.UserID
	from  []byte // a primary key; nil once the owner is done
}

// pack packs the owners' entries, with one edit for each in turn. complete is false if an edit was
// overtaken by another change. An owner with a damaged index does not hold up the others.
func (in shardIndex) pack(ctx context.Context, owners []ident.UserID, purge bool) (
	complete bool, failed error,
) {
	queue := make([]turn, len(owners))
	for i, owner := range owners {
		queue[i].owner = owner
	}
	var builder textblock.Builder
	for len(queue) > 0 {
		taken := 0
		applied, err := in.exclusively(ctx, func(v *store.View) (edits []textblock.Edit) {
			for size := 0; taken < len(queue) && size < commandBytes; taken++ {
				builder.Reset()
				edit, err := in.nextEdit(ctx, v, &queue[taken], &builder, purge)
				if failed = cmp.Or(failed, err); len(edit.Put)+len(edit.Delete) > 0 {
					edits, size = append(edits, edit), size+edit.Size()
				}
			}
			return edits
		})
		if err != nil || !applied {
			return false, cmp.Or(failed, err)
		}
		unfinished := slices.DeleteFunc(queue[:taken], func(t turn) bool { return t.from == nil })
		queue = append(queue[taken:], unfinished...)
	}
	return failed == nil, failed
}

// nextEdit returns the edit of a turn, which it advances.
func (in shardIndex) nextEdit(
	ctx context.Context, v *store.View, t *turn, b *textblock.Builder, purge bool,
) (_ textblock.Edit, err error) {
	e := editor{OwnerIndex: OwnerIndex{v, in.part, in.index.ID, t.owner}, builder: b, purge: purge,
		edit: textblock.Edit{Table: in.table.ID, Schema: in.table.Version, Owner: t.owner}}
	if t.from, err = e.compute(ctx, t.from); err != nil {
		t.from = nil
		return textblock.Edit{}, err
	}
	return e.edit, nil
}

// exclusively computes and proposes edits while no other task of this node does so in the shard,
// since one would overtake the other. It reports whether all were applied.
func (in shardIndex) exclusively(ctx context.Context, compute func(*store.View) []textblock.Edit) (
	applied bool, err error,
) {
	leave, err := in.packing.Enter(ctx, string(in.part.Name))
	if err != nil {
		return false, err
	}
	defer leave()
	c := &command.Command{Shard: in.shard}
	v := in.Tables.DB.View()
	// Until the fence, loose entries may still change.
	fenced, err := in.isFenced(v)
	if fenced {
		c.Packs = compute(v)
	}
	if v.Release(); err != nil || len(c.Packs) == 0 {
		return fenced, cmp.Or(err, ctx.Err())
	}
	c.Clock = in.Tables.Clock.Now()
	out, err := replica.Propose(ctx, in.Tables.Log, c)
	if err != nil || out.Locked {
		return false, err
	}
	for i := 0; in.Quotas.Indexes && in.Quotas.Rows != nil && i < len(c.Packs) && err == nil; i++ {
		var payer ident.UserID
		if payer, err = in.Quotas.Rows.Payer(c.Packs[i].Owner); err == nil {
			in.Quotas.Rows.Invalidate(payer)
			in.Quotas.Rows.Invalidate(c.Packs[i].Owner)
		}
	}
	return out.Edited == len(c.Packs), cmp.Or(out.Err, err)
}

// isFenced reports whether the shard refuses writes of earlier versions of the table.
func (in shardIndex) isFenced(v *store.View) (bool, error) {
	own, ok := v.Partition(keyspace.Shard(in.shard))
	if !ok {
		return false, nil
	}
	fence, told, err := apply.Told(v, own, in.table.ID)
	return told && !fence.Dropped && fence.Min >= in.table.Version, err
}
