package model

import (
	"encoding/base64"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
)

// null is NULL, both in a statement and in a result.
const null = "NULL"

// columnType is a type with a generator of values, which are written as a SELECT prints them.
type columnType struct {
	sql       string // as system.columns spells it
	widensTo  string
	bare      bool // literals have no quotes
	indexable bool
	random    func(*rand.Rand) string
}

var columnTypes = []*columnType{
	{sql: "BOOLEAN", bare: true, random: oneOf("true", "false")},
	integer("TINYINT", "SMALLINT", "-128", "127"),
	integer("SMALLINT", "INT", "-32768", "32767"),
	integer("INT", "BIGINT", "-2147483648", "2147483647"),
	integer("BIGINT", "", "-9223372036854775807", "9223372036854775807"),
	integer("TINYINT UNSIGNED", "SMALLINT UNSIGNED", "0", "255"),
	integer("SMALLINT UNSIGNED", "INT UNSIGNED", "0", "65535"),
	integer("INT UNSIGNED", "BIGINT UNSIGNED", "0", "4294967295"),
	integer("BIGINT UNSIGNED", "", "0", "18446744073709551615"),
	{sql: "FLOAT", widensTo: "DOUBLE", bare: true, random: oneOf("0", "-1.5", "0.25", "1024.125")},
	{sql: "DOUBLE", bare: true, random: oneOf("0", "-0.1", "3.141592653589793", "123456789.5")},
	{sql: "DECIMAL(6, 2)", widensTo: "DECIMAL(30, 2)", random: oneOf("0.00", "-9999.99", "1.50")},
	{sql: "DECIMAL(30, 2)", random: oneOf("0.01", "-1234567890123456789012345678.90")},
	{sql: "VARCHAR(40)", widensTo: "TEXT", indexable: true, random: words},
	{sql: "TEXT", indexable: true, random: words},
	{sql: "BYTES", random: oneOf("AA==", "/wD+", "a2FsYW0=")},
	{sql: "JSON", random: oneOf(`{"a":[1,null,"x"]}`, `[]`, `{"b":{"c":true}}`, `17`)},
	{sql: "DATE", indexable: true, random: oneOf("0001-01-01", "2024-02-29", "9999-12-31")},
	{sql: "TIME", random: oneOf("00:00:00.000001", "-838:59:59.999999", "12:30:45.123456")},
	{sql: "DATETIME", indexable: true, random: instant},
	{sql: "TIMESTAMP", indexable: true, random: instant},
	{sql: "UUID", indexable: true, random: func(r *rand.Rand) string {
		return fmt.Sprintf("%08x-0000-7000-8000-%012x", r.Uint32(), r.Uint32())
	}},
	{sql: "ENUM('a', 'b')", widensTo: "ENUM('a', 'b', 'c')", random: oneOf("a", "b")},
	{sql: "ENUM('a', 'b', 'c')", random: oneOf("a", "b", "c")},
	{sql: "EMBEDDING(3)", random: oneOf("[0,0.5,-1]", "[1,2,3]")},
}

// fileType is the type of the column that attachFile adds. The model stores the file's path in it.
var fileType = &columnType{sql: "FILE", random: oneOf(null)}

func typeNamed(sql string) *columnType {
	return columnTypes[slices.IndexFunc(columnTypes, func(t *columnType) bool { return t.sql == sql })]
}

func integer(sql, widensTo, lowest, highest string) *columnType {
	return &columnType{sql, widensTo, true, true, func(r *rand.Rand) string {
		return pick(r, []string{lowest, highest, strconv.Itoa(r.IntN(100)), strconv.Itoa(r.IntN(100))})
	}}
}

func words(r *rand.Rand) string {
	return pick(r, []string{"", "it's", "naïve 🙂", "a,\"b\"", "w" + strconv.Itoa(r.IntN(1000))})
}

func instant(r *rand.Rand) string {
	return fmt.Sprintf("%d-07-01T12:30:%02d.123456Z", 1900+r.IntN(200), r.IntN(60))
}

func oneOf(values ...string) func(*rand.Rand) string {
	return func(r *rand.Rand) string { return pick(r, values) }
}

// pick returns a random element. It always draws one number, so later choices don't depend on the
// length of the list.
func pick[T any](r *rand.Rand, list []T) T { return list[r.Uint64()%uint64(len(list))] }

// value returns a random value or, now and then, NULL.
func (t *columnType) value(r *rand.Rand) string {
	if r.IntN(8) == 0 {
		return null
	}
	return t.random(r)
}

// defaultValue returns a random value for a DEFAULT, where bytes must be valid text.
func (t *columnType) defaultValue(r *rand.Rand) string {
	if t.sql == "BYTES" {
		return "a2FsYW0="
	}
	return t.random(r)
}

// literal returns a value as SQL.
func (t *columnType) literal(value string) string {
	if value == null || t.bare {
		return value
	}
	if raw, err := base64.StdEncoding.DecodeString(value); err == nil && t.sql == "BYTES" {
		return fmt.Sprintf("X'%x'", raw)
	}
	return "'" + strings.ReplaceAll(value, "'", "''") + "'"
}

// family returns the same name for all types that differ only in which values they admit.
func (t *columnType) family() string {
	switch name, _, _ := strings.Cut(t.sql, "("); {
	case strings.Contains(name, "INT"):
		return "INT"
	case name == "VARCHAR" || name == "ENUM":
		return "TEXT"
	case name == "DATETIME":
		return "TIMESTAMP"
	default:
		return name
	}
}

var integerBits = map[string]int{"TINYINT": 8, "SMALLINT": 16, "INT": 32, "BIGINT": 64}

// holds reports whether a value of the same family fits into the type.
func (t *columnType) holds(value string) bool {
	switch name, unsigned := strings.CutSuffix(t.sql, " UNSIGNED"); {
	case value == null:
		return true
	case unsigned:
		_, err := strconv.ParseUint(value, 10, integerBits[name])
		return err == nil
	case integerBits[name] > 0:
		_, err := strconv.ParseInt(value, 10, integerBits[name])
		return err == nil
	}
	switch t.sql {
	case "VARCHAR(40)":
		return len([]rune(value)) <= 40
	case "DECIMAL(6, 2)":
		return len(value) <= len("-9999.99")
	case "ENUM('a', 'b')":
		return value == "a" || value == "b"
	case "ENUM('a', 'b', 'c')":
		return value == "a" || value == "b" || value == "c"
	}
	return true
}
