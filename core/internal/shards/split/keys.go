package split

import (
	"context"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/internal/storedstate"
	"github.com/kalamdb/kalamdb-go/internal/records/flowrun"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/row"
	"github.com/kalamdb/kalamdb-go/store/table"
)

// keyOwners finds the owner of each key in one table's partition, as of a view.
type keyOwners struct {
	view  *store.View
	table ident.TableID
	part  store.Partition // unguarded
}

// of returns the owner of a key, or "" for a key of the shard as a whole.
//
// Some documents are about an owner who is not in their keys. Their history goes with them.
func (k keyOwners) of(key, val []byte) (ident.UserID, error) {
	owner, n := row.OwnerOf(key)
	if owner != "" || n == 0 || !storedstate.MovesByContent(k.table) {
		return owner, nil
	}
	name, err := documentName(key, val)
	switch kind := storedstate.OfDocument(k.table, "", name); {
	case err != nil || name == "" || kind == nil || kind.Split != storedstate.Moves:
		return "", err
	case kind.Owner == storedstate.NamedGroup:
		return ident.GroupID(name).Owner(), nil
	}
	stored, found, err := k.view.Get(k.part, row.Key("", value.AppendKey(nil, value.NewText(name))))
	if err != nil || !found {
		return "", err
	}
	rec, err := row.ParseRecord(stored) // a tombstone keeps the document
	if err != nil || len(rec.Payload) == 0 {
		return "", err
	}
	var run flowrun.Run // or one of its pages
	err = catalog.KeptRuns.Decode(rec, &run)
	return run.Event.Owner, err
}

// documentName returns the name of the document that a key of a stored system table is about, or ""
// for none.
func documentName(key, val []byte) (string, error) {
	var pk []byte
	if _, rowPK, err := row.SplitKey(key); err == nil {
		pk = rowPK
	} else if _, versionPK, err := row.SplitVersionKey(key); err == nil {
		pk = versionPK
	} else if _, _, tombstonePK, err := row.SplitTombstoneKey(key); err == nil {
		pk = tombstonePK
	} else if _, _, err := row.SplitChangeKey(key); err == nil {
		change, err := row.ParseChange(val)
		if err != nil {
			return "", err
		}
		pk = change.PK
	} else {
		return "", nil
	}
	name, _, err := value.CutKey(pk, value.Text)
	return name.Str(), err
}

// isShared reports whether both shards need a key: what the partition says about its history and
// indexes, and how far flows and their rounds have come.
func (k keyOwners) isShared(key []byte) bool {
	owner, pk, err := row.SplitKey(key)
	if err != nil {
		_, n := row.OwnerOf(key)
		return n == 0 && !table.IsRowCount(key)
	}
	if storedstate.InTable(k.table) == nil {
		return false
	}
	name, _, err := value.CutKey(pk, value.Text)
	kind := storedstate.OfDocument(k.table, owner, name.Str())
	return err == nil && kind != nil && kind.Split == storedstate.InBothShards
}

// recordBirth adds the parent's own birth to those of its ancestors, for the child to inherit. The
// id of a flow run names the shard in which its change was made.
func (c *copier) recordBirth(ctx context.Context) error {
	state, err := c.state(c.parent)
	if err != nil || state.Born == 0 {
		return err
	}
	births := make(map[ident.ShardID]clock.Seq)
	seq, err := c.Tables.On(c.parent).Get(catalog.KeptCursors, flowrun.BirthsName, &births)
	if err != nil || births[c.parent] == state.Born {
		return err
	}
	births[c.parent] = state.Born
	return c.Tables.On(c.parent).Put(ctx, catalog.KeptCursors, flowrun.BirthsName, births, seq)
}
