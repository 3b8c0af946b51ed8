package builtin

import (
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/sql/internal/expr"
	"github.com/kalamdb/kalamdb-go/sql/internal/pattern"
)

// matchOperators are LIKE and the functions on regular expressions.
var matchOperators = []Def{
	likeOperator("like", expr.Binary),
	likeOperator("ilike", expr.IgnoreCase),
	{Name: "regexp", Min: 2, Max: 2, Build: buildRegexpLike},
	{Name: "regexp_like", Min: 2, Max: 3, Build: buildRegexpLike},
	regexpFunction("regexp_instr", 1, 1, 0),
	regexpFunction("regexp_substr", 1, 1),
	regexpFunction("regexp_replace", 1, 0),
}

// likeOperator defines LIKE or ILIKE. The result is a call named LIKE that compares its first two
// arguments exactly; where case is ignored, they are folded first. A third argument, if there is
// one, is a constant with the escape character, or with "" for none.
func likeOperator(name string, flags expr.Collation) Def {
	build := func(b *expr.Builder, args []*expr.Expr) *expr.Expr {
		operands, escape := searchable(b, args[:2], flags), pattern.DefaultEscape
		bytes := operands[0].Type.Kind == value.Bytes
		if len(args) == 3 {
			text := escapeText(b, args[2])
			if escape, _ = utf8.DecodeRuneInString(text); text == "" {
				escape = pattern.NoEscape
			}
			operands = append(operands, expr.Const(value.NewText(strings.Clone(text))))
		}
		if c := textType(args[:2]).Collation | flags; !bytes && c&expr.IgnoreCase != 0 {
			operands = []*expr.Expr{operands[0], foldPattern(b.Convert(args[1], expr.Text), c, escape)}
			escape = pattern.DefaultEscape
		}
		fn := &expr.Func{Name: "LIKE", Infix: len(operands) == 2, Total: true,
			Prepare: func() expr.Impl { return newLikeMatcher(escape, bytes) }}
		return expr.Call(fn, expr.Bool, operands...)
	}
	return Def{Name: name, Min: 2, Max: 3, Build: build}
}

// foldPattern returns a LIKE pattern with folded characters and the default escape character.
func foldPattern(e *expr.Expr, c expr.Collation, escape rune) *expr.Expr {
	name := "fold " + c.Label()
	if escape != pattern.DefaultEscape {
		name += " ESCAPE " + strconv.QuoteRune(escape)
	}
	fn := &expr.Func{Name: name + " pattern", Total: true,
		Unary: func(f *expr.Frame, v value.Value) value.Value {
			if !f.Fits("LIKE", int64(len(v.Str()))) {
				return value.NullValue
			}
			return value.NewText(pattern.FoldLike(v.Str(), escape, c.Fold, f.Tick))
		}}
	return expr.Call(fn, expr.Text, e)
}

// escapeText returns the value of an ESCAPE clause. NULL stands for the default.
func escapeText(b *expr.Builder, e *expr.Expr) string {
	switch v, ok := b.Constant(e); {
	case ok && v.IsNull():
		return string(pattern.DefaultEscape)
	case ok && v.Kind() == value.Text && charCount(v) <= 1:
		return v.Str()
	}
	b.Failf(fault.InvalidSQL, "ESCAPE must be a single character, given as a string or a parameter")
	return ""
}

// newLikeMatcher returns an implementation of LIKE that keeps the last pattern compiled.
func newLikeMatcher(escape rune, bytes bool) expr.Impl {
	var source string
	var like *pattern.Like
	var charged int
	return func(f *expr.Frame, args []value.Value) value.Value {
		if text := args[1].Str(); like == nil || text != source {
			// The source is kept, and the compiled form is at most twice as long.
			if !f.Reserve(&charged, 3*len(text)) {
				return value.NullValue
			}
			source = strings.Clone(text) // text may point into a row's buffer
			like = pattern.CompileLike(text, escape, bytes)
		}
		return value.NewBool(like.Match(args[0].Str(), f.Tick))
	}
}

// matchType returns the match type for a regular expression, given the operands and the type that
// the call names, if any. A collation that ignores case makes i the default.
func matchType(b *expr.Builder, operands, given []*expr.Expr) []*expr.Expr {
	if textType(operands).Collation&expr.IgnoreCase == 0 {
		return convertAll(b, given, expr.Text)
	}
	parts := append([]*expr.Expr{expr.Const(value.NewText("i"))}, asStrings(b, given)...)
	return []*expr.Expr{expr.Call(&expr.Func{Name: "concat", Call: concat}, expr.Text, parts...)}
}

func buildRegexpLike(b *expr.Builder, args []*expr.Expr) *expr.Expr {
	fn := &expr.Func{Name: "regexp_like", Total: true, Prepare: newRegexpMatcher}
	return expr.Call(fn, expr.Bool,
		append(asStrings(b, args[:2]), matchType(b, args[:2], args[2:])...)...)
}

// newRegexpMatcher returns an implementation of REGEXP_LIKE that keeps the last pattern compiled.
func newRegexpMatcher() expr.Impl {
	var source, flags string
	var re *pattern.Regexp
	var charged int
	var tick func() bool
	return func(f *expr.Frame, args []value.Value) value.Value {
		text, given := args[1].Str(), ""
		if len(args) > 2 {
			given = args[2].Str()
		}
		if re == nil || text != source || given != flags {
			var err error
			if re, err = pattern.CompileRegexp(text, given); err != nil {
				return f.Fail(err)
			}
			if !f.Reserve(&charged, re.Size()+len(given)) || !f.Poll() {
				return value.NullValue
			}
			source, flags, tick = strings.Clone(text), strings.Clone(given), f.Tick
		}
		return value.NewBool(re.Match(args[0].Str(), tick))
	}
}

// regexpFunction adapts a function on regular expressions so that it observes the collation. Its
// optional arguments are integers with the given defaults, and then the match type.
func regexpFunction(name string, defaults ...int64) Def {
	d := adapt(libraryFunction(name))
	build := d.Build
	d.Build = func(b *expr.Builder, args []*expr.Expr) *expr.Expr {
		if textType(args[:2]).Collation&expr.IgnoreCase == 0 {
			return build(b, args)
		}
		last := min(len(args), d.Max-1)
		full := slices.Clone(args[:last])
		for _, n := range defaults[last-d.Min:] {
			full = append(full, expr.Const(value.NewBigInt(n)))
		}
		return build(b, append(full, matchType(b, args[:2], args[last:])...))
	}
	return d
}
