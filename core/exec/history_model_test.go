package exec_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
)

// notesModel maps ids to texts, none of which is empty.
type notesModel map[int]string

func (m notesModel) String() string {
	var lines []string
	for _, id := range slices.Sorted(maps.Keys(m)) {
		lines = append(lines, fmt.Sprint(id, " ", m[id]))
	}
	return strings.Join(lines, "\n")
}

// modelTurn is a label with the states around it, and the rows that it has written.
type modelTurn struct {
	label         string
	before, after notesModel
	written       map[int]bool
}

type historyModel struct {
	*historyFixture
	random *rand.Rand
	rows   notesModel
	writes int
	turns  []modelTurn
}

func (m *historyModel) beginTurn(label string) *modelTurn {
	m.turns = append(m.turns, modelTurn{label: label, before: maps.Clone(m.rows), written: map[int]bool{}})
	return &m.turns[len(m.turns)-1]
}

func (m *historyModel) set(turn *modelTurn, id int, text string) {
	if m.rows[id] = text; text == "" {
		delete(m.rows, id)
	}
	m.writes++
	turn.written[id] = true
	turn.after = maps.Clone(m.rows)
}

func (m *historyModel) writeTurn(label string) {
	turn := m.beginTurn(label)
	for range 1 + m.random.IntN(4) {
		id, text := m.random.IntN(12), fmt.Sprint("t", m.writes)
		var sql string
		switch old, op := m.rows[id], m.random.IntN(4); {
		case old == "":
			sql = fmt.Sprintf("INSERT INTO chat.notes (id, body) VALUES (%d, '%s')", id, text)
		case op == 0:
			sql, text = fmt.Sprintf("DELETE FROM chat.notes WHERE id = %d", id), ""
		case op == 1:
			sql = fmt.Sprintf("UPDATE chat.notes SET body = '%s' WHERE id = %d", text, id)
		default:
			sql = fmt.Sprintf("UPDATE chat.notes SET body = CONCAT(body, '%s') WHERE id = %d", text, id)
			text = old + text
		}
		m.write(alice, label, sql)
		m.set(turn, id, text)
	}
}

func (m *historyModel) undoTurn(label string) {
	old := m.turns[m.random.IntN(len(m.turns))]
	var free []int
	for id := range old.written {
		if m.rows[id] == old.after[id] {
			free = append(free, id)
		}
	}
	sql, conflicts := "UNDO CHANGES LABEL '"+old.label+"'", len(old.written)-len(free)
	if conflicts > 0 {
		m.Fails(alice, fault.UndoConflict, sql)
		sql += " SKIP CONFLICTS"
	}
	got, err := m.send(alice, engine.Request{SQL: sql, Label: label})
	turn := m.beginTurn(label)
	for _, id := range free {
		if m.rows[id] != old.before[id] {
			m.set(turn, id, old.before[id])
		}
	}
	if want := fmt.Sprintf(" %d %d [", len(turn.written), conflicts); !strings.Contains(got, want) {
		m.T.Fatalf("%s: %s, %v; want%s", sql, got, err, want)
	}
	if len(turn.written) == 0 {
		m.turns = m.turns[:len(m.turns)-1]
	}
}

func TestHistory_againstModel(t *testing.T) {
	m := &historyModel{rows: notesModel{},
		historyFixture: newHistoryFixture(t, `CREATE USER TABLE chat.notes (id INT PRIMARY KEY,
			body TEXT, INDEX (body(8))) WITH (HISTORY = '1d')`)}
	m.random = rand.New(rand.NewPCG(testkit.Seed(t), 0))
	past := make(map[string]string)
	var times []string
	for step := 0; step < 300 && !t.Failed(); step++ {
		switch n, label := m.random.IntN(40), fmt.Sprint("turn-", step); {
		case n < 24 || len(m.turns) == 0:
			m.writeTurn(label)
		case n < 36:
			m.undoTurn(label)
		case n < 38:
			m.MoveRows("notes", "alice", n == 37)
		case n == 38:
			m.Run(root, fmt.Sprintf("ALTER TABLE chat.notes ADD COLUMN c%d INT DEFAULT %[1]d", step))
		default:
			m.Close()
			m.Open()
		}
		m.Want(alice, m.rows.String(), "SELECT id, body FROM chat.notes ORDER BY id")
		now := m.mark()
		past[now], times = m.rows.String(), append(times, now)
		then := times[m.random.IntN(len(times))]
		m.Want(alice, past[then], "SELECT id, body FROM chat.notes AS OF TIMESTAMP $1 WHERE body LIKE "+
			"'t%' ORDER BY id", then)
	}
}
