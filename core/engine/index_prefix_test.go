package engine_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/live"
)

func TestUniquePrefix_countsASymbolAsOneCharacter(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"0900_ai_ci", "0900_as_ci", "unicode_ci", "general_ci", "bin"} {
		t.Run(name, func(t *testing.T) { checkUniquePrefix(t, "utf8mb4_"+name) })
	}
}

func checkUniquePrefix(t *testing.T, collation string) {
	column := "s VARCHAR(9) COLLATE " + collation + " ENFORCED"
	values := []string{"b c", "b\tc", "été", "한국어", "한글", "$", "$1", "$a€", "$ф", "$€", "$日", "a$日", "a€1", "€", "€1x", "€5", "€€€", "日"}
	for _, direction := range []string{"", "DESC"} {
		b := liveBench(t, live.Options{})
		b.Run(root, "CREATE TABLE chat.t (id INT PRIMARY KEY, "+column+", UNIQUE (s(2) "+direction+"))")
		b.Run(root, "CREATE TABLE chat.plain (id INT PRIMARY KEY, "+column+")")
		for i, s := range values {
			b.Run(alice, "INSERT INTO chat.t VALUES ($1, $2)", i, s)
			b.Run(alice, "INSERT INTO chat.plain VALUES ($1, $2)", i, s)
		}
		if _, err := b.DB.Query(t.Context(), alice, "INSERT INTO chat.t VALUES (99, '€1y')"); !fault.Is(err, fault.DuplicateKey) {
			t.Errorf("a second row with the prefix €1: %v", err)
		}
		_, err := b.DB.Query(t.Context(), alice, "INSERT INTO chat.t VALUES (99, 'b'); DELETE FROM chat.t WHERE id = 99")
		if pads := !strings.Contains(collation, "0900"); fault.Is(err, fault.DuplicateKey) != pads {
			t.Errorf("a row whose prefix lacks only a trailing space: %v", err)
		}
		for _, condition := range []string{"= $1", ">= $1", "< $1", "BETWEEN $1 AND '€5'", "LIKE CONCAT($1, '%')"} {
			for _, s := range append(values, "$日本", "a$", "a€", "€1", "b", "b\t", "et", "éte", "한") {
				ids := func(table string) []string {
					return texts(b.Run(alice, fmt.Sprintf("SELECT id FROM chat.%s WHERE s %s", table, condition), s).Rows)
				}
				if got, want := ids("t"), ids("plain"); !slices.Equal(got, want) {
					t.Errorf("s %s with %s in the index %s: %v, want %v", condition, s, direction, got, want)
				}
			}
		}
	}
}
