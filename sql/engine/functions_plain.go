package engine

import (
	"slices"
	"strings"

	gms "github.com/dolthub/go-mysql-server/sql"
	"github.com/dolthub/go-mysql-server/sql/expression"
	"github.com/dolthub/go-mysql-server/sql/types"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/sql/function"
)

// plain returns the functions of package function.
func (e *Engine) plain() map[string]gms.Function {
	m := make(map[string]gms.Function)
	for _, f := range slices.Concat(function.All(), casts, intervals(), jsonTexts, bitFunctions) {
		m[f.Name] = gms.FunctionN{Name: f.Name, Fn: func(
			ctx *gms.Context, args ...gms.Expression,
		) (gms.Expression, error) {
			return e.plainCall(ctx, &f, args)
		}}
	}
	return m
}

func (e *Engine) plainCall(
	ctx *gms.Context, f *function.Function, args []gms.Expression,
) (gms.Expression, error) {
	if lib, ok := library[f.Name]; ok && len(args) > f.Most { // such as FORMAT for a country
		return e.guardedCall(ctx, lib, args)
	}
	if len(args) < f.Least || len(args) > f.Most {
		return nil, fault.New(fault.InvalidSQL, "wrong number of arguments for %s: got %d",
			strings.ToUpper(f.Name), len(args))
	}
	return &plainCall{expression.NaryExpression{ChildExpressions: args}, f, sizedType(f.Name, args),
		sizers[f.Name], int64(e.opts.MaxStringBytes)}, nil
}

// plainCall is a call of a function of package function.
type plainCall struct {
	expression.NaryExpression
	f     *function.Function
	typ   gms.Type // where the call names more than a kind; nil for others
	bound sizer    // nil where the result is not much larger than the arguments
	limit int64    // bytes of the result
}

var (
	_ gms.FunctionExpression = (*plainCall)(nil)
	_ gms.CollationCoercible = (*plainCall)(nil)
)

// FunctionName implements gms.FunctionExpression.
func (p *plainCall) FunctionName() string { return p.f.Name }

// Description implements gms.FunctionExpression.
func (*plainCall) Description() string { return "a function of values" }

// String implements gms.Expression.
func (p *plainCall) String() string {
	args := make([]string, len(p.ChildExpressions))
	for i, e := range p.ChildExpressions {
		args[i] = e.String()
	}
	return p.f.Name + "(" + strings.Join(args, ", ") + ")"
}

// Type implements gms.Expression.
func (p *plainCall) Type(ctx *gms.Context) gms.Type {
	kinds := make([]value.Kind, len(p.ChildExpressions))
	for i, e := range p.ChildExpressions {
		if t := e.Type(ctx); t != nil && t != types.Null {
			kinds[i] = resultKind(t)
		}
	}
	k := p.f.Kind(kinds)
	if p.typ != nil && resultKind(p.typ) == k {
		return p.typ
	}
	if k == value.Decimal && (p.f.Name == "greatest" || p.f.Name == "least") {
		return widest(ctx, p.ChildExpressions)
	}
	return kindType(k)
}

// widest returns the type that has room for a decimal of each of list.
func widest(ctx *gms.Context, list []gms.Expression) gms.Type {
	whole, scale := uint8(20), uint8(0) // of BIGINT
	for _, e := range list {
		if t, ok := e.Type(ctx).(gms.DecimalType); ok {
			whole, scale = max(whole, t.Precision()-t.Scale()), max(scale, t.Scale())
		}
	}
	scale = min(scale, maxScale)
	return types.MustCreateDecimalType(min(whole+scale, maxPrecision), scale)
}

// IsNullable implements gms.Expression.
func (*plainCall) IsNullable(*gms.Context) bool { return true }

// CollationCoercibility implements gms.CollationCoercible.
func (p *plainCall) CollationCoercibility(ctx *gms.Context) (gms.CollationID, byte) {
	if types.IsText(p.Type(ctx)) {
		return collation, 4
	}
	return gms.Collation_binary, 5
}

// WithChildren implements gms.Expression.
func (p *plainCall) WithChildren(
	_ *gms.Context, children ...gms.Expression,
) (gms.Expression, error) {
	if len(children) != len(p.ChildExpressions) {
		return nil, gms.ErrInvalidChildrenNumber.New(p, len(children), len(p.ChildExpressions))
	}
	out := *p
	out.ChildExpressions = children
	return &out, nil
}

// Eval implements gms.Expression.
func (p *plainCall) Eval(ctx *gms.Context, r gms.Row) (any, error) {
	args := make([]value.Value, len(p.ChildExpressions))
	var held int64
	for i, e := range p.ChildExpressions {
		x, err := e.Eval(ctx, r)
		if err == nil && isComputed(e) {
			held += valueSize(x)
			err = chargeBuilt(ctx, p, held)
		}
		if err != nil {
			return nil, err
		}
		if args[i], err = argument(ctx, e.Type(ctx), x); err != nil {
			return nil, err
		}
		if args[i].IsNull() && !p.f.Nulls {
			return nil, nil
		}
	}
	if p.bound != nil {
		raw := make([]any, len(args))
		for i, v := range args {
			raw[i] = toEngine(v)
		}
		if err := allow(ctx, p.f.Name, p.bound(raw), p.limit); err != nil {
			return nil, err
		}
	}
	v, err := p.f.Call(args)
	return toEngine(v), err
}

// argument returns what the library holds, of type t, as a value.
func argument(ctx *gms.Context, t gms.Type, x any) (value.Value, error) {
	if l, ok := t.(*labels); ok {
		v, err := natural(ctx, x)
		return l.value(v), err
	}
	k := resultKind(t)
	if _, wrapped := x.(gms.JSONWrapper); wrapped || k == value.Text {
		return natural(ctx, x) // a text may be what was not known when its type was settled
	}
	return fromEngine(ctx, k, x)
}
