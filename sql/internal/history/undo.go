package history

import (
	"cmp"
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/internal/records/labels"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/dialect/ast"
	"github.com/kalamdb/kalamdb-go/sql/dialect/quote"
	"github.com/kalamdb/kalamdb-go/sql/internal/expr"
)

// Reversal is the way back for one row that a label has changed.
type Reversal struct {
	Table *ddl.Table
	Owner ident.UserID
	PK    []byte
	// Before is the row before the label's first change that has not been undone, or nil for none.
	Before []value.Value
	// Conflict says why the row can't be restored, or is "".
	Conflict string
	// AmongMoves is set if the label has changed a primary key among the owner's rows of the table.
	AmongMoves bool
	// Deleted is set if the label has deleted the row, even if it has inserted it again.
	Deleted bool
	// UndoneAt is the seq at which an undo has already restored the row, or 0.
	UndoneAt clock.Seq
	// changedAt is the seq of the label's last change of the row.
	changedAt clock.Seq
	// missing is set if the label has deleted the row, and it has not been brought back.
	missing bool
	// after is the row as the label has left it, if it can have children and was not changed back.
	after []value.Value
}

// NewestFirst orders reversals against the order of the label's changes.
func NewestFirst(a, b *Reversal) int { return cmp.Compare(b.changedAt, a.changedAt) }

// PredatesMigration reports whether the row was deleted when a migration has last locked its table.
// A fill does not reach such a row, so there is no conflict that would show it.
func (r *Reversal) PredatesMigration() bool {
	return r.missing && r.Before != nil && r.changedAt.Time().Before(r.Table.LockedAt)
}

// TableName returns the name by which the caller refers to the row's table.
func (r *Reversal) TableName(f *expr.Frame) string { return tableName(f, r.Table, r.Owner) }

// Reversals returns the rows that the caller has changed with a label. Those of one table and owner
// stand together. It fails unless the history has all of the label's changes. beyondRows has the
// kinds of the label's statements that have changed something else.
func Reversals(f *expr.Frame, label string) (list []*Reversal, beyondRows []string, err error) {
	for w := range f.Env.Pending.All() {
		if w.Origin != nil && w.Origin.Label == label {
			return nil, nil, refusal(fault.Unsupported, label,
				"the open transaction has changes with it; commit or roll back first")
		}
	}
	notes, err := readNotes(f, label)
	if err != nil {
		return nil, nil, err
	}
	seen, moves := make(map[part]bool), make(map[part]bool)
	for _, n := range notes {
		if n.Statement != "" {
			if !slices.Contains(beyondRows, n.Statement) {
				beyondRows = append(beyondRows, n.Statement)
			}
			continue
		}
		if err := checkNote(f, label, &n); err != nil {
			return nil, nil, err
		}
		if n.Use == labels.MovedKeys {
			moves[part{n.Table, n.storedWith}] = true
		}
		if n.Use != labels.WithHistory || seen[part{n.Table, n.storedWith}] {
			continue
		}
		seen[part{n.Table, n.storedWith}] = true
		more, err := reversalsIn(f, label, &n)
		if err != nil {
			return nil, nil, err
		}
		list = append(list, more...)
	}
	if len(list) == 0 {
		return nil, nil, nothingToUndo(f, label, beyondRows)
	}
	for _, r := range list {
		r.AmongMoves = moves[r.key().part]
	}
	return withoutEarlierTries(list), beyondRows, nil
}

func refusal(code fault.Code, label, format string, args ...any) error {
	return fault.New(code, "label %s cannot be undone: "+format,
		append([]any{quote.String(label)}, args...)...)
}

// checkNote refuses a label that has changed rows which can't be restored.
func checkNote(f *expr.Frame, label string, n *storedNote) error {
	const byHand = "; nothing was changed, so revert its changes with ordinary statements"
	switch n.Use {
	case labels.ByDefiner:
		return refusal(fault.PermissionDenied, label, "it includes writes with the rights of a "+
			"procedure's definer or a flow's creator; give such calls a label of their own")
	case labels.ByJob:
		return refusal(fault.Unsupported, label, "it changed table %s for all owners"+byHand, n.Name)
	case labels.ByStatement:
		return refusal(fault.Unsupported, label, "it includes %s, which cannot be reversed"+byHand,
			n.Name)
	case labels.WithoutHistory:
		return refusal(fault.Unsupported, label, "it changed table %s, which had no HISTORY"+byHand,
			n.Name)
	case labels.Elsewhere:
		if n.At.Time().Before(f.Env.Now.Add(-f.Env.Catalog.LongestHistory() - labels.RefreshAfter)) {
			return refusal(fault.ValueOutOfRange, label, "it was first used before the history of "+
				"any table begins"+byHand)
		}
		lost, err := pointsToLostShard(f, n)
		if lost && err == nil {
			err = refusal(fault.Unsupported, label, "a shard with some of its changes was lost"+byHand)
		}
		return err
	}
	def, ok := f.Env.Catalog.TableByID(n.Table)
	if ok {
		def, _ = f.Env.Catalog.Table(def.Namespace, string(def.Name)) // nil unless it is visible
	}
	if def == nil || def.ID != n.Table || def.History == 0 {
		return refusal(fault.Unsupported, label, "table %s has lost its history since, by DROP, "+
			"TRUNCATE or ALTER TABLE"+byHand, n.Name)
	}
	return nil
}

// nothingToUndo returns the error for a label with which the caller has changed no rows.
func nothingToUndo(f *expr.Frame, label string, beyondRows []string) error {
	if slices.Contains(beyondRows, labels.OutsideCall) {
		return refusal(fault.NotFound, label, "it changed no rows, and "+labels.OutsideCallStays)
	}
	if len(beyondRows) > 0 {
		return refusal(fault.NotFound, label, "it changed no rows, and an undo does not reverse %s; "+
			"revert that with ordinary statements", strings.Join(beyondRows, ", "))
	}
	others, err := Show(f, &ast.ShowChanges{Label: label, Limit: 1})
	switch {
	case err != nil:
		return err
	case len(others) > 0:
		return refusal(fault.PermissionDenied, label, "its changes were made by somebody else; only "+
			"their author can undo them, or a service or dba that acts as the author")
	}
	return fault.New(fault.NotFound, "%s has no changes with label %s in a table with HISTORY; SHOW "+
		"CHANGES lists the labels", f.Env.Author(), quote.String(label))
}

// reversalsIn returns the reversals in the table of a note, which is the label's first there.
func reversalsIn(f *expr.Frame, label string, n *storedNote) (list []*Reversal, err error) {
	def, _ := f.Env.Catalog.TableByID(n.Table)
	l, err := openLog(f, def, n.storedWith)
	if err != nil {
		return nil, err
	}
	// The note has a later seq than the changes of its commit, but the same millisecond.
	if clock.SeqAt(n.At.Time()) <= l.removed {
		return nil, refusal(fault.ValueOutOfRange, label, "it was used at %s, but the history of "+
			"table %s now begins at %s", value.NewTimestamp(n.At.Time()).Text(), def.FullName(),
			value.NewTimestamp((l.removed + 1).Time()).Text())
	}
	changes, err := l.newest(label, f.Env.Author(), -1)
	if err != nil {
		return nil, err
	}
	slices.SortStableFunc(changes, func(a, b *change) int { return slices.Compare(a.pk, b.pk) })
	for len(changes) > 0 {
		n := 1
		for n < len(changes) && slices.Equal(changes[n].pk, changes[0].pk) {
			n++
		}
		r, err := l.reversal(changes[:n])
		if err != nil || !f.Grow(changeBytes+expr.SizeOf(r.Before)+expr.SizeOf(r.after)) || !f.Tick() {
			return nil, cmp.Or(err, f.Err())
		}
		list, changes = append(list, r), changes[n:]
	}
	return list, nil
}
