package bind

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/dialect/quote"
	"github.com/kalamdb/kalamdb-go/sql/internal/expr"
	"github.com/kalamdb/kalamdb-go/sql/internal/syntax"
)

// ViewDefinition is what binding the query of a view finds out.
type ViewDefinition struct {
	// Columns have the names that the query gives them, and their current types.
	Columns []ddl.Column
	Sources []ddl.ViewSource
	// Warnings are those that a query of the view would get.
	Warnings []string

	view  *ddl.View
	text  *syntax.Text
	edits map[int]textEdit // by where they start; a recursive query is bound several times
}

// textEdit replaces the bytes of a query from start up to end.
type textEdit struct {
	start, end int
	text       string
	qualifier  bool // it adds the table to the name of a column
}

// View binds the query of v, whose other fields need not be set yet. The result is valid only if
// builder.Err returns nil.
func View(
	builder *expr.Builder, text *syntax.Text, st *syntax.Statement, v *ddl.View, open Open,
) *ViewDefinition {
	b := newBinder(builder, text, st, open, origin{view: v})
	d := &ViewDefinition{view: v, text: text, edits: make(map[int]textEdit)}
	if b.defining = d; st.Query == nil {
		b.fail(0, invalid("the query of a view must be a SELECT"))
		return d
	}
	q := b.query(st.Query, nil, false)
	if d.Warnings = b.out.Warnings; b.out.Locks {
		b.fail(0, unsupported("a view cannot lock rows; put FOR UPDATE in the query that reads it"))
	}
	for i, out := range b.outputs(q.columns, false) {
		c := ddl.Column{Name: strings.ToLower(out.Column.Name), Label: out.Column.Name,
			NotNull: out.Column.NotNull, Type: ddl.Type{Kind: out.Column.Kind}}
		if stored := q.columns[i].stored(); stored != nil {
			c.Type, c.Comment = stored.Type, stored.Comment
		} else {
			c.Type.Scale = int(out.Expr.Type.Scale)
		}
		d.Columns = append(d.Columns, c)
	}
	return d
}

// Query returns the text to store, which keeps its meaning when tables gain columns and when it is
// read from another namespace: each * and NATURAL is replaced by its columns, and table names are
// relative to the view's namespace. With qualify, the names of columns get their tables too.
func (d *ViewDefinition) Query(qualify bool) string {
	var out strings.Builder
	copied := 0
	for _, start := range slices.Sorted(maps.Keys(d.edits)) {
		if e := d.edits[start]; qualify || !e.qualifier {
			out.WriteString(d.text.SQL[copied:e.start] + e.text)
			copied = e.end
		}
	}
	return out.String() + d.text.SQL[copied:]
}

// definition returns the view that is being defined if its own text is being bound, or else nil.
func (b *binder) definition() *ViewDefinition {
	if b.inView != nil {
		return nil
	}
	return b.defining
}

func (d *ViewDefinition) start(pos syntax.Pos) int { return d.text.Offset(pos) - 1 }

// edit records a change of the text. The space keeps it apart from a keyword, as in SELECT*.
func (d *ViewDefinition) edit(e textEdit) {
	if e.start > 0 && !strings.ContainsRune(" (,", rune(d.text.SQL[e.start-1])) {
		e.text = " " + e.text
	}
	d.edits[e.start] = e
}

// noteSource records that a name refers to a table or view of the namespace ns.
func (b *binder) noteSource(name *syntax.TableName, ns ident.NamespaceID, table ident.TableName) {
	d := b.definition()
	if d == nil {
		return
	}
	source, start := ddl.ViewSource{Namespace: ns, Name: table}, d.start(name.Name.Pos)
	own := ns == d.view.Namespace
	if own {
		source.Namespace = ""
	}
	if !slices.Contains(d.Sources, source) {
		d.Sources = append(d.Sources, source)
	}
	switch {
	case name.Namespace == "" && !own:
		d.edit(textEdit{start: start, end: start, text: quote.Ident(string(ns)) + "."})
	case name.Namespace != "" && own && name.Owner == syntax.DefaultOwner && !b.hasCTE(name.Name.Name):
		d.edit(textEdit{start: start, end: d.start(name.Name.Pos + 2)})
	}
}

func (b *binder) hasCTE(name string) bool {
	for cte := range b.ctes {
		if cte.Name.Name == name {
			return true
		}
	}
	return false
}

// noteStar records the columns that a * stands for. They are those of from that it has copied.
func (b *binder) noteStar(item syntax.Item, from relation, columns []*column, copies []*column) {
	d := b.definition()
	if d == nil || item.Span == (syntax.Span{}) {
		return
	}
	var names []string
	for _, c := range columns {
		if slices.ContainsFunc(copies, func(copied *column) bool { return copied.expr == c.expr }) {
			names = append(names, qualifierOf(c, from)+quote.Ident(cmp.Or(c.label, c.name)))
		}
	}
	d.edit(textEdit{start: d.start(item.Span.First), end: d.start(item.Span.Last) + len("*"),
		text: strings.Join(names, ", ")})
}

// noteNaturalJoin records the columns that a NATURAL join makes equal, as a USING clause.
func (b *binder) noteNaturalJoin(j *syntax.Join, left relation, using [][2]int) {
	d := b.definition()
	if d == nil || !j.Natural {
		return
	}
	keyword, end, ok := d.text.NaturalJoin(j)
	if !ok {
		b.fail(0, unsupported("this NATURAL JOIN is not supported in a view; write it with USING"))
		return
	}
	var names []string
	for _, pair := range using {
		c := left.columns[pair[0]]
		names = append(names, quote.Ident(cmp.Or(c.label, c.name)))
	}
	condition := " ON TRUE"
	if names != nil {
		condition = " USING (" + strings.Join(names, ", ") + ")"
	}
	d.edits[keyword] = textEdit{start: keyword, end: keyword + len("NATURAL")}
	d.edits[end] = textEdit{start: end, end: end, text: condition}
}

// noteColumn records the table of a column that was named without one.
func (b *binder) noteColumn(ref *syntax.Column, c *column, from relation) {
	d := b.definition()
	if d == nil || ref.Table != "" || ref.Name.Pos == 0 || c.hidden {
		return
	}
	if qualifier := qualifierOf(c, from); qualifier != "" {
		start := d.start(ref.Name.Pos)
		d.edit(textEdit{start: start, end: start, text: qualifier, qualifier: true})
	}
}

// qualifierOf returns the table of a column followed by a dot, or "" if it belongs to none.
func qualifierOf(c *column, from relation) string {
	for _, src := range from.sources {
		if src.name != "" && slices.Contains(src.columns, c) {
			return quote.Ident(src.name) + "."
		}
	}
	return ""
}
