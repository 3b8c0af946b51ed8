package owner

import (
	"context"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/commit"
	"github.com/kalamdb/kalamdb-go/core/erasure"
	"github.com/kalamdb/kalamdb-go/core/exec"
	"github.com/kalamdb/kalamdb-go/core/internal/limits/quota"
	"github.com/kalamdb/kalamdb-go/core/internal/owners/ownerdata"
	"github.com/kalamdb/kalamdb-go/core/internal/owners/redact"
	"github.com/kalamdb/kalamdb-go/core/internal/owners/rowbatch"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/dialect/quote"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/row"
	"github.com/kalamdb/kalamdb-go/store/table"
)

// What a user has written in a group belongs to the group and stays. Where the table has a
// column for the author, that is somebody without a name from then on, also in what the row was
// before.

// authoring looks for rows that a user has written in groups, or has them be another's.
type authoring struct {
	User   ident.UserID   `json:"user"`
	Name   string         `json:"name,omitempty"`   // in place of the user; "" to look only
	Groups []ident.UserID `json:"groups,omitempty"` // whose rows are changed
	// KeepKeys leaves the id in the primary keys of deleted rows. It is for an id that is reused:
	// a restore may not know that alias, and needs the deletions under the keys that it has.
	KeepKeys bool `json:"keep_keys,omitempty"`
}

type authored struct {
	Group ident.UserID `json:"group"`
	Rows  int64        `json:"rows"`
}

// authorStore is the rows that a user wrote in groups.
type authorStore struct{ *Owners }

func (authorStore) Name() string {
	return "rows in groups, whose author was replaced by an alias"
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
	shards := s.DB.Layout().Users()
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
		e.Authors = slices.Compact(slices.Sorted(slices.Values(append(e.Authors, s.authorTags()...))))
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
	if a.Name != "" && len(groups) > 0 && o.EvictExpired != nil { // UPDATE can't see expired rows
		if err := o.EvictExpired(ctx); err != nil {
			return err
		}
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

func (w *writtenBy) rows() table.Table { return table.Table{Part: w.part, Cold: w.Tier} }

// liveRows returns the number of the user's live rows. With a Name they get it.
func (w *writtenBy) liveRows(ctx context.Context) (int64, error) {
	// This fails for a dropped group, whose rows may still be stored but can't be updated.
	if _, err := w.query(ctx, w.group, "SELECT 1 FROM "+nameOf(w.t)+" LIMIT 1"); err != nil {
		return 0, err
	}
	column, user := quote.Ident(w.t.Columns[w.t.AuthorColumn()].Name), text(string(w.User))
	update := rowbatch.Write{DB: w.DB, Rows: w.rows(), Table: w.t, Owner: w.group,
		Condition: row.Condition{Column: w.t.Author, Kind: value.Text, Min: user, Max: user,
			Meets: func(v value.Value) bool { return v == user }},
		Statement: "UPDATE " + nameOf(w.t) + " SET " + column + " = $2", Where: column + " = $1",
		Params: []value.Value{user, text(w.Name)}, Exec: w.update}
	if w.Name == "" {
		return update.Count(ctx)
	}
	return update.Run(quota.Exempt(ctx)) // the alias may be longer than the user's id
}

func (w *writtenBy) update(ctx context.Context, sql string, params []value.Value) (int64, error) {
	// The request's record lets flows and topics tell this change from a user's.
	req := exec.Request{SQL: sql, Params: params, RequestID: w.Gen.ULID(), Depth: commit.AliasDepth}
	var t exec.Table
	err := w.Run(ctx, As(w.group), req, func(r *exec.Result) (err error) {
		t, err = r.Whole(ctx)
		return err
	})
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
	old, err := w.history(ctx)
	if w.Name == "" {
		n += old
	}
	return n, err
}

// authorTags returns the tags of the AUTHOR columns that a restore can't infer from its backup:
// those that may once have been ordinary columns, and those in primary keys.
func (o *Owners) authorTags() (tags []string) {
	for _, t := range o.tables() {
		if t.HasColdTier() && (isAlteredWithAuthor(t) || hasAuthorKey(t)) {
			tags = append(tags, redact.ColumnTag(t, t.Author))
		}
	}
	return tags
}

func isAlteredWithAuthor(t *ddl.Table) bool { return t.Author != 0 && len(t.Past) > 0 }
