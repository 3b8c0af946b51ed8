package builtin

import (
	"strings"
	"unicode/utf8"

	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/internal/text/substr"
	"github.com/kalamdb/kalamdb-go/sql/internal/expr"
)

// indexFunc returns the offset of the first match of part in s, or -1.
type indexFunc func(f *expr.Frame, s, part string) int

// buildLocate builds LOCATE(part, text[, start]).
func buildLocate(
	b *expr.Builder, result expr.Type, args []*expr.Expr, extra expr.Collation,
) *expr.Expr {
	index := func(_ *expr.Frame, s, part string) int { return substr.Index(s, part) }
	var texts []*expr.Expr
	if c := textType(args[:2]).Collation; c.HasWeights() && c&expr.IgnoreAccents != 0 &&
		!hasBytes(args[:2]) {
		texts = convertAll(b, args[:2], expr.Text)
		index = func(f *expr.Frame, s, part string) int { return indexByWeights(f, c, s, part) }
	} else {
		texts = searchable(b, args[:2], extra)
	}
	fn := &expr.Func{Name: "locate", Total: true,
		Call: func(f *expr.Frame, args []value.Value) value.Value {
			start := int64(1)
			if len(args) > 2 {
				start = args[2].Int()
			}
			return value.NewInt(result.Kind, locate(f, index, args[0].Str(), args[1], start))
		}}
	return expr.Call(fn, result, append(texts, convertAll(b, args[2:], expr.BigInt)...)...)
}

// locate returns the position of part in text, at or after start, or 0. Positions count from 1.
func locate(f *expr.Frame, index indexFunc, part string, text value.Value, start int64) int64 {
	s := text.Str()
	if start < 1 || start > 1 && start > int64(charCount(text))+1 {
		return 0
	}
	if text.Kind() == value.Bytes {
		s = s[start-1:]
	} else {
		for range start - 1 {
			_, width := utf8.DecodeRuneInString(s)
			s = s[width:]
		}
	}
	at := index(f, s, part)
	if at < 0 {
		return 0
	}
	return start + int64(charCount(value.NewString(text.Kind(), s[:at])))
}

// indexByWeights searches as MySQL does: a match has the same weights as part, and as many bytes.
// So é matches è and ß matches ss, but é does not match e.
func indexByWeights(f *expr.Frame, c expr.Collation, s, part string) int {
	if isASCII(s) && isASCII(part) {
		return substr.Index(strings.ToLower(s), strings.ToLower(part))
	}
	c &^= expr.PadSpace
	weights, wanted := c.Key(f, s), c.Key(f, part)
	if !f.Tick() || f.Err() != nil { // the keys are incomplete
		return -1
	}
	var start, end textCursor
	candidate := -1 // the offset in weights of the next occurrence of wanted
	for ; start.offset+len(part) <= len(s) && f.Tick(); start.advance(c, s) {
		for end.offset < start.offset+len(part) {
			end.advance(c, s)
		}
		if end.offset-start.offset != len(part) || end.weights-start.weights != len(wanted) {
			continue
		}
		if candidate < start.weights {
			skipped := substr.Index(weights[start.weights:], wanted)
			if skipped < 0 || !f.TickBytes(len(wanted)) {
				break
			}
			candidate = start.weights + skipped
		}
		if candidate == start.weights {
			return start.offset
		}
	}
	return -1
}

// textCursor is an offset in a text, and the corresponding offset in its weights.
type textCursor struct{ offset, weights int }

func (t *textCursor) advance(c expr.Collation, s string) {
	var room [64]byte
	_, size := utf8.DecodeRuneInString(s[t.offset:])
	t.weights += len(c.AppendWeights(room[:0], s[t.offset:t.offset+size]))
	t.offset += size
}
