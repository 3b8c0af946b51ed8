package builtin

import (
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/sql/internal/expr"
	"github.com/kalamdb/kalamdb-go/sql/internal/jsondoc"
)

func buildJSONValid(_ *expr.Builder, args []*expr.Expr) *expr.Expr {
	valid := func(f *expr.Frame, v value.Value) value.Value {
		switch v.Kind() {
		case value.JSON, value.Embedding, value.File:
			return value.NewBool(true)
		case value.Text, value.Bytes, value.Enum:
			return value.NewBool(jsondoc.Validate(v.Str(), f.Poll) == nil)
		}
		return value.NewBool(false)
	}
	return expr.Call(&expr.Func{Name: "json_valid", Unary: valid, Total: true}, expr.Bool, args...)
}

// typeName is JSON_TYPE(doc).
func (c *jsonCall) typeName(args []value.Value) value.Value {
	text, ok := c.part(args, 1)
	if !ok || text == "" {
		return value.NullValue
	}
	switch text[0] {
	case '{':
		return value.NewText("OBJECT")
	case '[':
		return value.NewText("ARRAY")
	case '"':
		return value.NewText("STRING")
	case 't', 'f':
		return value.NewText("BOOLEAN")
	case 'n':
		return value.NewText("NULL")
	}
	// MySQL reads a positive integer as unsigned if it does not fit in 32 bits.
	if n, err := strconv.ParseUint(text, 10, 64); err == nil && n > math.MaxUint32 {
		return value.NewText("UNSIGNED INTEGER")
	}
	if _, err := strconv.ParseInt(text, 10, 64); err == nil {
		return value.NewText("INTEGER")
	}
	return value.NewText("DOUBLE")
}

// depth is JSON_DEPTH(doc).
func (c *jsonCall) depth(args []value.Value) value.Value {
	doc, ok := c.parse(args[0].Str())
	if !ok {
		return value.NullValue
	}
	return value.NewBigInt(int64(jsondoc.Depth(doc)))
}

// length is JSON_LENGTH(doc[, path]).
func (c *jsonCall) length(args []value.Value) value.Value {
	doc, ok := c.parsedPart(args, 1)
	if !ok {
		return value.NullValue
	}
	if object, ok := doc.(map[string]any); ok {
		return value.NewBigInt(int64(len(object)))
	}
	return value.NewBigInt(int64(len(jsondoc.AsArray(doc))))
}

// keys is JSON_KEYS(doc[, path]).
func (c *jsonCall) keys(args []value.Value) value.Value {
	doc, ok := c.parsedPart(args, 1)
	object, isObject := doc.(map[string]any)
	if !ok || !isObject {
		return value.NullValue
	}
	keys := make([]any, len(object))
	for i, key := range jsondoc.Keys(object) {
		keys[i] = key
	}
	return jsondoc.Value(keys)
}

// maxJSONMatches is the most values that one path may select in a document.
const maxJSONMatches = 100_000

// extract is JSON_EXTRACT(doc, path, ...). A single path without wildcards is the common case,
// and needs no parsing unless it selects an array or an object.
func (c *jsonCall) extract(args []value.Value) value.Value {
	p, ok := c.path(args, 1)
	if !ok {
		return value.NullValue
	}
	if p.wild || len(args) > 2 {
		return c.extractAll(args)
	}
	text, ok := c.validText(args[0])
	if ok {
		text, ok = p.path.FindText(text)
	}
	if !ok {
		return value.NullValue
	}
	return c.normalize(text)
}

// extractAll returns an array of all values that the paths select, or NULL if there are none.
func (c *jsonCall) extractAll(args []value.Value) value.Value {
	doc, ok := c.parse(args[0].Str())
	if !ok {
		return value.NullValue
	}
	const matchBytes = 32 // an interface in a slice that grew
	var matches []any
	var size int64 // matches can overlap, so the result can be much larger than the document
	for i := 1; i < len(args); i++ {
		p, ok := c.path(args, i)
		if !ok || !c.frame.TickBytes(c.held) {
			return value.NullValue
		}
		found, err := p.path.Find(doc, maxJSONMatches)
		if err != nil {
			return c.failPath(fault.ResultTooLarge, p.text, err)
		}
		for _, match := range found {
			size += int64(jsondoc.TextSize(match, 0))
			if !c.frame.Tick() || !c.hold(matchBytes) || !c.frame.Fits(c.name, size) {
				return value.NullValue
			}
		}
		matches = append(matches, found...)
	}
	if len(matches) == 0 {
		return value.NullValue
	}
	return jsondoc.Value(matches)
}

// value is JSON_VALUE(doc, path).
func (c *jsonCall) value(args []value.Value) value.Value {
	text, ok := c.part(args, 1)
	if !ok || text == "null" {
		return value.NullValue
	}
	return c.unquoted(text)
}

// contains is JSON_CONTAINS(target, candidate[, path]).
func (c *jsonCall) contains(args []value.Value) value.Value {
	target, found := c.parsedPart(args, 2)
	candidate, ok := c.parse(args[1].Str())
	if !found || !ok {
		return value.NullValue
	}
	return value.NewBool(jsondoc.Contains(target, candidate, c.frame.Tick))
}

// containsPath is JSON_CONTAINS_PATH(doc, 'one' or 'all', path, ...).
func (c *jsonCall) containsPath(args []value.Value) value.Value {
	doc, ok := c.parse(args[0].Str())
	all, valid := c.wantsAll(args[1])
	if !ok || !valid {
		return value.NullValue
	}
	for i := 2; i < len(args); i++ {
		p, ok := c.path(args, i)
		if !ok || !c.frame.TickBytes(c.held) {
			return value.NullValue
		}
		found := false
		p.path.Walk(doc, func([]byte, any) bool {
			found = true
			return false
		})
		if found != all {
			return value.NewBool(found)
		}
	}
	return value.NewBool(all)
}

// wantsAll reads an argument that must be 'one' or 'all'.
func (c *jsonCall) wantsAll(v value.Value) (all, ok bool) {
	all = strings.EqualFold(v.Str(), "all")
	if ok = all || strings.EqualFold(v.Str(), "one"); !ok {
		c.frame.Failf(fault.InvalidSQL, "the second argument of %s must be 'one' or 'all', not %q",
			c.name, fault.Excerpt(v.Str(), maxJSONExcerpt))
	}
	return all, ok
}

// overlaps is JSON_OVERLAPS(doc, doc).
func (c *jsonCall) overlaps(args []value.Value) value.Value {
	a, okA := c.parse(args[0].Str())
	b, okB := c.parse(args[1].Str())
	if !okA || !okB || !c.hold(c.held/2) { // for a set of the shorter array's elements
		return value.NullValue
	}
	return value.NewBool(jsondoc.Overlaps(a, b))
}

// memberOf is value MEMBER OF (array).
func (c *jsonCall) memberOf(args []value.Value) value.Value {
	wanted, okWanted := c.parse(args[0].Str())
	doc, ok := c.parse(args[1].Str())
	if !okWanted || !ok {
		return value.NullValue
	}
	return value.NewBool(slices.ContainsFunc(jsondoc.AsArray(doc), func(element any) bool {
		return !c.frame.TickBytes(len(args[0].Str())) || jsondoc.Equal(element, wanted)
	}))
}
