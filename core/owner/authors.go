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
	"github.com/kalamdb/kalamdb-go/core/exec"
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

// authors replaces the user as the author of rows of groups.
func (x *erasing) authors(ctx context.Context) error {
	shards := make([]ident.ShardID, x.DB.Shards())
	for i := range shards {
		shards[i] = ident.ShardID(i + 1)
	}
	var found []ident.UserID
	err := x.written.Each(ctx, shards, authoring{User: x.user},
		func(_ ident.ShardID, a authored) error {
			found = append(found, a.Group)
			return nil
		})
	if err != nil || len(found) == 0 {
		return err
	}
	e, err := x.Erasures.Change(ctx, x.name, func(e *erasure.Erasure) error {
		for _, g := range found {
			if !slices.Contains(e.Groups, g) {
				e.Groups = append(e.Groups, g)
			}
		}
		return nil
	})
	if err != nil {
		return err
	}
	what := authoring{User: x.user, Name: e.Author(), Groups: e.Groups}
	rows := int64(0)
	err = x.written.Each(ctx, shards, what, func(_ ident.ShardID, a authored) error {
		rows += a.Rows
		return nil
	})
	if err != nil {
		return err
	}
	return x.note(ctx, "rows of groups, which have another author", rows)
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

// replace returns how many rows and versions there are. With a Name they get it.
func (w *writtenBy) replace(ctx context.Context) (n int64, err error) {
	column := quote.Ident(w.t.Columns[w.t.AuthorColumn()].Name)
	where := " WHERE " + column + " = $1"
	user := value.NewText(string(w.User))
	req := exec.Request{SQL: "SELECT COUNT(*) FROM " + nameOf(w.t) + where,
		Params: []value.Value{user}}
	if w.Name != "" {
		req = exec.Request{SQL: "UPDATE " + nameOf(w.t) + " SET " + column + " = $2" + where,
			Params: []value.Value{user, value.NewText(w.Name)}}
	}
	err = w.Run(ctx, As(w.group), req, func(r *exec.Result) error {
		t, err := r.Whole(ctx)
		if n = t.Affected; len(t.Rows) == 1 {
			n = t.Rows[0][0].Int()
		}
		return err
	})
	if fault.Is(err, fault.GroupNotFound) { // it was dropped, and its rows go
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
		return nil, fault.New(fault.Corruption, "table %s has a row of the unknown schema version %d",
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
