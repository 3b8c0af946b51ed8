package oracle

// This file is the one place that lists the deliberate differences between KalamDB and MySQL.
//
// The functions below normalize these:
//
//   - Comparisons return booleans, which count as 1 and 0.
//   - Doubles print in JavaScript's form, and their last digits depend on the order of
//     operations. Nine digits are compared.
//   - CEIL and FLOOR return BIGINT. Numbers are compared by value, not by type or scale.
//   - Times print in ISO 8601, and without a fraction if it is zero.
//   - JSON is compared as documents, whatever the spacing and the order of keys.
//   - Rows have no order without ORDER BY, so the tests sort them.
//
// The generator avoids these:
//
//   - Quotients keep all their digits in comparisons, also through derived tables. A quotient
//     or average is either rounded or of the class output, which nothing else reads.
//   - A BIGINT and a numeric string compare exactly, and GREATEST(10, '9') is 10. Only small
//     integers are compared with strings, and never in GREATEST or LEAST.
//   - LOCATE and FIELD ignore case. Their arguments are in lower case.
//   - A DATETIME without a fraction converts to text without one, times in JSON are ISO 8601,
//     and doubles convert to text in JavaScript's form. None of them is converted implicitly.
//   - DATETIME keeps its fraction. Columns are declared with six digits.
//   - Assignments are converted more strictly. Assigned values fit their columns.
//   - GROUP_CONCAT and recursion have higher limits. Results stay below MySQL's.
//   - LIMIT inside IN, a write that reads its own table, and strings that grow in a recursion
//     are allowed. MySQL refuses them, so they are not generated.
//   - "x" is a name. Strings are in single quotes.
//   - Strings compare case-sensitively. MySQL runs with the collation utf8mb4_0900_bin.
//
// Unsigned minus signed is signed, whereas MySQL fails if the result is negative; see
// [Inconclusive].
//
// The generator also avoids these faults and oddities of MySQL 8.4:
//
//   - NULLIF of dates or times returns text.
//   - INSERT() appends at the position after the last character if the text is not ASCII.
//   - A TIME is compared with the strings of an IN list as text, also if the list has a NULL.
//   - DAYNAME is a number in arithmetic, and MIN and MAX of a constant date or time can be NULL.
//   - A frame that excludes the current row includes it if the sort key is known to be constant.
//   - SELECT DISTINCT loses rows if HAVING reads a grouping column that is not selected.
//   - An aggregate of the outer query makes a subquery NULL if that query has no rows or groups.
//   - INTERSECT and EXCEPT are often wrong inside IN and EXISTS, and when correlated in a write.
//   - A query with LATERAL and LIMIT can lose rows, and so can DISTINCT over groups and windows.
//   - A comparison of rows can turn an outer join into an inner join. COALESCE prevents that.
//   - In a write, (a, b) IN (SELECT ...) can ignore a column that is a DATE literal.
//   - GROUP_CONCAT with ROLLUP can crash the server.
//   - FIELD and ELT can turn an outer join into an inner join, and STRCMP is a boolean in JSON.
//   - CONCAT can overwrite an argument that is a constant date cast to text.
//   - Bit operators cut a decimal off at the largest signed integer. Operands are cast first.
//   - REPLACE can fail with a duplicate key. It then counts as a statement that MySQL rejects.
//   - MD5 and SHA make their argument ignore trailing spaces when it compares, as GREATEST does.
//     CONCAT prevents that.
//   - MIN and MAX of an ENUM compare the labels, and so do ranges without an index.
//
// Other faults of MySQL's optimizer are recognized when they occur, and are counted in the test's
// log. Either MySQL agrees with KalamDB once its optimizations are off, or MariaDB agrees with
// KalamDB on a query whose difference needs a join, subquery, grouping or window.
//
// About one statement in 100,000 meets a fault of MySQL that is neither avoided nor recognized,
// so a long run reports it. testdata/sqllogic/mysql_faults.slt has the right answers to the
// first five:
//
//   - ALL and SOME over a union or groups take large unsigned values as negative.
//   - NOT IN over a derived table is false if the subquery's WHERE is never true.
//   - In a write, NULL NOT IN (an empty correlated subquery) is NULL instead of true.
//   - An UPDATE with a semi-join assigns from the old row, not from left to right.
//   - A temporary table can cut off a grouped product of ASCII(), or a DISTINCT REPLACE().
//   - ROLLUP over a constant table, LATERAL with EXCEPT, and a CASE that compares an unsigned
//     value with -1 can be wrong.
//
// A long run can also report that a predicate of the split test is out of range: ranks are
// unsigned, so both databases refuse RANK() DIV -2.

import (
	"encoding/hex"
	"encoding/json"
	"math"
	"strconv"
	"strings"
	"unicode"

	"github.com/kalamdb/kalamdb-go/commons/value"
)

// Inconclusive reports whether an error number of MySQL says nothing about what KalamDB should
// return. Whether these errors occur depends on the order of evaluation, or on a deliberate
// difference.
func Inconclusive(number int) bool {
	switch number {
	case 1690: // a result is out of range, such as a negative unsigned difference
		return true
	case 1292, 1365, 1411, 1441: // a warning, which strict mode turns into an error in a write
		return true
	case 1267, 1270, 1271: // MySQL's JSON functions return text of another collation
		return true
	case 1022: // a write filled a temporary table with a duplicate, which is a fault of MySQL
		return true
	case 1969, 3024: // the statement timed out
		return true
	}
	return false
}

// Cell returns the normal form of a value from KalamDB, which is an SQL literal.
func Cell(v value.Value) string {
	switch v.Kind() {
	case value.Null:
		return "NULL"
	case value.Bool:
		if v.Bool() {
			return "1"
		}
		return "0"
	case value.Text, value.Bytes:
		return quote(v.Str())
	case value.Enum, value.UUID:
		return quote(v.Text())
	case value.JSON:
		return document(v.Str())
	case value.Float32, value.Float64:
		return approximate(v.Text())
	case value.Date, value.Time, value.DateTime, value.Timestamp:
		return quote(trimFraction(strings.TrimSuffix(strings.Replace(v.Text(), "T", " ", 1), "Z")))
	}
	return exact(v.Text())
}

// ReferenceCell returns the normal form of a value from MySQL that is not NULL. typeName is the
// driver's name for the column's type.
func ReferenceCell(text, typeName string) string {
	switch strings.TrimPrefix(typeName, "UNSIGNED ") {
	case "DECIMAL", "TINYINT", "SMALLINT", "MEDIUMINT", "INT", "BIGINT", "YEAR":
		return exact(text)
	case "FLOAT", "DOUBLE":
		return approximate(text)
	case "DATE", "DATETIME", "TIMESTAMP", "TIME":
		return quote(trimFraction(text))
	case "JSON":
		return document(text)
	}
	return quote(text)
}

func trimFraction(s string) string {
	if !strings.Contains(s, ".") {
		return s
	}
	return strings.TrimSuffix(strings.TrimRight(s, "0"), ".")
}

func exact(s string) string {
	if s = trimFraction(s); s == "-0" {
		return "0"
	}
	return s
}

func approximate(s string) string {
	f, err := strconv.ParseFloat(s, 64)
	switch {
	case err != nil:
		return "invalid number " + s
	case math.Abs(f) < 1e-7: // what is left of a cancellation
		return "0"
	}
	return strconv.FormatFloat(f, 'g', 9, 64)
}

func document(s string) string {
	var doc any
	if err := json.Unmarshal([]byte(s), &doc); err != nil {
		return "invalid JSON " + s
	}
	sorted, err := json.Marshal(doc)
	if err != nil {
		return "invalid JSON " + s
	}
	return quote(string(sorted))
}

func quote(s string) string {
	unreadable := func(r rune) bool { return r == unicode.ReplacementChar || r < ' ' }
	if strings.ContainsFunc(s, unreadable) {
		return "x'" + hex.EncodeToString([]byte(s)) + "'"
	}
	return "'" + strings.ReplaceAll(strings.ReplaceAll(s, `\`, `\\`), "'", "''") + "'"
}
