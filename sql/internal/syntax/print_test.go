package syntax

import (
	"fmt"
	"reflect"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/value"
)

// printer renders a tree on one line. Nodes are printed as Type{Field: value}, without their zero fields; the most common
// ones have a shorter form.
type printer struct{ text *Text }

func (p printer) print(node any) string {
	switch n := node.(type) {
	case Ident:
		return n.Written
	case value.Value:
		if n.IsNull() {
			return "NULL"
		}
		return n.Text()
	case Span:
		return "«" + p.text.Name(n) + "»"
	case CastType:
		return fmt.Sprintf("%s(%d,%d)", n.Kind, n.Length, n.Scale)
	case *Const:
		return "const:" + p.print(n.Value)
	case *Arg:
		if !n.Literal {
			return fmt.Sprintf("$%d", n.Index+1)
		}
		s := fmt.Sprintf("#%d=%q", n.Index, p.text.literals[n.Index-p.text.Params].Text())
		if n.Hex {
			s += "hex"
		}
		return s
	case *Column:
		return strings.TrimLeft(n.Namespace+"."+n.Table+"."+n.Name.Written, ".")
	case *Call:
		args := p.print(n.Args)
		args = args[1 : len(args)-1]
		if n.Operator {
			return "(" + n.Name + " " + args + ")"
		}
		rest := Call{Star: n.Star, Distinct: n.Distinct, OrderBy: n.OrderBy, Separator: n.Separator, Over: n.Over}
		return n.Name + "(" + args + ")" + strings.TrimSuffix(p.fields(reflect.ValueOf(rest)), "{}")
	case *TableName:
		if n.CTE != nil { // may be a cycle
			return fmt.Sprintf("cte:%s@%d", n.Name.Written, p.text.Offset(n.CTE.Name.Pos))
		}
	}
	switch v := reflect.Indirect(reflect.ValueOf(node)); v.Kind() {
	case reflect.Slice:
		items := make([]string, v.Len())
		for i := range items {
			items[i] = p.print(v.Index(i).Interface())
		}
		return "[" + strings.Join(items, ", ") + "]"
	case reflect.Struct:
		if isNode(node) {
			return v.Type().Name() + p.fields(v)
		}
		return p.fields(v)
	}
	return fmt.Sprint(node)
}

func isNode(node any) bool {
	_, isExpr := node.(Expr)
	_, isTable := node.(Table)
	return isExpr || isTable
}

func (p printer) fields(v reflect.Value) string {
	var fields []string
	for i := range v.NumField() {
		switch name, f := v.Type().Field(i).Name, v.Field(i); {
		case f.IsZero() || f.Type() == reflect.TypeFor[Pos]():
		case name == "Tables": // it repeats nodes of the tree
		case f.Kind() == reflect.Bool:
			fields = append(fields, name)
		default:
			fields = append(fields, name+": "+p.print(f.Interface()))
		}
	}
	return "{" + strings.Join(fields, ", ") + "}"
}

// describe returns the tree and the cells of a statement, or its error.
func describe(sql string) string {
	text, err := Scan(sql)
	var st *Statement
	if err == nil {
		st, err = Parse(text)
	}
	if err != nil {
		f := fault.From(err)
		return fmt.Sprintf("error %s at %d: %s", f.Code, f.Position, f.Message)
	}
	p := printer{text}
	if text.Cells != nil {
		return p.print(st) + " cells " + p.print(text.Cells)
	}
	return p.print(st)
}
