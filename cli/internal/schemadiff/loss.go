package schemadiff

import (
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/kalamdb/kalamdb-go/cli/internal/sqltext"
	"github.com/kalamdb/kalamdb-go/internal/text/units"
)

// retype records another type or collation of a column.
func (t *tableChange) retype(old, next column) {
	t.retyped = append(t.retyped, next.name)
	from, to := parseType(old.typ), parseType(next.typ)
	if t.copies = t.copies || to.family != from.family; !to.holds(from) {
		t.copies = true
		t.lose("converts column %s.%s from %s to %s, which may change or refuse values",
			t.oldID.path(), next.name, old.typ, next.typ)
	}
	derived := t.from.primaryKey // everything that stores the values in another form
	for _, col := range t.from.columns {
		derived += " " + col.formula()
	}
	recollated := old.collation() != next.collation()
	for _, x := range t.from.indexes {
		if recollated || x.hasExpression() {
			derived += x.parts
		}
	}
	t.copies = t.copies || from.family == "DECIMAL" && from.scale != to.scale ||
		!slices.Equal(from.labels, to.labels[:min(len(from.labels), len(to.labels))]) ||
		(recollated || from.family != "TEXT") && mentions(derived, next.name)
}

// columnType is a type in a form that can be compared with others of its family.
type columnType struct {
	family      string
	size, scale int
	labels      []string
}

const unlimited = 1 << 30

var typeFamilies = map[string]columnType{
	"TINYINT": {family: "INT", size: 1}, "SMALLINT": {family: "INT", size: 2},
	"INT": {family: "INT", size: 4}, "BIGINT": {family: "INT", size: 8},
	"FLOAT": {family: "FLOAT", size: 4}, "DOUBLE": {family: "FLOAT", size: 8},
	"VARCHAR(": {family: "TEXT"}, "TEXT": {family: "TEXT", size: unlimited},
	"VARBINARY(": {family: "BYTES"}, "BYTES": {family: "BYTES", size: unlimited},
	"TIME(": {family: "TIME"}, "TIME": {family: "TIME", size: 6},
	"DATETIME(": {family: "DATETIME"}, "DATETIME": {family: "DATETIME", size: 6},
	"TIMESTAMP(": {family: "TIMESTAMP"}, "TIMESTAMP": {family: "TIMESTAMP", size: 6},
	"DECIMAL(": {family: "DECIMAL"},
}

var typeParts = pattern(`(\w+\(?)(?:(\d+)(?:, ?(\d+))?\))?( UNSIGNED)?$`)

func parseType(sql string) columnType {
	if strings.HasPrefix(sql, "ENUM(") {
		return columnType{family: "ENUM", labels: sqltext.EnumLabels(sql)}
	}
	m := typeParts.FindStringSubmatch(sql)
	if m == nil || typeFamilies[m[1]].family == "" {
		return columnType{family: sql}
	}
	t := typeFamilies[m[1]]
	t.family += m[4]
	if size, err := strconv.Atoi(m[2]); err == nil {
		t.size = size
	}
	if scale, err := strconv.Atoi(m[3]); err == nil {
		t.size, t.scale = t.size-scale, scale
	}
	return t
}

// holds reports whether t is known to represent every value of another type exactly.
func (t columnType) holds(other columnType) bool {
	const doubleDigits = 15
	switch {
	case other.isInteger() && t.family == "DECIMAL":
		return t.size >= other.digits()
	case other.family == "DATE" && t.family == "DATETIME":
		return true
	case other.isInteger() && t.family == "FLOAT":
		return t.size == 8 && other.digits() <= doubleDigits
	}
	return t.family == other.family && t.size >= other.size && t.scale >= other.scale &&
		len(without(other.labels, t.labels)) == 0
}

func (t columnType) isInteger() bool { return strings.HasPrefix(t.family, "INT") }

// digits returns how many digits an integer or decimal may have before the point.
func (t columnType) digits() int {
	if t.isInteger() {
		return map[int]int{1: 3, 2: 5, 4: 10, 8: 20}[t.size]
	}
	return t.size
}

var leadingType = regexp.MustCompile(`^\w+(?:\([\d, ]+\))?(?: UNSIGNED)?`)

// Rounds reports whether a column would round values that it keeps with its next definition.
func Rounds(definition, next string) bool {
	from, to := parseType(leadingType.FindString(definition)), parseType(leadingType.FindString(next))
	switch {
	case from.isInteger(), from.family == "DECIMAL":
		return to.scale > from.scale || to.family == "FLOAT" || to.family == "TEXT"
	case from.family == "FLOAT":
		return from.size == 4 && (to.family == "DECIMAL" || to.family == "FLOAT" && to.size == 8)
	case from.family == "DATE", strings.Contains(from.family, "TIME"):
		return strings.Contains(to.family, "TIME") && (from.family == "DATE" || to.size > from.size)
	}
	return false
}

// period returns the duration in a table option, or 0 if it has none.
func period(option string) time.Duration {
	d, err := units.ParseDuration(strings.Trim(option, "'"))
	if err != nil {
		return 0
	}
	return d
}

// markShorterPeriods records the options that make the server delete something sooner.
func (t *tableChange) markShorterPeriods() {
	from, to := t.from.options, t.to.options
	mayShrink := func(option string) bool {
		return from[option] != to[option] &&
			(from[option] == "" || period(to[option]) < period(from[option]))
	}
	if to["RETAIN"] != "" && (mayShrink("RETAIN") || from["RETAIN_BY"] != to["RETAIN_BY"]) {
		t.lose("deletes the rows of %s that are older than %s", t.oldID, to["RETAIN"])
	}
	if from["HISTORY"] != "" && t.copies {
		t.lose("may rewrite %s, which clears its history", t.oldID)
	} else if from["HISTORY"] != "" && mayShrink("HISTORY") {
		t.lose("shortens the history of %s", t.oldID)
	}
	if period(from["DELETED_RETENTION"]) > 0 && from["HISTORY"] == "" && t.copies {
		t.lose("may rewrite %s, which purges its deleted rows", t.oldID)
	} else if mayShrink("DELETED_RETENTION") {
		t.lose("may purge the deleted rows of %s sooner", t.oldID)
	}
}
