package expr

import (
	"strings"
	"unicode/utf8"

	"golang.org/x/text/encoding/charmap"

	"github.com/kalamdb/kalamdb-go/commons/value"
)

// repertoires has the character sets that lack some of Unicode. MySQL's latin1 is Windows-1252,
// with control characters in its five gaps. utf8mb3 is treated as utf8mb4.
var repertoires = map[string]func(rune) bool{
	"ascii": func(r rune) bool { return r < utf8.RuneSelf },
	"latin1": func(r rune) bool {
		_, ok := charmap.Windows1252.EncodeRune(r)
		return ok || strings.ContainsRune("\u0081\u008d\u008f\u0090\u009d", r)
	},
}

// InCharset returns the text e with ? for each character that a character set lacks. The result is
// still encoded in UTF-8.
func (b *Builder) InCharset(e *Expr, charset string) *Expr {
	has := repertoires[charset]
	if has == nil {
		return e
	}
	if b.IgnoresCharsets {
		b.Doubt("a conversion to " + charset + " returns its argument unchanged")
		return e
	}
	replace := func(r rune) rune {
		if has(r) {
			return r
		}
		return '?'
	}
	return Call(&Func{Name: "USING " + charset, Total: true,
		Unary: func(_ *Frame, v value.Value) value.Value {
			return value.NewText(strings.Map(replace, v.Str()))
		}}, e.Type, e)
}
