package flows

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/flows/internal/recent"
	"github.com/kalamdb/kalamdb-go/internal/records/importmark"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/dialect/ast"
	"github.com/kalamdb/kalamdb-go/sql/dialect/quote"
	"github.com/kalamdb/kalamdb-go/store/row"
)

// noteImport moves the mark of an import from an event's depth to Imported. An owner's data comes
// with its answers. A file may have only questions, so its row counts only if it has an answer. A
// replay asks for new answers.
func (f *Flow) noteImport(v *Version, t *ddl.Table, e *event) {
	mark := e.Depth
	e.Depth = max(e.Depth, 0)
	switch {
	case t == nil, f.replays(e.Seq):
	case mark == importmark.Owner:
		e.Imported = true
	case mark == importmark.File, mark == importmark.OwnFile && isPrivate(t, e.Owner):
		e.Imported, e.FromFile = f.overwrites(v, t, e.New), true
	}
}

// isPrivate reports whether no other user can read an owner's rows of t.
func isPrivate(t *ddl.Table, owner ident.UserID) bool {
	_, isGroup := owner.Group()
	return t.Kind == ddl.UserTable && t.Readers == ddl.NoReaders && !isGroup
}

// markLife is how long a shard keeps the record of a request, and so the mark of an import.
const markLife = 24 * time.Hour

var errMayBeImported = errors.New("the row was inserted over a day ago with a text that this " +
	"flow would overwrite, and may come from an import; RETRY FLOW RUN overwrites it")

// mayBeImported reports whether a run would overwrite the text of a new row whose mark has expired.
func (p *events) mayBeImported(v *Version, t *ddl.Table, e *event) bool {
	return t != nil && e.Action == recent.Action(row.Insert) && p.restored == nil &&
		!p.flow.replays(e.Seq) && p.stream.Now().Sub(e.Time) >= markLife &&
		p.flow.overwrites(v, t, e.New)
}

// overwrites reports whether a step streams into a column of t in which a row has a text other than
// the default.
func (f *Flow) overwrites(v *Version, t *ddl.Table, values record) bool {
	return slices.ContainsFunc(v.Steps, func(step ast.FlowStep) bool {
		s, _ := streamOf(&step)
		if s == nil || cmp.Or(s.Table.Namespace, f.Namespace) != t.Namespace ||
			s.Table.Name != t.Name || t.Column(s.Column) < 0 {
			return false
		}
		c := &t.Columns[t.Column(s.Column)]
		return isAnswer(c, values[c.Name].Textual())
	})
}

func isAnswer(c *ddl.Column, text string) bool {
	return text != "" && (c.Default == nil || text != c.Default.Text)
}

var errRowHasText = errStuck("the run comes from kalam import, and this step would overwrite a " +
	"text that may have been imported too; CANCEL FLOW RUN keeps it, and RETRY FLOW overwrites it")

// keepImportedText fails a run that an imported row has started, before a step streams over an
// answer that overwrites can't see: in another row, or in a flow that RUN FLOW starts. It fails
// rather than skips, because later steps would go on to change that row.
func (w *textWriter) keepImportedText(ctx context.Context) error {
	r := w.run
	if !r.Event.FromFile {
		return nil
	}
	target := fmt.Sprint(w.setSQL, w.params)
	if r.checkedTarget == target {
		return nil
	}
	t, err := streamTable(w.stream.Catalog.Snapshot(), r.namespace(), w.target)
	if err != nil || t.Column(w.target.Column) < 0 {
		return err
	}
	text, err := w.read(ctx)
	if err != nil {
		return err
	}
	isPlaceholder := func(s ast.FlowStep) bool { return strings.Contains(s.SQL, quote.String(text)) }
	if isAnswer(&t.Columns[t.Column(w.target.Column)], text) &&
		!slices.ContainsFunc(r.of.Steps[:r.Step], isPlaceholder) {
		r.Event.FromFile = false // so that a retry passes
		return errRowHasText
	}
	r.checkedTarget = target // a later attempt or step finds the text of this one
	return nil
}
