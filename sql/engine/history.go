package engine

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/internal/records/labels"
	"github.com/kalamdb/kalamdb-go/internal/storedsql/migrationlock"
	"github.com/kalamdb/kalamdb-go/sql/dialect/ast"
	"github.com/kalamdb/kalamdb-go/sql/dialect/quote"
	"github.com/kalamdb/kalamdb-go/sql/internal/dml"
	"github.com/kalamdb/kalamdb-go/sql/internal/expr"
	"github.com/kalamdb/kalamdb-go/sql/internal/history"
	"github.com/kalamdb/kalamdb-go/sql/result"
	"github.com/kalamdb/kalamdb-go/sql/writeset"
)

// openPast evaluates the times of AS OF.
func (x *execution) openPast() error {
	for i, eval := range x.plan.asOf {
		if eval == nil {
			continue
		}
		given := eval(&x.Frame)
		if x.Err() != nil {
			return x.Err()
		}
		at, err := dml.ToTimestamp(x.Env, given)
		if k := given.Kind(); err != nil ||
			k != value.Text && k != value.Timestamp && k != value.DateTime && k != value.Date {
			return fault.New(fault.InvalidParameter, "the time of AS OF is %s; use a timestamp such as "+
				"'2027-01-05 10:00:00'", quote.String(fault.Excerpt(given.Text(), 64)))
		}
		x.Sources[i].RefusesRedacted = x.plan.write != nil
		if err := x.readAsOf(i, time.UnixMicro(at.Int())); err != nil {
			return fault.From(err).At(0, x.text.Offset(x.Sources[i].Table.Pos))
		}
	}
	return nil
}

// readAsOf sets the time of a source, and checks that commit times followed the clock then.
func (x *execution) readAsOf(source int, at time.Time) error {
	if !at.Equal(x.Env.Now.Truncate(time.Microsecond)) { // NOW(6) means the present
		warning, err := x.Env.Guard.Leads().Check(at, x.Env.Now)
		if err != nil {
			return err
		}
		if warning != "" {
			x.result.HintWarnings = append(slices.Clip(x.result.HintWarnings), warning)
		}
	}
	return x.Sources[source].ReadAsOf(x.Ctx, at)
}

func (x *execution) showChanges(n *ast.ShowChanges) (err error) {
	x.Start(expr.Layout{})
	var rows [][]value.Value
	if n.Pending {
		x.result.Columns = history.PendingColumns()
		rows, err = history.Pending(&x.Frame)
	} else {
		x.result.Columns = history.ShowColumns()
		rows, err = history.Show(&x.Frame, n)
	}
	x.result.Rows, x.result.RowsRead = result.Given(rows), func() int64 { return int64(len(rows)) }
	return err
}

// Bounds of the conflicts that an error and a result name.
const (
	conflictsInError  = 10
	conflictsInResult = 100
)

// undoChanges plans UNDO CHANGES. The first value of its row is the label of the undo itself, which
// the caller has to fill in.
func (x *execution) undoChanges(n *ast.UndoChanges) error {
	x.Start(expr.Layout{})
	all, beyondRows, err := history.Reversals(&x.Frame, n.Label)
	if err != nil {
		return err
	}
	files := history.NewFileResolver(&x.Frame, all, n.SkipConflicts)
	rows, err := files.Restorable()
	if err != nil {
		return err
	}
	if conflicts := conflictsAmong(all); len(conflicts) > 0 && !n.SkipConflicts {
		return x.undoConflict(n.Label, conflicts)
	}
	writes, err := x.restore(rows, files, n.SkipConflicts)
	if err != nil {
		return fault.Wrap(fault.CodeOf(err), err, "undo label %s", quote.String(n.Label))
	}
	conflicts := conflictsAmong(all)
	listed, err := x.listConflicts(conflicts[:min(len(conflicts), conflictsInResult)])
	if err != nil {
		return err
	}
	undone := int64(writes.Len())
	returned := &result.Returned{Rows: [][]value.Value{
		{value.NullValue, value.NewBigInt(undone), value.NewBigInt(int64(len(conflicts))), listed}}}
	x.result = result.Result{
		Writes: writes, Affected: undone, Returned: returned, Rows: returned.Open(),
		RowsRead: x.rowsRead, Columns: []result.Column{
			{Name: "label", Kind: value.Text},
			{Name: "undone", Kind: value.Int64, NotNull: true},
			{Name: "skipped", Kind: value.Int64, NotNull: true},
			{Name: "conflicts", Kind: value.JSON, NotNull: true},
		}}
	x.result.Undo.Warnings = x.undoWarnings(conflicts, beyondRows, undone)
	for _, r := range all {
		if r.Conflict == "" && r.PredatesMigration() {
			x.result.Undo.Warnings = append(x.result.Undo.Warnings, "the label has deleted rows of "+
				r.TableName(&x.Frame)+" before a migration, so "+migrationlock.MissedFill)
			break
		}
	}
	return nil
}

// undoWarnings returns a warning for each part of a label that an undo leaves in place.
func (x *execution) undoWarnings(conflicts []*history.Reversal, beyondRows []string, undone int64,
) (warnings []string) {
	const maxKeyText = 200
	left := slices.IndexFunc(conflicts, func(r *history.Reversal) bool { return r.UndoneAt == 0 })
	if left >= 0 && undone > 0 {
		r := conflicts[left]
		warnings = append(warnings, fmt.Sprintf("only a part of the label was undone: skipped rows, "+
			"such as that of %s with %s, may no longer agree with the rows that were changed together "+
			"with them, as in a transfer; check the conflicts, or undo the label in this result",
			r.TableName(&x.Frame), fault.Excerpt(r.Table.KeyText(r.PK), maxKeyText)))
	}
	if i := slices.Index(beyondRows, labels.OutsideCall); i >= 0 {
		warnings = append(warnings, "a tool has sent a request, and "+labels.OutsideCallStays)
		beyondRows = slices.Delete(beyondRows, i, i+1)
	}
	if len(beyondRows) > 0 {
		warnings = append(warnings, "the label also ran "+strings.Join(beyondRows, ", ")+
			", which an undo does not reverse; revert that with ordinary statements")
	}
	return warnings
}

func conflictsAmong(all []*history.Reversal) []*history.Reversal {
	return slices.DeleteFunc(slices.Clone(all), func(r *history.Reversal) bool {
		return r.Conflict == ""
	})
}

// restore returns the writes for the rows that have no conflict. With skip, the rows that a key
// holds back become conflicts too. That may hold back others, such as their parents, so it repeats.
func (x *execution) restore(rows []*history.Reversal, files *history.FileResolver, skip bool) (
	*writeset.Set, error,
) {
	r := dml.Restorer{Check: x.engine.Violates, OpenPolicy: x.engine.openPolicy, Formulas: x.engine}
	for used := x.Used(); x.Poll(); x.Shrink(int(x.Used() - used)) {
		writes, obstacles, err := r.Plan(&x.Execution, rows)
		switch {
		case err != nil || len(obstacles) == 0:
			return writes, err
		case !skip:
			return nil, obstacles[0].Err
		}
		for _, o := range obstacles {
			o.Row.Conflict = "would violate a key: " + fault.From(o.Err).Message
		}
		if rows, err = files.Restorable(); err != nil {
			return nil, err
		}
	}
	return nil, x.Err()
}

func (x *execution) undoConflict(label string, conflicts []*history.Reversal) error {
	var named []string
	for _, r := range conflicts[:min(len(conflicts), conflictsInError)] {
		named = append(named, fmt.Sprintf("the row of %s with %s %s", r.TableName(&x.Frame),
			r.Table.KeyText(r.PK), r.Conflict))
	}
	if more := len(conflicts) - len(named); more > 0 {
		named = append(named, fmt.Sprintf("and %d more", more))
	}
	return fault.New(fault.UndoConflict, "label %s was not undone: %s; add SKIP CONFLICTS to undo "+
		"the other rows, if they don't depend on these", quote.String(label), strings.Join(named, ", "))
}

func (x *execution) listConflicts(conflicts []*history.Reversal) (value.Value, error) {
	type conflict struct {
		Table  string `json:"table_name"`
		Key    string `json:"key"`
		Reason string `json:"reason"`
	}
	list := make([]conflict, len(conflicts))
	for i, r := range conflicts {
		list[i] = conflict{r.TableName(&x.Frame), r.Table.KeyText(r.PK), r.Conflict}
	}
	text, err := json.Marshal(list)
	return value.NewString(value.JSON, string(text)), err
}
