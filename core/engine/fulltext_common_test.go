package engine_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/engine"
)

// commonRows returns an INSERT of rows that mostly have "the", while every step-th has "zebra".
func commonRows(from, to, step int) string {
	var rows []string
	for id := from; id < to; id++ {
		body := strings.Repeat("the ", id%4) + strings.Repeat("x ", id%23)
		if id%step == 0 {
			body += "zebra"
		}
		rows = append(rows, fmt.Sprintf("(%d, '%s')", id, body))
	}
	return "INSERT INTO chat.notes (id, body) VALUES " + strings.Join(rows, ", ")
}

// The memory of a search shows how many postings it reads.
func TestFullText_bestRowsNeedFewPostings(t *testing.T) {
	t.Parallel()
	var opts engine.Options
	opts.SQL.MaxMemoryBytes = 1 << 20
	b := &searchBench{bench: open(t, t.TempDir(), opts)}
	b.Run(root, "CREATE NAMESPACE chat")
	b.Run(root, "CREATE TABLE chat.notes (id INT PRIMARY KEY, body TEXT, FULLTEXT (body))")
	for id := 0; id < 16_000; id += 400 {
		b.Run(alice, commonRows(id, id+400, 101))
	}
	const match = "MATCH (body) AGAINST ('the zebra')"
	b.Fails(alice, fault.ResultTooLarge, "SELECT COUNT(*) FROM chat.notes WHERE "+match)
	if rows := b.Run(alice, "SELECT id FROM chat.notes ORDER BY "+match+" DESC LIMIT 40").Rows; len(rows) != 40 {
		t.Errorf("found %d rows", len(rows))
	}
}

func TestFullText_mergesBestRowsOfLargeGroups(t *testing.T) {
	t.Parallel()
	b := openNotes(t)
	for group, step := range map[string]int{"a": 7, "b": 40, "c": 900} {
		b.Run(root, "CREATE GROUP '"+group+"'")
		b.Run(root, "ALTER GROUP '"+group+"' ADD MEMBER 'alice'")
		b.Run(root, "EXECUTE IN GROUP '"+group+"' ("+commonRows(0, 3000, step)+")")
	}
	const match = "MATCH (title, body) AGAINST ('the zebra')"
	search := func(order string, limit int) string {
		return b.Rows(alice, fmt.Sprintf("SELECT _owner, id, %s FROM chat.groups.notes WHERE %[1]s "+
			"ORDER BY %s DESC, _owner, id LIMIT %d", match, order, limit))
	}
	for _, limit := range []int{10, 60, 300, 2000} {
		if got, want := search(match, limit), search("2 * "+match, limit); got != want {
			t.Errorf("the best %d rows are:\n%.1000s\nwant:\n%.1000s", limit, got, want)
		}
	}
}
