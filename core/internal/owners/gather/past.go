package gather

import (
	"cmp"
	"context"
	"fmt"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/access"
	"github.com/kalamdb/kalamdb-go/internal/records/restored"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/result"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/row"
	"github.com/kalamdb/kalamdb-go/store/table"
)

// For ns.*.t AS OF, the query engine finds the old versions of the owners in its view, and the
// shards' leaders find the others. Every view that is read must still have all versions since then.
// That is checked for each shard, even an empty one, because an owner whose deleted rows were
// purged is not visited. The rows of an erased owner are absent from the past too.

// timeLayout formats a time so that AS OF reads it in any session's time zone.
const timeLayout = "2006-01-02T15:04:05.000Z"

// ReadAsOf makes a result of All return the rows as of a seq. It checks all shards, so that a
// statement fails before its first row. A job's step passes its owner, and calls no other node.
func ReadAsOf(ctx context.Context, all result.OwnerSource, asOf clock.Seq, step *ident.UserID,
) error {
	s := all.(*source)
	if err := checkPastRights(s.Rights, s.Table); err != nil {
		return err
	}
	s.asOf = max(asOf, 1)
	var remote []ident.ShardID
	for _, shard := range s.Env.Layout().Users() {
		if !s.inView[shard] {
			remote = append(remote, shard)
		} else if err := s.history(shard).checkShard(); err != nil {
			return err
		}
	}
	if step != nil {
		return s.history(s.shardOf(*step)).checkOwner(*step)
	}
	noRows := pageRequest{Who: s.Rights.ID, Table: s.Table.ID, Set: s.set, AsOf: s.asOf,
		Owners: []ident.UserID{}}
	for _, shard := range remote {
		if _, err := call(ctx, s.reader.pages, shard, noRows); err != nil {
			return err
		}
	}
	return nil
}

func checkPastRights(r *access.Rights, t *ddl.Table) error {
	if id := r.ID; id.Role != ident.RoleDBA && id.Role != ident.RoleSystem ||
		id.As != "" && !id.ExemptFromRules {
		return fault.New(fault.PermissionDenied, "reading the past of all owners requires the role dba, "+
			"without acting for a user; name one owner, as in %s.\"id\".%s", t.Namespace, t.Name)
	}
	return nil
}

// shardHistory is a table's history on one shard.
type shardHistory struct {
	view  *store.View
	def   *ddl.Table
	shard ident.ShardID
	asOf  clock.Seq // 0 for the present
}

func (s *source) history(shard ident.ShardID) shardHistory {
	return shardHistory{s.Env.View, s.Table, shard, s.asOf}
}

func (h shardHistory) open() (table.Table, error) {
	part, ok := h.view.Partition(h.def.Partition(h.shard))
	if !ok {
		return table.Table{}, errTableGone("table " + h.def.FullName())
	}
	return table.Table{Part: part}, nil
}

func (h shardHistory) checkShard() error {
	rows, err := h.open()
	if err != nil {
		return err
	}
	trimmed, err1 := rows.Trimmed(h.view)
	begun, err2 := rows.Begun(h.view)
	original, err3 := restored.Parse(h.view.Get(rows.Part, row.MetaKey(restored.Counter)))
	start := max(trimmed, original.Removed, cmp.Or(original.Begun, max(begun, h.def.Since)))
	if err := cmp.Or(err1, err2, err3); err != nil || h.asOf >= start {
		return err
	}
	return fault.New(fault.ValueOutOfRange, "%s; use a later time, or restore the table from a backup",
		h.describe(start))
}

// checkOwner fails if an erasure has changed a group's primary keys since.
func (h shardHistory) checkOwner(owner ident.UserID) error {
	if _, isGroup := owner.Group(); !isGroup {
		return nil
	}
	rows, err := h.open()
	if err != nil {
		return err
	}
	start, err := rows.Rekeyed(h.view, owner)
	if err != nil || h.asOf >= start {
		return err
	}
	return fault.New(fault.ValueOutOfRange, "%s in group %s, where an erasure changed primary keys; "+
		"use a later time, or select other owners with _owner IN (...)", h.describe(start), owner.Shown())
}

func (h shardHistory) describe(start clock.Seq) string {
	return fmt.Sprintf("the history of table %s is incomplete before %s", h.def.FullName(),
		start.Time().UTC().Format(timeLayout))
}

// visibility is access.Rights.Visibility for the time that is read.
func (h shardHistory) visibility(r *access.Rights, set result.OwnerSet, owner ident.UserID) (
	result.Visibility, error,
) {
	visible, err := r.Visibility(h.def, set, owner)
	switch {
	case err != nil || h.asOf == 0:
		return visible, err
	case visible != result.AllRows:
		return result.NoRows, nil
	}
	return visible, h.checkOwner(owner)
}

// withPastText encodes a version from the middle of a streamed text for another node. Its payload
// has the whole text, which only decoding on this node would shorten.
func withPastText(def *ddl.Table, rec row.Record) (_ row.Record, err error) {
	s, ok := def.SchemaOf(rec.Schema)
	if !ok {
		return rec, errTableGone("table " + def.FullName())
	}
	vals := make([]value.Value, len(s.IDs))
	if err := s.Decode(rec, vals); err != nil {
		return rec, err
	}
	rec = row.Record{Seq: rec.Seq, Schema: s.Version, Codec: s.Codec, Deleted: rec.Deleted}
	rec.Payload, err = s.Encode(vals)
	return rec, err
}
