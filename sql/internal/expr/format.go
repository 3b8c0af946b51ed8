package expr

import (
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/sql/dialect/quote"
)

// maxFormatted bounds the text of an expression, in bytes.
const maxFormatted = 400

// FormatAll joins expressions with sep as EXPLAIN shows them, with the given values for their
// arguments. Conversions that the Builder inserted are left out.
func FormatAll(list []*Expr, sep string, args []value.Value) string {
	p := printer{args: args}
	p.list(list, sep, false)
	return fault.Excerpt(p.out.String(), maxFormatted)
}

// FormatRedacted is FormatAll with ? in place of each value.
func FormatRedacted(list []*Expr, sep string) string {
	p := printer{redacted: true}
	p.list(list, sep, false)
	return fault.Excerpt(p.out.String(), maxFormatted)
}

type printer struct {
	out      strings.Builder
	args     []value.Value
	redacted bool
}

func (p *printer) write(s string) { p.out.WriteString(s) }

func (p *printer) list(list []*Expr, sep string, nested bool) {
	for i, e := range list {
		if i > 0 {
			p.write(sep)
		}
		p.print(e, nested || e.Op == OpOr && sep == " AND " && len(list) > 1)
	}
}

func (p *printer) call(name string, args []*Expr) {
	p.write(name + "(")
	p.list(args, ", ", false)
	p.write(")")
}

// print writes e, in parentheses if it is nested in an operator and is an operator itself.
func (p *printer) print(e *Expr, nested bool) {
	if p.out.Len() > maxFormatted {
		return
	}
	if p.redacted && (e.Op == OpConst || e.Op == OpArg || e.Unnamed) {
		p.write("?")
		return
	}
	switch e.Op {
	case OpConst:
		p.write(literal(e.Value))
	case OpArg:
		p.write(literal(p.args[e.Index]))
	case OpColumn:
		if source := e.Source; source != nil && e.Name == "" {
			p.print(source, nested)
		} else {
			p.write(e.Name)
		}
	case OpCast:
		if e.Type.Kind == value.Date && e.Args[0].Type.IsInstant() {
			p.call("DATE", e.Args)
		} else {
			p.print(e.Args[0], nested)
		}
	case OpLet:
		p.print(e.Args[1], nested)
	case OpCase:
		p.call("CASE", e.Args)
	case OpCoalesce:
		p.call("COALESCE", e.Args)
	case OpExists:
		p.write("EXISTS (subquery)")
	case OpScalar:
		p.write("(subquery)")
	default:
		p.operator(e, nested)
	}
}

func (p *printer) operator(e *Expr, nested bool) {
	if e.Op == OpCall && !e.Func.Infix {
		p.function(e, nested)
		return
	}
	if nested {
		p.write("(")
		defer p.write(")")
	}
	switch e.Op {
	case OpAnd:
		p.list(e.Args, " AND ", false)
	case OpOr:
		p.list(e.Args, " OR ", false)
	case OpNot:
		p.write("NOT ")
		p.print(e.Args[0], true)
	case OpIsNull:
		p.print(e.Args[0], true)
		p.write(" IS NULL")
	case OpCompare:
		p.list(e.Args, " "+e.Cmp.String()+" ", true)
	case OpIn:
		p.print(e.Args[0], true)
		p.call(" IN ", e.Args[1:])
	case OpAny:
		p.list(e.Args, ", ", true)
		p.write(" " + e.Cmp.String() + " ANY (subquery)")
	default:
		p.list(e.Args, " "+strings.ToUpper(e.Func.Name)+" ", true)
	}
}

func (p *printer) function(e *Expr, nested bool) {
	switch name := strings.ToUpper(e.Func.Name); {
	case e.Func.Match != nil:
		p.match(e)
	case e.Func.Implicit:
		p.print(e.Args[0], nested)
	case e.Func.Distinct:
		p.write(name + "(DISTINCT ")
		p.list(e.Args, ", ", false)
		p.write(")")
	default:
		p.call(name, e.Args[:len(e.Args)-e.Func.HiddenArgs])
	}
}

func literal(v value.Value) string {
	switch text := fault.Excerpt(v.Text(), maxExcerpt); {
	case v.IsNull():
		return "NULL"
	case TypeOf(v).IsNumber():
		return text
	default:
		return quote.String(strings.ToValidUTF8(text, "?"))
	}
}
