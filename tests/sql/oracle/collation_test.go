package oracle_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/kalamdb/kalamdb-go/internal/testkit"
)

// collationSamples are groups of characters that some collation takes for equal or close.
var collationSamples = []string{"aAáàÁ\u0301ａæe", "sSßẞſ", "iIıİj", "oøœÖ1①²", " \u00a0\u200b_％€-[", "еёєжиЙйіїґг",
	"σςΣάαΩ", "かカがｶ中文𠀀", "가각\u1100\u1161\u11a8", "اأإبيىกเ"}

// Random texts from all scripts must compare and match as in MySQL, also through an index.
func TestCollations_AgreeWithMySQL_packages(t *testing.T) {
	server := startReference(t, false)
	if server == nil {
		t.Skip("MySQL is not installed; set KALAM_MYSQLD to the path of MySQL 8.4's mysqld")
	}
	ctx, random := t.Context(), rand.New(rand.NewPCG(testkit.Seed(t), 0))
	for round, name := range []string{"utf8mb4_0900_ai_ci", "utf8mb4_0900_as_ci", "utf8mb4_unicode_ci", "utf8mb4_unicode_520_ci",
		"utf8mb4_general_ci"} {
		mysql, err := server.open(ctx, round)
		if err != nil {
			t.Fatal(err)
		}
		k, err := openKalam("")
		if err != nil {
			t.Fatal(err)
		}
		table := "CREATE TABLE t (id INT PRIMARY KEY, g INT, s VARCHAR(20) COLLATE " + name + ", INDEX (s), INDEX (g))"
		err = k.define(ctx, plain, "CREATE NAMESPACE plain WITH (compatibility = 'mysql'); "+table)
		insert := "INSERT INTO t VALUES " + strings.Join(randomTexts(random, strings.Contains(name, "0900")), ", ")
		for _, err := range []error{err, k.exec(ctx, plain, insert).err, mysql.exec(ctx, table).err, mysql.exec(ctx, insert).err} {
			if err != nil {
				t.Fatal(err)
			}
		}
		pairs := " FROM t a JOIN t b ON a.g = b.g AND a.g > 0 ORDER BY a.id, b.id"
		for _, query := range []string{"SELECT id, s FROM t ORDER BY s, id",
			"SELECT a.id, b.id FROM t a JOIN t b ON a.s = b.s ORDER BY a.id, b.id",
			"SELECT a.s, b.s, STRCMP(a.s, b.s), FIELD(a.s, b.s), FIND_IN_SET(b.s, CONCAT('x,', a.s))" + pairs,
			"SELECT a.s, b.s, a.s LIKE CONCAT('%', b.s, '%')" + pairs,
			// MySQL also matches parts of characters, unless these are all of one length.
			"SELECT a.s, b.s, LOCATE(b.s, a.s), INSTR(CONCAT('é', a.s, 'z'), b.s)" + strings.Replace(pairs, "> 0", "IN (6, 7)", 1),
		} {
			got, want := k.exec(ctx, plain, query), mysql.query(ctx, query)
			if got.err != nil || want.err != nil || len(got.rows) != len(want.rows) {
				t.Fatalf("%s: %s: %d rows, %v; MySQL has %d, %v", name, query, len(got.rows), got.err, len(want.rows), want.err)
			}
			shown := 0
			for i := range got.rows {
				if got.rows[i] != want.rows[i] && shown < 5 {
					t.Errorf("%s: %.50s: got %+q, MySQL has %+q", name, query, got.rows[i], want.rows[i])
					shown++
				}
			}
		}
		if err := errors.Join(k.close(), mysql.close(ctx)); err != nil {
			t.Fatal(err)
		}
	}
}

// randomTexts returns rows of texts from each group of samples, and from all of Unicode as group 0.
func randomTexts(random *rand.Rand, beyondBMP bool) (rows []string) {
	add := func(group int, next func() rune) {
		text := make([]rune, 1+random.IntN(3))
		for i := range text {
			text[i] = next()
		}
		rows = append(rows, fmt.Sprintf("(%d, %d, '%s')", len(rows), group, string(text)))
	}
	for i, sample := range collationSamples {
		characters := slices.DeleteFunc([]rune(sample), func(c rune) bool { return c > 0xFFFF && !beyondBMP })
		for range 60 {
			add(i+1, func() rune { return characters[random.IntN(len(characters))] })
		}
	}
	limits := []rune{0x500, 0x3400, 0xD800}
	if beyondBMP {
		limits = append(limits, 0x30000)
	}
	for range 5000 {
		add(0, func() rune {
			for {
				// Line separators sort before a space, which differs where a collation pads.
				c := 0xA0 + random.Int32N(limits[random.IntN(len(limits))]-0xA0)
				if utf8.ValidRune(c) && c != 0x2028 && c != 0x2029 && (c < 0xFDD0 || c > 0xFDD4) {
					return c
				}
			}
		})
	}
	return rows
}
