package owner

import (
	"context"
	"encoding/json"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/internal/owners/ownerdata"
	"github.com/kalamdb/kalamdb-go/core/internal/owners/redact"
	"github.com/kalamdb/kalamdb-go/core/internal/storedstate"
	"github.com/kalamdb/kalamdb-go/internal/records/labels"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/row"
)

// This file removes a user from the history of other owners: groups, SHARED tables, and the users
// whose rows a service wrote. The user's own history and notes go with the user's rows.

func (o *Owners) originStores() []ownerdata.Store {
	count := func(ctx context.Context, s ident.ShardID, of ownerdata.Subject) (int64, error) {
		return o.replaceOrigins(ctx, s, ownerdata.Subject{User: of.User})
	}
	return []ownerdata.Store{
		originStore{o: o,
			erases: ownerdata.PerShard(o.Nodes, "erase origins", o.replaceOrigins),
			counts: ownerdata.PerShard(o.Nodes, "count origins", count)},
		o.newDocuments("labels", "records of where labels were used",
			ownerdata.RedactorFunc(redactLabelNote), storedstate.EraseLabels),
	}
}

// redactLabelNote deletes the notes about the user's labels, and those that point to the user's
// rows. The rows are gone by now, so the undo of such a label still covers all rows that exist.
func redactLabelNote(user ident.UserID, _ *catalog.Kept, d *catalog.Document) (bool, error) {
	var note labels.Note
	err := json.Unmarshal(d.Text, &note)
	d.Text = nil
	return note.Owner == user || strings.HasPrefix(d.Name, labels.AuthorPrefix(user)), err
}

// originStore is the changes that have the user as their author.
type originStore struct {
	ownerdata.NotExported
	o              *Owners
	erases, counts shardCounter
}

func (originStore) Name() string {
	return "changes in the history of others, whose author was replaced by an alias"
}

func (s originStore) Erase(ctx context.Context, of ownerdata.Subject) (int64, error) {
	return s.onAllShards(ctx, s.erases, of)
}

func (s originStore) Count(ctx context.Context, of ownerdata.Subject) (int64, error) {
	return s.onAllShards(ctx, s.counts, of)
}

func (s originStore) onAllShards(ctx context.Context, f shardCounter, of ownerdata.Subject) (
	int64, error,
) {
	if _, isGroup := of.User.Group(); isGroup || len(s.o.tablesWithOrigins()) == 0 {
		return 0, nil
	}
	return ownerdata.Sum(ctx, f, of, s.o.DB.Layout().All()...)
}

func mayHaveOrigins(t *ddl.Table) bool { return t.History > 0 || t.HadHistory }

// tablesWithOrigins returns the tables whose changes may have authors, including those that a
// restore is filling, or that a rewrite has replaced and not yet removed.
func (o *Owners) tablesWithOrigins() (list []*ddl.Table) {
	for _, t := range o.Catalog.Snapshot().All() {
		if (t.State == ddl.Ready || t.State == ddl.Creating) && mayHaveOrigins(t) {
			list = append(list, t)
		}
		if r := t.Rewrite; r != nil && r.Previous != nil && mayHaveOrigins(r.Previous) {
			list = append(list, r.Previous)
		}
	}
	return list
}

// originPartition returns a table's partition in a shard, if it has one.
func (o *Owners) originPartition(t *ddl.Table, s ident.ShardID) (store.Partition, bool) {
	if !t.PerUser() && s != t.ShardIn(o.DB.Layout(), "") { // its name is the same for all shards
		return store.Partition{}, false
	}
	return o.DB.Partition(t.Partition(s))
}

// replaceOrigins returns the number of the user's changes in a shard that this node leads. With an
// alias, it makes that their author and removes their labels.
func (o *Owners) replaceOrigins(ctx context.Context, s ident.ShardID, of ownerdata.Subject) (
	n int64, err error,
) {
	if err := o.Log.Barrier(ctx, s); err != nil { // it may have begun to lead just now
		return 0, err
	}
	v := o.DB.View()
	defer v.Release()
	lo, hi := row.ChangeSpace()
	for _, t := range o.tablesWithOrigins() {
		part, ok := o.originPartition(t, s)
		if !ok {
			continue
		}
		out := redact.Writer{Log: o.Log, Clock: o.Clock, Shard: s, Table: t.ID}
		err := out.Walk(ctx, v, part, store.Range{Lo: lo, Hi: hi}, func(key, val []byte) error {
			c, err := row.ParseChange(val)
			if err != nil || c.Origin == nil || c.Origin.Author != of.User {
				return err
			}
			if n++; of.Alias == "" {
				return nil
			}
			return out.ReplaceAuthor(ctx, key, ident.UserID(of.Alias), c.Origin.Kind)
		})
		if err != nil {
			return n, err
		}
	}
	return n, nil
}

// originStretches returns the keys whose files may hold an author or a label. They cover all
// owners, because a change that was trimmed before the erasure may still be in a file.
func (o *Owners) originStretches() (list []store.Stretch) {
	lo, hi := row.ChangeSpace()
	labelSpace := row.LabelPrefix("")[:1]
	for _, t := range o.tablesWithOrigins() {
		for s := ident.SystemShard; s <= o.DB.LastShard(); s++ {
			if part, ok := o.originPartition(t, s); ok {
				list = append(list, store.Stretch{Partition: part, Range: store.Range{Lo: lo, Hi: hi}},
					store.Stretch{Partition: part,
						Range: store.Range{Lo: labelSpace, Hi: row.PrefixEnd(labelSpace)}})
			}
		}
	}
	return list
}
