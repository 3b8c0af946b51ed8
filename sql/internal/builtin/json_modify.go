package builtin

import (
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/sql/internal/expr"
	"github.com/kalamdb/kalamdb-go/sql/internal/jsondoc"
	"github.com/kalamdb/kalamdb-go/sql/jsonpath"
)

// jsonEdit puts v at a path in doc, and returns the new document.
type jsonEdit func(path jsonpath.Path, doc, v any) any

// defineJSONEdit defines a function of the form NAME(doc, path, value, ...).
func defineJSONEdit(name string, edit jsonEdit) Def {
	signature := jsonSignature{result: expr.JSON, first: "d", rest: "tv", acceptsNull: true}
	needsIndex := name == "json_array_insert"
	return signature.define(name, 3, Variadic, func(c *jsonCall, args []value.Value) value.Value {
		return c.applyEdits(args, edit, needsIndex)
	})
}

func (c *jsonCall) applyEdits(args []value.Value, edit jsonEdit, needsIndex bool) value.Value {
	if args[0].IsNull() {
		return value.NullValue
	}
	doc, ok := c.parse(args[0].Str())
	if !ok {
		return value.NullValue
	}
	for i := 1; i < len(args); i += 2 {
		if args[i].IsNull() {
			return value.NullValue
		}
		p, ok := c.singlePath(args, i)
		if !ok || !c.frame.TickBytes(c.held) {
			return value.NullValue
		}
		if needsIndex && !p.path.EndsInIndex() {
			return c.frame.Failf(fault.InvalidSQL, "%s requires a path that ends with an array "+
				"index, such as $.a[0], not %q", c.name, fault.Excerpt(p.text, maxJSONExcerpt))
		}
		v, ok := c.parse(jsondoc.FromValue(args[i+1]).Str())
		if !ok {
			return value.NullValue
		}
		doc = edit(p.path, doc, v)
	}
	return jsondoc.Value(doc)
}

// remove is JSON_REMOVE(doc, path, ...).
func (c *jsonCall) remove(args []value.Value) value.Value {
	doc, ok := c.parse(args[0].Str())
	if !ok {
		return value.NullValue
	}
	for i := 1; i < len(args); i++ {
		p, ok := c.singlePath(args, i)
		if !ok || !c.frame.TickBytes(c.held) {
			return value.NullValue
		}
		if p.path.IsRoot() {
			return c.frame.Failf(fault.InvalidSQL,
				"JSON_REMOVE cannot remove the whole document; use a path other than $")
		}
		doc = p.path.Remove(doc)
	}
	return jsondoc.Value(doc)
}

// mergePreserve is JSON_MERGE_PRESERVE(doc, doc, ...).
func (c *jsonCall) mergePreserve(args []value.Value) value.Value {
	var merged any
	for i, v := range args {
		doc, ok := c.parse(v.Str())
		if !ok {
			return value.NullValue
		}
		if i > 0 {
			doc = jsondoc.MergePreserve(merged, doc)
		}
		merged = doc
	}
	return jsondoc.Value(merged)
}

// mergePatch is JSON_MERGE_PATCH(doc, patch, ...). A NULL argument makes the result unknown,
// until a patch that is not an object replaces the result entirely.
func (c *jsonCall) mergePatch(args []value.Value) value.Value {
	var merged any
	known := true
	for i, v := range args {
		if v.IsNull() {
			known = false
			continue
		}
		patch, ok := c.parse(v.Str())
		if !ok {
			return value.NullValue
		}
		if _, isObject := patch.(map[string]any); i == 0 || !isObject {
			merged, known = patch, true
		} else {
			merged = jsondoc.MergePatch(merged, patch)
		}
	}
	if !known {
		return value.NullValue
	}
	return jsondoc.Value(merged)
}
