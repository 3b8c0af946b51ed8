package ddl

import (
	"cmp"
	"slices"
)

// RowWork is what a schema change has to do with the rows that a table already has.
type RowWork uint8

// The kinds of work, from the cheapest to the most expensive.
const (
	// NoRowWork means that every stored row is valid under the new definition.
	NoRowWork RowWork = iota
	// VerifyRows means that the rows stay where they are, but some might not fit, as with NOT NULL.
	VerifyRows
	// CopyRows means that the rows are converted and copied to new partitions, as with another
	// primary key.
	CopyRows
)

// Plan is like [Alter], but also accepts the actions that need work on the existing rows. The
// caller must do that work before it publishes the definition; see [NewRewrite].
//
// A new column whose default [Default.DiffersPerRow] gives VerifyRows, which suffices only for an
// empty table. If there are rows, the caller must copy them.
func Plan(t *Table, actions []Action, o Origin) (*Table, RowWork, error) {
	a := &alteration{origin: o, planning: !AddsConstraints(actions)}
	next, err := a.run(t, actions)
	switch {
	case err != nil || !a.planning || next == t:
	case next.Building():
		a.work = CopyRows
	case next.Verifying():
		a.work = max(a.work, VerifyRows)
	}
	if err == nil && a.work == CopyRows && next != t {
		for i := range next.Indexes { // the copy builds them, so foreign keys can rely on them
			next.Indexes[i].Building = false
		}
	}
	return next, a.work, err
}

// AddsConstraints reports whether the actions add indexes or constraints and change nothing else,
// except for constraints that new ones replace. Such a change needs no rewrite, because it can be
// published as Building or Unverified, and withdrawn if a row does not fit.
func AddsConstraints(actions []Action) bool {
	var indexes, constraints, drops bool
	for _, action := range actions {
		switch action := action.(type) {
		case *AddIndex:
			if len(action.Expressions) > 0 {
				return false
			}
			indexes = true
		case *AddCheck, *AddForeignKey:
			constraints = true
		case *DropCheck, *DropForeignKey:
			drops = true
		default:
			return false
		}
	}
	return constraints || indexes && !drops
}

// require records that an action needs work on the existing rows. [Alter] can't do any, so there
// it returns refusal instead.
func (a *alteration) require(work RowWork, refusal error) error {
	if !a.planning {
		return refusal
	}
	a.work = max(a.work, work)
	return nil
}

// likeMySQL reports whether the actions follow MySQL's rules where these differ from ours.
func (a *alteration) likeMySQL() bool { return a.origin.MySQL || a.t.MySQL }

// ordered returns the actions in the order in which they apply. MySQL ignores the written order:
// for example, ADD INDEX may come before the ADD COLUMN that it needs.
func (a *alteration) ordered(actions []Action) []Action {
	if !a.likeMySQL() {
		return actions
	}
	return a.vacateNames(slices.SortedStableFunc(slices.Values(actions), func(x, y Action) int {
		return cmp.Compare(phase(x), phase(y))
	}))
}

// vacateNames lets a column take a name that a later action frees, as in CHANGE a b, CHANGE b a.
// The column that has the name gets a temporary one in between.
func (a *alteration) vacateNames(actions []Action) []Action {
	for i := 0; i < len(actions); i++ {
		rename, ok := actions[i].(*RenameColumn)
		if !ok || a.before.Column(rename.From) < 0 {
			continue
		}
		taker := slices.IndexFunc(actions[:i], func(earlier Action) bool {
			switch earlier := earlier.(type) {
			case *RenameColumn:
				return earlier.To == rename.From && earlier.From != rename.From
			case *AddColumn:
				return earlier.Column.Name == rename.From && !earlier.IfNotExists
			}
			return false
		})
		if taker < 0 {
			continue
		}
		temporary := rename.From + " (before) " // no real name ends in a space
		actions[i] = &RenameColumn{From: temporary, To: rename.To, Label: rename.Label}
		actions = slices.Insert(actions, taker, Action(&RenameColumn{From: rename.From, To: temporary}))
		i++
	}
	return actions
}

func phase(action Action) int {
	switch action.(type) {
	case *DropIndex, *DropCheck, *DropForeignKey, *DropPrimaryKey:
		return 0
	case *DropColumn, *SetCollation, *RenameIndex:
		return 1
	case *AddColumn, *RenameColumn, *ModifyColumn, *MoveColumn:
		return 2
	case *AddPrimaryKey, *AddIndex:
		return 3
	}
	return 4
}
