package builtin

import (
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/internal/text/textsearch"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/internal/expr"
)

// Snippet is the name of the function that returns an excerpt around search words.
const Snippet = "snippet"

// The length of a snippet, in characters.
const (
	defaultSnippetLength = 160
	maxSnippetLength     = 10_000
)

// searchTermBytes estimates the memory of one term of a parsed search query.
const searchTermBytes = 256

var snippetFunctions = []Def{{Name: Snippet, Min: 2, Max: 3,
	Build: func(b *expr.Builder, args []*expr.Expr) *expr.Expr { return BuildSnippet(b, args, nil) }}}

// BuildSnippet builds SNIPPET for a text of a full-text index. Without an index it uses English and
// version 1 of the tokenizer, because a generated column may have stored its results.
func BuildSnippet(b *expr.Builder, args []*expr.Expr, index *ddl.Index) *expr.Expr {
	if index == nil {
		index = &ddl.Index{}
	}
	analyzer, err := textsearch.ForVersion(index.Language, index.Tokenizer)
	if err != nil {
		b.Fail(err)
		return expr.Null(expr.Text)
	}
	operands := convertAll(b, args, expr.Text, expr.Text, expr.BigInt)
	if len(operands) == 2 {
		operands = append(operands, expr.Const(value.NewBigInt(defaultSnippetLength)))
	}
	// These are operands only so that calls with different analyzers are not equivalent.
	operands = append(operands, expr.Const(value.NewText(analyzer.Language())),
		expr.Const(value.NewBigInt(int64(analyzer.Version()))))
	return expr.Call(&expr.Func{Name: Snippet, Total: true,
		Prepare: func() expr.Impl { return newSnippeter(analyzer) }}, expr.Text, operands...)
}

// newSnippeter returns an implementation of SNIPPET that keeps the last query parsed.
func newSnippeter(analyzer *textsearch.Analyzer) expr.Impl {
	var source string
	var query *textsearch.Query
	var charged int
	var frame *expr.Frame
	analyzer = analyzer.Metered(func(int) bool { return frame.Poll() })
	return func(f *expr.Frame, args []value.Value) value.Value {
		frame = f
		length := args[2].Int()
		if length < 1 || length > maxSnippetLength {
			return f.Failf(fault.ValueOutOfRange, "%d is out of range for the length of SNIPPET; "+
				"give 1 to %d characters", length, maxSnippetLength)
		}
		if words := args[1].Str(); query == nil || words != source {
			source, query = strings.Clone(words), analyzer.Highlight(words)
			f.Reserve(&charged, len(source)+searchTermBytes*len(query.Terms))
		}
		if !f.Poll() {
			query = nil // it may be incomplete
			return value.NullValue
		}
		snippet := query.Snippet(args[0].Str(), int(length))
		if !f.Fits(Snippet, int64(len(snippet))) {
			return value.NullValue
		}
		return value.NewText(snippet)
	}
}
