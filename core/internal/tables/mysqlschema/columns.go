package mysqlschema

import (
	"cmp"
	"encoding/hex"
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
)

func columnRows(_ *Lister, t *ddl.Table) (rows []row) {
	privileges := "select,insert,update,references"
	if t.Kind == ddl.SystemTable {
		privileges = "select"
	}
	for i := range t.Columns {
		c := &t.Columns[i]
		if c.RowID || c.ForIndex {
			continue
		}
		r := about(t.Namespace, t.Shown(), row{"COLUMN_NAME": c.Shown(),
			"ORDINAL_POSITION": len(rows) + 1,
			"IS_NULLABLE":      yesNo(!c.NotNull), "DATA_TYPE": c.Type.MySQLName(),
			"COLUMN_TYPE": c.Type.MySQL(), "COLUMN_KEY": t.KeyMark(i), "EXTRA": extra(t, c),
			"PRIVILEGES": privileges, "COLUMN_COMMENT": c.Comment, "GENERATION_EXPRESSION": ""})
		if d := defaultOf(t, c); d.kind != noDefault {
			r["COLUMN_DEFAULT"] = d.text
		}
		if c.Generated != nil {
			r["GENERATION_EXPRESSION"] = backticks.expression(t, c.Generated.Expr)
		} else if c.Embed != nil {
			r["GENERATION_EXPRESSION"] = c.Embed.SQL()
		}
		addMeasures(r, c.Type)
		rows = append(rows, r)
	}
	return rows
}

// autoIncrements reports whether AUTO_INCREMENT would create the column's default. In a table with
// MySQL's defaults, it does not stand for SNOWFLAKE_ID().
func autoIncrements(t *ddl.Table, c *ddl.Column) bool {
	return c.Counts() || !t.MySQL && c.Default != nil && c.Default.Func == ddl.FuncSnowflake
}

func extra(t *ddl.Table, c *ddl.Column) string {
	var parts []string
	switch kind := defaultOf(t, c).kind; {
	case autoIncrements(t, c):
		parts = append(parts, "auto_increment")
	case c.Generated != nil:
		parts = append(parts, persistence(c.Generated)+" GENERATED")
	case c.Embed != nil:
		parts = append(parts, "STORED GENERATED")
	case kind == nowDefault || kind == expressionDefault:
		parts = append(parts, "DEFAULT_GENERATED")
	}
	if c.OnUpdate {
		parts = append(parts, "on update "+currentTimestamp(c.Type))
	}
	if c.Invisible {
		parts = append(parts, "INVISIBLE")
	}
	return strings.Join(parts, " ")
}

func persistence(g *ddl.Generated) string {
	if g.Stored {
		return "STORED"
	}
	return "VIRTUAL"
}

// fractionDigits returns the declared digits of a time. If that is 0, six are stored all the same.
func fractionDigits(t ddl.Type) int { return min(typeArguments(t)[0], ddl.SecondDigits) }

func currentTimestamp(t ddl.Type) string {
	if n := fractionDigits(t); n > 0 {
		return fmt.Sprintf("CURRENT_TIMESTAMP(%d)", n)
	}
	return "CURRENT_TIMESTAMP"
}

// defaultKind says how a default is written in CREATE TABLE.
type defaultKind int

const (
	noDefault         defaultKind = iota
	stringDefault                 // in quotes
	bareDefault                   // as it is, like b'101'
	nowDefault                    // likewise
	expressionDefault             // in parentheses
)

// shownDefault is a default as COLUMN_DEFAULT shows it.
type shownDefault struct {
	kind defaultKind
	text string
}

func defaultOf(t *ddl.Table, c *ddl.Column) shownDefault {
	d := c.Default
	switch {
	case d == nil || d.Null || autoIncrements(t, c):
		return shownDefault{}
	case d.Func == ddl.FuncNow && !d.Enclosed:
		return shownDefault{nowDefault, currentTimestamp(c.Type)}
	case d.Func == ddl.FuncExpression:
		return shownDefault{expressionDefault, backticks.expression(t, d.Text)}
	case d.Func != "":
		return shownDefault{expressionDefault, strings.ToLower(string(d.Func)) + "()"}
	}
	shown := literalDefault(c.Type, d)
	if isLarge(c.Type) || c.Type.Kind == value.JSON { // MySQL allows them only an expression
		if shown.kind == stringDefault {
			shown.text = stringLiteral(shown.text)
		}
		shown.kind = expressionDefault
	}
	return shown
}

func literalDefault(t ddl.Type, d *ddl.Default) shownDefault {
	v, err := d.Literal(t)
	text := v.Text()
	switch kind := v.Kind(); {
	case err != nil: // it was valid when it was stored, and is still what was written
		text = d.Text
	case t.MySQLName() == "bit" && kind != value.Bytes:
		return shownDefault{bareDefault, "b'" + strconv.FormatUint(v.Uint(), 2) + "'"}
	case kind == value.Bytes && v.Str() != "":
		return shownDefault{bareDefault, "0x" + strings.ToUpper(hex.EncodeToString([]byte(v.Str())))}
	case kind == value.Bool:
		text = strconv.FormatInt(v.Int(), 10)
	case kind == value.DateTime || kind == value.Timestamp:
		layout := strings.TrimSuffix(time.DateTime+"."+strings.Repeat("0", fractionDigits(t)), ".")
		if v.Int()%1e6 != 0 && fractionDigits(t) == 0 {
			layout += ".000000"
		}
		text = time.UnixMicro(v.Int()).UTC().Format(layout)
	}
	return shownDefault{stringDefault, text}
}

// largeTypes are the TEXT and BLOB types, with their sizes in bytes.
var largeTypes = map[string]int64{
	"tinytext": 1<<8 - 1, "text": 1<<16 - 1, "mediumtext": 1<<24 - 1, "longtext": math.MaxUint32,
	"tinyblob": 1<<8 - 1, "blob": 1<<16 - 1, "mediumblob": 1<<24 - 1, "longblob": math.MaxUint32,
}

func isLarge(t ddl.Type) bool { return largeTypes[t.MySQLName()] != 0 }

// integerDigits are the digits of the largest value of each integer type.
var integerDigits = map[string]int{
	"tinyint": 3, "smallint": 5, "mediumint": 7, "int": 10, "bigint": 19,
}

// addMeasures adds the lengths, the precision and the collation of a type to a row of COLUMNS.
func addMeasures(r row, t ddl.Type) {
	name, args := t.MySQLName(), typeArguments(t)
	collation := t.CollationName()
	if t.Kind == value.UUID {
		collation = ddl.BinaryCollation
	}
	charBytes := 1
	if collation != "" {
		charset := ddl.Charset(collation)
		r["CHARACTER_SET_NAME"], r["COLLATION_NAME"] = charset, collation
		charBytes = maxCharBytes(charset)
	}
	setLength := func(n int) {
		r["CHARACTER_MAXIMUM_LENGTH"], r["CHARACTER_OCTET_LENGTH"] = n, n*charBytes
	}
	switch name {
	case "tinyint", "smallint", "mediumint", "int", "bigint":
		r["NUMERIC_PRECISION"], r["NUMERIC_SCALE"] = integerDigits[name], 0
		if t.Kind == value.Uint64 {
			r["NUMERIC_PRECISION"] = 20
		}
	case "decimal":
		r["NUMERIC_PRECISION"], r["NUMERIC_SCALE"] = args[0], args[1]
	case "float", "double":
		r["NUMERIC_PRECISION"] = cmp.Or(args[0], map[string]int{"float": 12, "double": 22}[name])
		if args[0] != 0 {
			r["NUMERIC_SCALE"] = args[1]
		}
	case "bit":
		r["NUMERIC_PRECISION"] = max(args[0], 1)
	case "time", "datetime", "timestamp":
		r["DATETIME_PRECISION"] = fractionDigits(t)
	case "char", "varchar", "binary", "varbinary":
		setLength(args[0])
	case "enum":
		longest := 0
		for _, label := range t.Labels {
			longest = max(longest, utf8.RuneCountInString(label))
		}
		setLength(longest)
	default:
		if n := largeTypes[name]; n != 0 {
			size := value.NewBigInt(n)
			r["CHARACTER_MAXIMUM_LENGTH"], r["CHARACTER_OCTET_LENGTH"] = size, size
		}
	}
}

// typeArguments returns the numbers in a type such as decimal(9,2), and 0 for those that it lacks.
func typeArguments(t ddl.Type) (args [2]int) {
	_, list, _ := strings.Cut(t.MySQL(), "(")
	list, _, _ = strings.Cut(list, ")")
	for i, arg := range strings.SplitN(list, ",", len(args)) {
		if n, err := strconv.Atoi(strings.TrimSpace(arg)); err == nil {
			args[i] = n
		}
	}
	return args
}
