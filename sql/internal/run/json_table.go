package run

import (
	"encoding/json"
	"strconv"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/sql/internal/expr"
	"github.com/kalamdb/kalamdb-go/sql/internal/jsondoc"
	"github.com/kalamdb/kalamdb-go/sql/internal/rel"
	"github.com/kalamdb/kalamdb-go/sql/jsonpath"
	"github.com/kalamdb/kalamdb-go/sql/result"
)

// maxMatches bounds the matches of one path in JSON_TABLE.
const maxMatches = 1 << 22

func (c *Compiler) jsonTable(op *rel.JSONTable) factory {
	text := c.Compile(op.Doc)
	fill := func(f *expr.Frame, rows *rowBuffer) {
		v := text(f)
		if v.IsNull() {
			return
		}
		if doc, ok := f.ParseJSON(v.Str()); ok {
			clearLevel(f, &op.Root)
			expandLevel(f, &op.Root, doc, rows)
		}
	}
	return func(x *Execution) Iterator {
		return &listIterator{frame: &x.Frame, regs: op.Regs, fill: fill}
	}
}

// expandLevel adds the rows for the matches of a level's path, and reports whether there are
// any. Each row has the columns of one nested level, and NULL for its siblings.
func expandLevel(f *expr.Frame, level *rel.JSONLevel, doc any, rows *rowBuffer) bool {
	matches := findAll(f, level.Path, doc)
	for i, match := range matches {
		if !f.Tick() {
			break
		}
		for j := range level.Columns {
			column := &level.Columns[j]
			f.Regs[column.Reg] = jsonCell(f, column, match, i+1)
		}
		nested := false
		for j := range level.Nested {
			nested = expandLevel(f, &level.Nested[j], match, rows) || nested
		}
		if !nested {
			rows.add(f)
		}
	}
	clearLevel(f, level)
	return len(matches) > 0
}

func clearLevel(f *expr.Frame, level *rel.JSONLevel) {
	for i := range level.Columns {
		f.Regs[level.Columns[i].Reg] = value.NullValue
	}
	for i := range level.Nested {
		clearLevel(f, &level.Nested[i])
	}
}

func findAll(f *expr.Frame, path jsonpath.Path, doc any) []any {
	matches, err := path.Find(doc, maxMatches)
	if err != nil {
		f.Failf(fault.ResultTooLarge, "a path of JSON_TABLE has %v", err)
	}
	return matches
}

func jsonCell(f *expr.Frame, c *rel.JSONColumn, doc any, number int) value.Value {
	if c.Ordinality {
		return value.NewUint(value.Uint32, uint64(number))
	}
	matches := findAll(f, c.Path, doc)
	switch {
	case c.Exists:
		return f.Check(c.Column.Assign(value.NewBigInt(int64(boolToInt(len(matches) > 0)))))
	case len(matches) == 0 && c.ErrorOnEmpty:
		return f.Failf(fault.InvalidSQL, "column %s of JSON_TABLE has no value in a row", c.Column.Name)
	case len(matches) == 0:
		return f.Check(jsonDefault(f, c, c.OnEmpty))
	case len(matches) > 1:
		matches = []any{matches}
	}
	v, err := storeJSON(c, matches[0])
	if err != nil && !c.ErrorOnError {
		v, err = jsonDefault(f, c, c.OnError)
	}
	return f.Check(v, err)
}

func jsonDefault(f *expr.Frame, c *rel.JSONColumn, v value.Value) (value.Value, error) {
	if v.IsNull() {
		return v, nil
	}
	doc, _ := f.ParseJSON(v.Str())
	return storeJSON(c, doc)
}

// storeJSON converts a part of a document to the type of a column.
func storeJSON(c *rel.JSONColumn, doc any) (value.Value, error) {
	kind := c.Column.Type.Kind
	if kind == value.JSON {
		return jsondoc.Value(doc), nil
	}
	switch doc := doc.(type) {
	case nil:
		return value.NullValue, nil
	case string:
		return c.Column.Assign(value.NewText(doc))
	case bool:
		if kind == value.Text {
			return c.Column.Assign(value.NewText(strconv.FormatBool(doc)))
		}
		return c.Column.Assign(value.NewBigInt(int64(boolToInt(doc))))
	case json.Number:
		if n, ok := result.Number(string(doc)); ok {
			return c.Column.Assign(n)
		}
	}
	return value.NullValue, fault.New(fault.TypeMismatch,
		"column %s of JSON_TABLE can't hold an array or object; give it the type JSON", c.Column.Name)
}
