package ddl

import (
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/sql/dialect/quote"
)

// Embed is the clause EMBED source USING model. The column's value is either NULL or the model's
// vector for the current text of the source. It must not be modified.
//
// The column gets a new ID whenever the source or the model changes, other than by its URL, so that
// all stored vectors become NULL at once.
type Embed struct {
	Source string `json:"source"` // name of a text column
	Model  string `json:"model"`
	// Fingerprint identifies the model's URL and the options that determine its vectors. It is ""
	// until the column is added to the catalogue.
	Fingerprint string `json:"fingerprint,omitempty"`
	// VectorSpace is like Fingerprint, but leaves out the URL. It is "" if release 0.4 has written
	// the definition.
	VectorSpace string `json:"vector_space,omitempty"`
}

// SQL returns the clause in CREATE TABLE syntax.
func (e *Embed) SQL() string {
	return "EMBED " + quote.Ident(e.Source) + " USING " + quote.Ident(e.Model)
}

// HasEmbed reports whether t has a column with an EMBED clause.
func (t *Table) HasEmbed() bool {
	return slices.ContainsFunc(t.Columns, func(c Column) bool { return c.Embed != nil })
}

// EmbeddedIn returns the first column that embeds the named column, or nil.
func (t *Table) EmbeddedIn(source string) *Column {
	for i := range t.Columns {
		if c := &t.Columns[i]; c.Embed != nil && c.Embed.Source == source {
			return c
		}
	}
	return nil
}

// KeepEmbeddings sets the EMBED columns of vals, a row of t. Each gets the vector that old, a row
// of from, has for the same text and model, or else NULL. old may be nil.
func (t *Table) KeepEmbeddings(from *Table, old, vals []value.Value) {
	for i := range t.Columns {
		e := t.Columns[i].Embed
		if e == nil {
			continue
		}
		vals[i] = value.NullValue
		at := slices.IndexFunc(from.Columns, func(c Column) bool {
			return c.ID == t.Columns[i].ID && c.Embed != nil && c.Embed.Fingerprint == e.Fingerprint
		})
		if old != nil && at >= 0 &&
			old[from.Column(from.Columns[at].Embed.Source)] == vals[t.Column(e.Source)] {
			vals[i] = old[at]
		}
	}
}

// validateEmbeds checks the columns with an EMBED clause.
func (t *Table) validateEmbeds() error {
	for i := range t.Columns {
		c := &t.Columns[i]
		if c.Embed == nil {
			continue
		}
		bad := func(format string, args ...any) error {
			return fault.New(fault.InvalidSQL, "column "+escapeFormat(c.Name)+" "+format, args...)
		}
		switch source := t.Column(c.Embed.Source); {
		case t.Kind == StreamTable:
			return bad("cannot have EMBED in a STREAM table; use a USER or SHARED table")
		case c.Type.Kind != value.Embedding:
			return bad("must have the type EMBEDDING(n) to use EMBED")
		case c.NotNull || c.Generated != nil || c.Default != nil && !c.Default.Null:
			return bad("is NULL until its text is embedded, so it cannot be NOT NULL, be generated " +
				"or have a DEFAULT; remove the clause")
		case source < 0:
			return fault.New(fault.ColumnNotFound, "column %s embeds %s, but table %s has no such column",
				c.Name, c.Embed.Source, t.Name)
		case t.Columns[source].Type.Kind != value.Text || t.Columns[source].Type.File:
			return bad("embeds %s, which must be a TEXT, VARCHAR or CHAR column", c.Embed.Source)
		case source == t.AuthorColumn():
			return bad("cannot embed the AUTHOR column %s", c.Embed.Source)
		case t.CheckOn(c.ID) != nil || t.GeneratedFrom(c.Name) != nil:
			return bad("is filled after the row is written, so a CHECK, a generated column or an " +
				"index expression cannot use it")
		}
	}
	return nil
}

// RenewEmbed empties the EMBED column Name, because its model now has another fingerprint.
type RenewEmbed struct{ Name, Fingerprint string }

func (renew *RenewEmbed) apply(a *alteration) error {
	i, err := a.find(renew.Name)
	if err != nil || a.t.Columns[i].Embed == nil {
		return err
	}
	embed := *a.t.Columns[i].Embed
	embed.Fingerprint, embed.VectorSpace = renew.Fingerprint, ""
	a.t.Columns[i].Embed = &embed
	a.emptyColumn(i)
	return nil
}

// modifyToEmbed redefines the column at position i as next, which has an EMBED clause.
func (a *alteration) modifyToEmbed(i int, next Column) {
	c := &a.t.Columns[i]
	keepsVectors := c.Embed != nil && c.Embed.Source == next.Embed.Source &&
		c.Embed.Model == next.Embed.Model && c.Type.Length == next.Type.Length
	if keepsVectors {
		next.Embed = c.Embed
	}
	*c, a.acted = next, true
	if !keepsVectors {
		a.emptyColumn(i)
	}
}

// emptyColumn makes a column NULL in all stored rows by giving it a new ID. Its indexes and grants
// follow it.
func (a *alteration) emptyColumn(i int) {
	t, c := a.t, &a.t.Columns[i]
	renumbered := func(ids []ident.ColumnID) []ident.ColumnID {
		ids = slices.Clone(ids)
		if at := slices.Index(ids, c.ID); at >= 0 {
			ids[at] = t.NextColumn
		}
		return ids
	}
	for n := range t.Indexes {
		t.Indexes[n].Columns = renumbered(t.Indexes[n].Columns)
	}
	t.Checks = slices.Clone(t.Checks)
	for n := range t.Checks { // which Validate then refuses
		t.Checks[n].Columns = renumbered(t.Checks[n].Columns)
	}
	grants := a.grants()
	for n := range grants {
		grants[n].Except = renumbered(grants[n].Except)
		slices.Sort(grants[n].Except)
	}
	a.setRules(grants, t.Policies())
	c.ID, c.Fill = t.NextColumn, nil
	t.NextColumn++
	a.acted = true
}

// renameEmbedSource lets the EMBED clauses follow a renamed column.
func (a *alteration) renameEmbedSource(from, to string) {
	for i := range a.t.Columns {
		if c := &a.t.Columns[i]; c.Embed != nil && c.Embed.Source == from {
			embed := *c.Embed
			embed.Source = to
			c.Embed = &embed
		}
	}
}

// notEmbedded refuses to drop the source of an EMBED column.
func (a *alteration) notEmbedded(i int) error {
	name := a.t.Columns[i].Name
	if c := a.t.EmbeddedIn(name); c != nil {
		return fault.New(fault.InUse, "column %s is embedded in column %s and cannot be dropped; "+
			"drop that column first", name, c.Name)
	}
	return nil
}
