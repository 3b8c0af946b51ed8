package bind

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/internal/expr"
	"github.com/kalamdb/kalamdb-go/sql/internal/syntax"
)

// This file derives the columns of CREATE TABLE ... AS SELECT. Expressions have no static length or
// precision, so it computes an upper bound where that is simple, and otherwise takes the widest
// type of the kind. A type may be wider than MySQL's, but never loses a digit or a character.

// TableColumns binds a query, and returns the columns of a table that can hold its rows. They have
// no ids, and their names are not validated. With mysql, they get MySQL's implicit defaults, and a
// condition becomes an INT. The result is valid only if builder.Err returns nil.
func TableColumns(
	builder *expr.Builder, text *syntax.Text, st *syntax.Statement, open Open, mysql bool,
) []ddl.Column {
	b := newBinder(builder, text, st, open, origin{})
	if st.Query == nil {
		b.fail(0, invalid("the query of CREATE TABLE must be a SELECT"))
		return nil
	}
	b.operands = make(map[int][]*expr.Expr)
	q := b.query(st.Query, nil, true)
	if b.out.Locks {
		b.fail(0, unsupported("the query of CREATE TABLE cannot lock rows; remove its locking clause"))
	}
	if b.Err() != nil {
		return nil
	}
	d := columnDeriver{binder: b, mysql: mysql, sizes: make(map[*expr.Expr]int)}
	columns := make([]ddl.Column, len(q.columns))
	for i, c := range q.columns {
		columns[i] = d.column(c.expr)
		if columns[i].Name = strings.ToLower(c.label); columns[i].Name != c.label {
			columns[i].Label = c.label
		}
	}
	return columns
}

type columnDeriver struct {
	*binder
	mysql bool
	sizes map[*expr.Expr]int // the results of size
}

func (d *columnDeriver) column(e *expr.Expr) ddl.Column {
	c := ddl.Column{NotNull: e.NotNull}
	stored, unchanged := d.storedColumn(e)
	if stored == nil {
		c.Type = d.computedType(e)
	} else if c.Type, c.Comment = stored.Type, stored.Comment; !c.Type.Collated {
		// It keeps comparing by code point in a table that has a default collation.
		if k := c.Type.Kind; k == value.Enum || k == value.Text && !c.Type.File {
			c.Type.Collation = ddl.BinaryCollation
		}
	}
	implicit := stored == nil && c.NotNull
	switch {
	case !unchanged, stored.Generated != nil, stored.RowID:
	case stored.Default != nil && stored.Default.Func == ddl.FuncCounter:
		implicit = true
	default:
		c.Default, c.OnUpdate = stored.Default, stored.OnUpdate
	}
	if t := (expr.Type{Kind: c.Type.Kind}); implicit && d.mysql && t.IsNumber() {
		c.Default = &ddl.Default{Text: "0"}
	} else if implicit && d.mysql && t.IsString() {
		c.Default = &ddl.Default{}
	}
	return c
}

// storedColumn returns the table's column whose values e selects, or nil. unchanged is false if it
// selects them with an aggregate or a subquery.
func (d *columnDeriver) storedColumn(e *expr.Expr) (c *ddl.Column, unchanged bool) {
	switch {
	case !d.Tick():
	case e.Op == expr.OpScalar:
		c, _ = d.storedColumn(e.Sub.Columns[e.Index])
	case e.Op == expr.OpCall && len(e.Args) == 1 && e.Type.Kind == e.Args[0].Type.Kind &&
		slices.Contains([]string{"min", "max", "first", "last", anyValue.Name}, e.Func.Name):
		c, _ = d.storedColumn(e.Args[0])
	case e.Op != expr.OpColumn:
	case len(d.operands[e.Index]) == 1:
		return d.storedColumn(d.operands[e.Index][0])
	case e.Source != nil:
		return d.storedColumn(e.Source)
	default:
		for _, t := range d.out.Tables {
			if i := e.Index - t.First(); i >= 0 && i < len(t.Def.Columns) {
				return &t.Def.Columns[i], true
			}
		}
	}
	return c, false
}

// MySQL's bounds for the types of expressions.
const (
	maxIntDigits     = 8
	maxVarcharLength = 512
)

func (d *columnDeriver) computedType(e *expr.Expr) ddl.Type {
	t, size := ddl.Type{Kind: e.Type.Kind}, d.size(e)
	switch {
	case t.Kind == value.Null:
		t = ddl.Type{Kind: value.Bytes, Length: 1}
	case t.Kind == value.Bool && d.mysql,
		t.Kind == value.Int64 && size <= maxIntDigits && d.Narrow(e) != e:
		t.Kind = value.Int32
	case e.Type.IsInteger() && !slices.Contains(unwidenedKinds, t.Kind) && !d.unitesColumns(e):
		if t.Kind = value.Int64; d.isSmallChoice(e) {
			t.Kind = value.Int32
		}
	case t.Kind == value.Decimal:
		t.Scale = e.Type.Scale
		t.Precision = min(max(size+t.Scale, 1), ddl.MaxPrecision)
	case e.Type.IsString() && size <= maxVarcharLength:
		t.Length = max(size, 1)
	case t.Kind == value.Text:
		t.Declared = "longtext"
	case t.Kind == value.Bytes:
		t.Declared = "longblob"
	case t.Kind == value.Enum:
		t.Labels = e.Type.Labels
	case t.Kind == value.Embedding: // its number of dimensions is not known
		t.Kind = value.JSON
	case t.Kind == value.Time || e.Type.IsInstant():
		if t.Coarse = max(ddl.SecondDigits-size, 0); t.Coarse == 0 {
			t.Declared = strings.ToLower(t.Kind.SQL()) + "(6)"
		}
	}
	if t.Kind == value.Text || t.Kind == value.Enum {
		d.collate(&t, e.Type.Collation)
	}
	return t
}

// unwidenedKinds are the integer kinds that a computed column keeps. The others are the narrowest
// for the expression's values, but MySQL leaves room for later ones.
var unwidenedKinds = []value.Kind{value.Bool, value.Int64, value.Uint64}

// unitesColumns reports whether e is a column of a set operation that selects only stored columns.
func (d *columnDeriver) unitesColumns(e *expr.Expr) bool {
	return e.Op == expr.OpColumn && d.operands[e.Index] != nil &&
		!slices.ContainsFunc(d.operands[e.Index], func(operand *expr.Expr) bool {
			c, _ := d.storedColumn(operand)
			return c == nil
		})
}

// isSmallChoice reports whether the integer e only chooses among conditions and short literals or
// columns. MySQL makes that an INT; it makes many functions a BIGINT, whatever their values.
func (d *columnDeriver) isSmallChoice(e *expr.Expr) bool {
	isLarge := func(e *expr.Expr) bool { return !d.isSmallChoice(e) }
	switch {
	case !d.Tick(), e.Type.Kind == value.Bool:
		return true
	case e.Op == expr.OpCase, e.Op == expr.OpCoalesce, e.Op == expr.OpCast:
		return !slices.ContainsFunc(e.Args, isLarge)
	case e.Op == expr.OpLet:
		return d.isSmallChoice(e.Args[1])
	}
	stored, _ := d.storedColumn(e)
	return (stored != nil || e.IsConstant() && (e.Op != expr.OpCall || e.Func.Name == "-")) &&
		d.size(e) <= maxIntDigits
}

// collate gives t a collation. Text that compares by code point keeps doing so, whatever the
// table's default is.
func (d *columnDeriver) collate(t *ddl.Type, c expr.Collation) {
	if c == expr.Binary || c.OfID() {
		t.Collation = ddl.BinaryCollation
		return
	}
	for _, table := range d.out.Tables {
		for i := range table.Def.Columns {
			if of := &table.Def.Columns[i].Type; of.Collated && expr.ColumnType(*of).Collation == c {
				t.Collation, t.Collated, t.CollationVersion = of.Collation, true, of.CollationVersion
				return
			}
		}
	}
	t.Collation, t.Collated = c.String(), true
}

// unbounded is a size that no type has.
const unbounded = ddl.MaxLength + 1

// size returns an upper bound for the values of e: the length of a string or a label, the digits
// before the point of an exact number, or the digits of fractional seconds.
func (d *columnDeriver) size(e *expr.Expr) int {
	n, known := d.sizes[e]
	if !known && d.Tick() {
		n = min(d.computeSize(e), cmp.Or(integerDigits[e.Type.Kind], unbounded))
		d.sizes[e] = n
	}
	return n
}

var integerDigits = map[value.Kind]int{
	value.Bool: 1, value.Int8: 3, value.Uint8: 3, value.Int16: 5, value.Uint16: 5, value.Int32: 10,
	value.Uint32: 10, value.Int64: 19, value.Uint64: 20,
}

func (d *columnDeriver) computeSize(e *expr.Expr) int {
	if e.Type.Kind == value.Date {
		return 0
	}
	switch e.Op {
	case expr.OpConst:
		return valueSize(e.Value)
	case expr.OpArg:
		return valueSize(d.Args[e.Index])
	case expr.OpScalar:
		return d.size(e.Sub.Columns[e.Index])
	case expr.OpCoalesce:
		return d.maxSize(e.Args...)
	case expr.OpLet:
		return d.size(e.Args[1])
	case expr.OpCase:
		n := d.size(e.Args[len(e.Args)-1])
		for i := 1; i < len(e.Args); i += 2 {
			n = max(n, d.size(e.Args[i]))
		}
		return n
	case expr.OpCast:
		return d.convertedSize(e.Args[0], e.Type)
	case expr.OpCall:
		return d.callSize(e)
	case expr.OpColumn:
		if operands := d.operands[e.Index]; operands != nil {
			return d.maxSize(operands...)
		}
		if e.Source != nil {
			return d.size(e.Source)
		}
		if c, _ := d.storedColumn(e); c != nil {
			return declaredSize(c.Type)
		}
	}
	return unbounded
}

func (d *columnDeriver) maxSize(list ...*expr.Expr) (n int) {
	for _, e := range list {
		n = max(n, d.size(e))
	}
	return n
}

// convertedSize returns the size of e after an implicit conversion to t.
func (d *columnDeriver) convertedSize(e *expr.Expr, t expr.Type) int {
	switch from := e.Type; {
	case from.IsExact() && t.IsExact() && from.Scale <= t.Scale && !from.Unrounded,
		from.IsTemporal() && t.IsTemporal(), from.Kind == value.Enum && t.Kind == value.Text:
		return d.size(e)
	case from.IsInteger() && t.Kind == value.Text:
		return d.size(e) + len("-")
	}
	return unbounded
}

func (d *columnDeriver) callSize(e *expr.Expr) (n int) {
	name, parameters, _ := strings.Cut(e.Func.Name, "(")
	var length, scale int
	given, _ := fmt.Sscanf(parameters, "%d, %d", &length, &scale) // as in "now(3)"
	exact := e.Type.IsExact() && !slices.ContainsFunc(e.Args, func(arg *expr.Expr) bool {
		return !arg.Type.IsExact() || arg.Type.Unrounded
	})
	isCast := strings.HasPrefix(name, "CAST AS ") && given == 2
	switch {
	case name == "now", isCast && e.Type.IsTemporal():
		return max(length, 0)
	case isCast && e.Type.IsString() && length >= 0:
		return length
	case isCast && e.Type.Kind == value.Decimal && length > 0:
		return length - scale
	case name == "upper", name == "lower", name == "min", name == "max",
		strings.HasPrefix(name, "COLLATE "), exact && name == "avg",
		exact && name == "-" && len(e.Args) == 1:
		return d.size(e.Args[0])
	case exact && name == "sum":
		return d.size(e.Args[0]) + 22 // as in MySQL
	case exact && (name == "+" || name == "-"):
		return d.maxSize(e.Args...) + 1
	case exact && name == "*", name == "concat" && e.Type.Kind == value.Text:
		for _, arg := range e.Args {
			n = min(n+d.size(arg), unbounded)
		}
		return n
	}
	return unbounded
}

func valueSize(v value.Value) int {
	switch t := expr.TypeOf(v); {
	case v.IsNull():
		return 0
	case t.Kind == value.Text:
		return utf8.RuneCountInString(v.Str())
	case t.Kind == value.Bytes:
		return len(v.Str())
	case t.IsExact():
		digits, _, _ := strings.Cut(strings.TrimPrefix(v.Text(), "-"), ".")
		return len(digits)
	}
	return unbounded
}

func declaredSize(t ddl.Type) (n int) {
	switch t.Kind {
	case value.Text, value.Bytes:
		return cmp.Or(t.Length, unbounded)
	case value.Time, value.DateTime, value.Timestamp:
		return ddl.SecondDigits - t.Coarse
	case value.Enum:
		for _, label := range t.Labels {
			n = max(n, utf8.RuneCountInString(label))
		}
		return n
	case value.Decimal:
		return cmp.Or(t.Precision, unbounded) - t.Scale
	}
	return unbounded
}
