package oracle_test

import (
	"math/rand/v2"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/tests/sql/oracle"
)

// notInMySQL lists the functions in the reference's section "Other functions" that MySQL 8.4 lacks.
var notInMySQL = strings.Fields(`DATETIME DISTANCE FIRST FROM_VECTOR IS_BINARY LAST STRING_TO_VECTOR TO_VECTOR VECTOR_TO_STRING
	VEC_DISTANCE VEC_DISTANCE_COSINE VEC_DISTANCE_EUCLIDEAN VEC_DISTANCE_L2_SQUARED VEC_FROMTEXT VEC_TOTEXT`)

// ofConnection lists the functions that report on a connection, so that two servers can't agree on them.
var ofConnection = strings.Fields(`CONNECTION_ID DATABASE GET_LOCK IS_FREE_LOCK IS_USED_LOCK RELEASE_ALL_LOCKS RELEASE_LOCK
	ROW_COUNT SCHEMA SESSION_USER SYSTEM_USER USER`)

// generated returns the text of many statements.
func generated() string {
	var all strings.Builder
	for round := range uint64(20) {
		g := oracle.New(rand.New(rand.NewPCG(1, round)), false)
		for range 400 {
			for _, s := range []*oracle.Statement{g.Query(), g.Query(), g.Write()} {
				text, _ := s.SQL(oracle.Whole)
				all.WriteString(text + "\n")
			}
		}
	}
	return all.String()
}

func TestGenerator_CoversFunctionsAndConstructs(t *testing.T) {
	page, err := os.ReadFile("../../../docs/reference/functions.md")
	if err != nil {
		t.Fatal(err)
	}
	statements := generated()
	called := map[string]bool{}
	for _, word := range strings.FieldsFunc(statements, func(r rune) bool { return strings.ContainsRune(" ,\n", r) }) {
		names := strings.Split(word, "(")
		for _, name := range names[:len(names)-1] {
			called[name] = true
		}
	}
	functions := 0
	for _, row := range regexp.MustCompile(`(?m)^\| (?:live-safe|allowed)[^|]*\| (.*) \|$`).FindAllStringSubmatch(string(page), -1) {
		for name := range strings.SplitSeq(row[1], ", ") {
			if functions++; !called[name] && !slices.Contains(notInMySQL, name) && !slices.Contains(ofConnection, name) {
				t.Errorf("no statement calls %s; add a template to functions.go", name)
			}
		}
	}
	if functions < 200 {
		t.Errorf("found only %d functions in the reference; has its layout changed?", functions)
	}
	for construct := range strings.SplitSeq("LEFT JOIN|RIGHT JOIN|CROSS JOIN|NATURAL|USING|LATERAL|WITH RECURSIVE|UNION ALL|INTERSECT ALL|"+
		"EXCEPT|NOT EXISTS|NOT IN (SELECT|ANY (|ALL (SELECT|HAVING|WITH ROLLUP|GROUPING(|SELECT DISTINCT|ROWS BETWEEN|RANGE BETWEEN|"+
		"OFFSET|COLLATE|$1|->>|INSERT IGNORE|REPLACE INTO|ON DUPLICATE KEY|UPDATE ta JOIN|DELETE ta, tb", "|") {
		if !strings.Contains(statements, construct) {
			t.Errorf("no statement has %s", construct)
		}
	}
}
