package owner

import (
	"context"
	"errors"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/core/erasure"
	"github.com/kalamdb/kalamdb-go/core/internal/ownerdata"
	"github.com/kalamdb/kalamdb-go/core/internal/quota"
	"github.com/kalamdb/kalamdb-go/core/replica"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/dialect/quote"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/row"
)

// What a user has written in a group belongs to the group and stays. Where the table has a
// column for the author, that is somebody without a name from then on, also in what the row was
// before.

// authoring looks for rows that a user has written in groups, or has them be another's.
type authoring struct {
	User   ident.UserID   `json:"user"`
	Name   string         `json:"name,omitempty"`   // in place of the user; "" to look only
	Groups []ident.UserID `json:"groups,omitempty"` // whose rows are changed
}

type authored struct {
	Group ident.UserID `json:"group"`
	Rows  int64        `json:"rows"`
}

// authorStore is the rows that a user wrote in groups.
type authorStore struct{ *Owners }

func (authorStore) List() ownerdata.Inventory {
	return ownerdata.Inventory{Name: "rows in groups, whose author was replaced by an alias"}
}

// Import leaves the rows out: they are the group's, and the importer may have no right to add them.
func (authorStore) Import(context.Context, *ownerdata.Import) ([]ownerdata.Step, error) {
	return nil, nil
}

func (s authorStore) Count(ctx context.Context, of ownerdata.Subject) (int64, error) {
	_, rows, err := s.inAllGroups(ctx, authoring{User: of.User})
	return rows, err
}

// inAllGroups sends a request to all shards, and returns the groups and the number of rows found.
func (s authorStore) inAllGroups(ctx context.Context, a authoring) (
	groups []ident.UserID, rows int64, err error,
) {
	shards := make([]ident.ShardID, s.DB.Shards())
	for i := range shards {
		shards[i] = ident.ShardID(i + 1)
	}
	err = s.written.Each(ctx, shards, a, func(_ ident.ShardID, a authored) error {
		groups, rows = append(groups, a.Group), rows+a.Rows
		return nil
	})
	return groups, rows, err
}

// Erase replaces the user as the author. It first records the groups, whose segments and store
// files are rewritten later.
func (s authorStore) Erase(ctx context.Context, of ownerdata.Subject) (int64, error) {
	found, _, err := s.inAllGroups(ctx, authoring{User: of.User})
	if err != nil || len(found) == 0 {
		return 0, err
	}
	e, err := s.Erasures.Change(ctx, of.Erasure, func(e *erasure.Erasure) error {
		for _, g := range found {
			if !slices.Contains(e.Groups, g) {
				e.Groups = append(e.Groups, g)
			}
		}
		return nil
	})
	if err != nil {
		return 0, err
	}
	_, rows, err := s.inAllGroups(ctx, authoring{User: of.User, Name: of.Alias, Groups: e.Groups})
	return rows, err
}

// writtenHere does it for the groups of a shard that this node leads.
func (o *Owners) writtenHere(
	ctx context.Context, s ident.ShardID, a authoring, emit func(authored) error,
) error {
	var groups []ident.UserID
	v := o.DB.View()
	err := catalog.KeptGroups.On(s).EachOwner(o.DB, v, func(g ident.UserID, _ func(any) error) error {
		if _, ok := g.Group(); ok && (a.Name == "" || slices.Contains(a.Groups, g)) {
			groups = append(groups, g)
		}
		return ctx.Err()
	})
	v.Release()
	if err != nil {
		return err
	}
	for _, g := range groups {
		did := authored{Group: g}
		for _, t := range o.tables() {
			if part, ok := o.part(t, g); ok && t.AuthorColumn() >= 0 {
				w := &writtenBy{Owners: o, t: t, part: part, shard: s, group: g, authoring: a}
				n, err := w.replace(ctx)
				if err != nil {
					return err
				}
				did.Rows += n
			}
		}
		if did.Rows > 0 {
			if err := emit(did); err != nil {
				return err
			}
		}
	}
	return nil
}

// writtenBy is what a user has written in one table of a group.
type writtenBy struct {
	*Owners
	t     *ddl.Table
	part  store.Partition
	shard ident.ShardID
	group ident.UserID
	authoring
}

// liveRows returns the number of the user's live rows. With a Name they get it.
func (w *writtenBy) liveRows(ctx context.Context) (int64, error) {
	ctx = quota.Exempt(ctx) // the alias may be longer than the user's id
	column := quote.Ident(w.t.Columns[w.t.AuthorColumn()].Name)
	where, user := " WHERE "+column+" = $1", text(string(w.User))
	switch {
	case w.Name == "":
		t, err := w.query(ctx, w.group, "SELECT COUNT(*) FROM "+nameOf(w.t)+where, user)
		if err != nil {
			return 0, err
		}
		return t.Rows[0][0].Int(), nil
	case w.t.ListsFiles():
		return w.Files.ReplaceAuthor(ctx, w.t, w.group, w.User, w.Name)
	}
	t, err := w.query(ctx, w.group, "UPDATE "+nameOf(w.t)+" SET "+column+" = $2"+where, user,
		text(w.Name))
	return t.Affected, err
}

// replace returns how many rows and versions there are. With a Name they get it.
func (w *writtenBy) replace(ctx context.Context) (n int64, err error) {
	n, err = w.liveRows(ctx)
	if fault.Is(err, fault.GroupNotFound) || fault.Is(err, fault.TableNotFound) ||
		fault.Is(err, fault.NamespaceNotFound) { // it was dropped, and its rows go
		return 0, nil
	}
	if err != nil {
		return 0, err
	}
	old, err := w.history()
	if err != nil || w.Name == "" {
		return n + int64(len(old)), err
	}
	for len(old) > 0 {
		some := old[:min(len(old), versionsAtOnce)]
		out, err := replica.Propose(ctx, w.Log, &command.Command{Shard: w.shard, Clock: w.Clock.Now(),
			Forget: &command.Forget{Keys: some}})
		if err == nil {
			err = out.Err
		}
		if err != nil {
			return n, err
		}
		old = old[len(some):]
	}
	return n, nil
}

// versionsAtOnce bounds the records of one command.
const versionsAtOnce = 100

// history returns the records beside live rows that the user has written, with the other name.
func (w *writtenBy) history() (keys []command.Forgotten, err error) {
	v := w.DB.View()
	defer v.Release()
	for _, prefix := range [][]byte{row.VersionPrefix(w.group), row.UserPrefix(w.group, 0)} {
		it := v.Scan(w.part, store.Range{Lo: prefix, Hi: row.PrefixEnd(prefix)})
		for err == nil && it.Next() {
			var next []byte
			if next, err = w.renamed(it.Value(), prefix[0] == row.UserPrefix(w.group, 0)[0]); next != nil {
				keys = append(keys, command.Forgotten{Table: w.t.ID, Key: slices.Clone(it.Key()), Record: next})
			}
		}
		if err = errors.Join(err, it.Close()); err != nil {
			return nil, err
		}
	}
	return keys, nil
}

// renamed returns a record with the other name, nil for one that the user has not written, or
// that is cold. Of rows those that are live are left to the UPDATE.
func (w *writtenBy) renamed(b []byte, isRow bool) ([]byte, error) {
	rec, err := row.ParseRecord(b)
	if err != nil || rec.Cold || isRow && !rec.Deleted {
		return nil, err
	}
	schema, ok := w.t.SchemaOf(rec.Schema)
	if !ok {
		return nil, fault.New(fault.Corruption, "table %s has a row with unknown schema version %d",
			w.t.FullName(), rec.Schema)
	}
	i := slices.Index(schema.IDs, w.t.Author)
	if i < 0 {
		return nil, nil
	}
	vals := make([]value.Value, len(schema.Kinds))
	if err := schema.Decode(rec, vals); err != nil || vals[i] != value.NewText(string(w.User)) {
		return nil, err
	}
	vals[i] = value.NewText(w.Name)
	if rec.Payload, err = schema.Encode(vals); err != nil {
		return nil, err
	}
	return row.AppendRecord(nil, rec), nil
}
