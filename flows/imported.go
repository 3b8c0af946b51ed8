package flows

import (
	"cmp"
	"slices"

	"github.com/kalamdb/kalamdb-go/internal/records/importmark"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/dialect/ast"
)

// noteImport moves the mark of an import from an event's depth to Imported. An owner's data comes
// with its answers. A file may have only questions, so its row counts only if it has an answer. A
// replay asks for new answers.
func (f *Flow) noteImport(v *Version, t *ddl.Table, e *event) {
	e.Imported = t != nil && !f.replays(e.Seq) &&
		(e.Depth == importmark.Owner || e.Depth == importmark.File && f.overwrites(v, t, e.New))
	e.Depth = max(e.Depth, 0)
}

// overwrites reports whether a step streams into a column of t in which a row has a text other than
// the default.
func (f *Flow) overwrites(v *Version, t *ddl.Table, row record) bool {
	return slices.ContainsFunc(v.Steps, func(step ast.FlowStep) bool {
		s, _ := streamOf(&step)
		if s == nil || cmp.Or(s.Table.Namespace, f.Namespace) != t.Namespace ||
			s.Table.Name != t.Name || t.Column(s.Column) < 0 {
			return false
		}
		c := &t.Columns[t.Column(s.Column)]
		text := row[c.Name].textual()
		return text != "" && (c.Default == nil || text != c.Default.Text)
	})
}
