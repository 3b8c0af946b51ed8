package expr

import (
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/value"
)

// Unify converts expressions to their common type, and returns them with that type.
func (b *Builder) Unify(list []*Expr) ([]*Expr, Type) {
	out := make([]*Expr, len(list))
	hasBool := slices.ContainsFunc(list, func(e *Expr) bool { return e.Type.Kind == value.Bool })
	var t Type
	for i, e := range b.BytesParams(list) {
		if hasBool && e.Literal && e.Type.Kind == value.Int64 && b.Pin(e.Index).Uint() <= 1 {
			e = b.Truth(e) // COALESCE(flag, 0) is still a boolean
		}
		out[i] = b.Narrow(e)
		t = Common(t, out[i].Type)
	}
	for i, e := range out {
		out[i] = b.Convert(e, t)
	}
	return out, t
}

// Coalesce returns the first of its arguments that is not NULL.
func (b *Builder) Coalesce(list []*Expr) *Expr {
	args, t := b.Unify(list)
	return New(Expr{Op: OpCoalesce, Type: t, Args: args,
		NotNull: slices.ContainsFunc(args, func(e *Expr) bool { return e.NotNull })})
}

// Case returns the result that belongs to the first true condition, or otherwise.
func (b *Builder) Case(conditions, results []*Expr, otherwise *Expr) *Expr {
	results, t := b.Unify(append(slices.Clip(results), otherwise))
	var args []*Expr
	for i, c := range conditions {
		args = append(args, b.Truth(c), results[i])
	}
	args = append(args, results[len(conditions)])
	return New(Expr{Op: OpCase, Type: t, Args: args, NotNull: notNull(results)})
}
