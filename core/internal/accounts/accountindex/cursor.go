// Package accountindex keeps in-memory indexes of the accounts up to date from their table's
// history.
//
// The indexes are not stored, because earlier releases and restores write accounts without
// maintaining them. The package starts no goroutines.
package accountindex

import (
	"context"
	"encoding/json"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/row"
	"github.com/kalamdb/kalamdb-go/store/table"
)

// Partition returns the partition of the accounts.
func Partition(db *store.DB) (store.Partition, error) {
	part, ok := db.Partition(catalog.KeptUsers.Table().Partition(ident.SystemShard))
	if !ok {
		return part, fault.New(fault.Corruption,
			"the partition of the accounts is missing; restore the data directory from a backup")
	}
	return part, nil
}

// Cursor is an index's position in the history of the accounts. The zero value has read nothing.
// It is not safe for concurrent use.
type Cursor struct {
	built bool
	seq   clock.Seq // the last change that the index includes
}

// Advance calls set with the document of each account that has changed since the last call, or with
// nil if it was deleted. On the first call, and if that history has been trimmed, it calls reset
// and then set for every account. v must not be older than the view of the last call.
//
// An erasure also removes the account's history, so Advance can miss it.
func (c *Cursor) Advance(ctx context.Context, db *store.DB, v *store.View,
	reset func(), set func(id ident.UserID, doc []byte) error,
) error {
	part, err := Partition(db)
	if err != nil {
		return err
	}
	accounts := table.Table{Part: part}
	trimmed, err := accounts.Trimmed(v)
	if err != nil {
		return err
	}
	if !c.built || trimmed > c.seq {
		newest, err := newestChange(v, part)
		if err != nil {
			return err
		}
		// This ignores ctx: with many accounts and impatient clients, it would start over forever.
		reset()
		_, err = catalog.KeptUsers.Documents(db, v, func(d *catalog.Document) (bool, error) {
			return false, set(ident.UserID(d.Name), d.Text)
		})
		c.built, c.seq = err == nil, max(trimmed, newest)
		return err
	}
	changes := accounts.Changes(ctx, v, "", c.seq)
	defer changes.Close()
	for changes.Next() {
		id, _, err := value.CutKey(changes.Entry().PK, value.Text)
		if err != nil {
			return err
		}
		var doc json.RawMessage
		if _, err := catalog.KeptUsers.Get(db, v, id.Str(), &doc); err != nil {
			return err
		}
		if err := set(ident.UserID(id.Str()), doc); err != nil {
			return err
		}
		c.seq = changes.Entry().Seq
	}
	return changes.Err()
}

func newestChange(v *store.View, part store.Partition) (clock.Seq, error) {
	it := v.Scan(part, store.Range{Lo: row.ChangeKey("", 0), Hi: row.ChangeEnd(""), Reverse: true})
	defer it.Close()
	if !it.Next() {
		return 0, it.Err()
	}
	_, seq, err := row.SplitChangeKey(it.Key())
	return seq, err
}
