package features

import (
	"fmt"
	"slices"
	"strings"
)

// rowKey identifies a row. table is the name by which the user refers to an owner's rows.
type rowKey struct {
	table string
	id    int
}

// rowTexts has the text of each row that exists. No text is empty.
type rowTexts map[rowKey]string

// in returns the rows of a table, like result.text.
func (rows rowTexts) in(table string) string {
	var list []string
	for id := range historyRows {
		if text := rows[rowKey{table, id}]; text != "" {
			list = append(list, row(id, text))
		}
	}
	return strings.Join(list, ", ")
}

// rowChange is a change of a row. A text is "" if the row does not exist.
type rowChange struct {
	rowKey
	before, after string
}

func (c rowChange) operation() string {
	switch {
	case c.before == "":
		return "INSERT"
	case c.after == "":
		return "DELETE"
	}
	return "UPDATE"
}

// statement returns the SQL that makes the change.
func (c rowChange) statement() string {
	switch {
	case c.before == "":
		return fmt.Sprintf("INSERT INTO %s (id, body) VALUES (%d, '%s')", c.table, c.id, c.after)
	case c.after == "":
		return fmt.Sprintf("DELETE FROM %s WHERE id = %d", c.table, c.id)
	}
	return fmt.Sprintf("UPDATE %s SET body = '%s' WHERE id = %d", c.table, c.after, c.id)
}

// describeChanges returns a text that does not depend on the order of the changes.
func describeChanges(changes []rowChange) string {
	var lines []string
	for _, c := range changes {
		lines = append(lines, fmt.Sprintf("%s %d %q -> %q", c.table, c.id, c.before, c.after))
	}
	slices.Sort(lines)
	return strings.Join(lines, ", ")
}

// labelledTurn is all that one label has changed.
type labelledTurn struct {
	label   string
	changes []rowChange
	keys    map[rowKey]bool // of the changed rows
}

// span returns a row's text before the turn and after it.
func (t *labelledTurn) span(key rowKey) (before, after string) {
	isOther := func(c rowChange) bool { return c.rowKey != key }
	own := slices.DeleteFunc(slices.Clone(t.changes), isOther)
	return own[0].before, own[len(own)-1].after
}

// historyModel has the present rows, and what is needed to predict an undo.
type historyModel struct {
	rows  rowTexts
	turns []*labelledTurn // each has changes
}

func newHistoryModel() *historyModel {
	return &historyModel{rows: rowTexts{}}
}

// apply records changes. turn is nil for those of another user.
func (m *historyModel) apply(turn *labelledTurn, changes ...rowChange) {
	for _, c := range changes {
		m.rows[c.rowKey] = c.after
		if turn == nil {
			continue
		}
		if len(turn.changes) == 0 {
			m.turns, turn.keys = append(m.turns, turn), map[rowKey]bool{}
		}
		turn.changes, turn.keys[c.rowKey] = append(turn.changes, c), true
	}
}

// planUndo returns the changes that undo a turn, and the number of rows that are conflicts.
func (m *historyModel) planUndo(turn *labelledTurn) (changes []rowChange, conflicts int) {
	for key := range turn.keys {
		before, after := turn.span(key)
		switch now := m.rows[key]; {
		case now != after:
			conflicts++
		case now != before:
			changes = append(changes, rowChange{key, now, before})
		}
	}
	return changes, conflicts
}
