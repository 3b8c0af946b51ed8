package builtin

import (
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/sql/internal/expr"
	"github.com/kalamdb/kalamdb-go/sql/internal/jsondoc"
	"github.com/kalamdb/kalamdb-go/sql/jsonpath"
)

// maxJSONExcerpt is the most bytes of a document or path that an error message quotes.
const maxJSONExcerpt = 64

// jsonCall is the state of one call of a JSON function during one execution. Its methods that
// return ok have failed the execution if ok is false, unless their comment says otherwise.
type jsonCall struct {
	frame *expr.Frame
	name  string       // of the function, in upper case
	paths []parsedPath // the last path at each argument position
	held  int          // bytes charged for the current row
}

type parsedPath struct {
	text    string // empty until a path has been parsed
	path    jsonpath.Path
	wild    bool
	charged int
}

func prepareJSONCall(name string, impl jsonImpl) expr.Impl {
	c := &jsonCall{name: name}
	return func(f *expr.Frame, args []value.Value) value.Value {
		c.frame = f
		result := impl(c, args)
		if c.held > 0 {
			f.Shrink(c.held)
			c.held = 0
		}
		if f.Err() != nil {
			return value.NullValue
		}
		return result
	}
}

// hold charges the statement for n bytes until the function returns.
func (c *jsonCall) hold(n int) (ok bool) {
	if ok = c.frame.Grow(n); ok {
		c.held += n
	}
	return ok
}

// parse builds a document, and charges for it until the function returns.
func (c *jsonCall) parse(text string) (doc any, ok bool) {
	if !c.hold(jsondoc.MemorySize(text)) {
		return nil, false
	}
	doc, err := jsondoc.Parse(text, c.frame.Poll)
	return doc, c.accept(text, err)
}

// accept reports whether text was parsed without an error.
func (c *jsonCall) accept(text string, err error) (ok bool) {
	if fault.Is(err, fault.InvalidSQL) {
		c.frame.Failf(fault.InvalidSQL, "%s requires valid JSON, not %q: %s", c.name,
			fault.Excerpt(text, maxJSONExcerpt), fault.From(err).Message)
	}
	c.frame.Fail(err)
	return err == nil
}

// validText returns the text of a document argument, after checking it unless it is of kind JSON.
func (c *jsonCall) validText(v value.Value) (text string, ok bool) {
	if v.Kind() == value.JSON {
		return v.Str(), true
	}
	text = strings.ToValidUTF8(v.Str(), "\uFFFD")
	return text, c.accept(text, jsondoc.Validate(text, c.frame.Poll))
}

// path returns the path in argument i. It parses the path only if it differs from the last row's.
func (c *jsonCall) path(args []value.Value, i int) (p *parsedPath, ok bool) {
	if c.paths == nil {
		c.paths = make([]parsedPath, len(args))
	}
	p, text := &c.paths[i], args[i].Str()
	if text == p.text && text != "" {
		return p, true
	}
	const stepBytes, maxSteps = 64, 128 // a step takes at least two bytes of text
	if !c.frame.Reserve(&p.charged, len(text)+stepBytes*min(len(text), maxSteps)) {
		return nil, false
	}
	path, err := jsonpath.Parse(text)
	if err != nil {
		c.failPath(fault.InvalidSQL, text, err)
		return nil, false
	}
	p.text, p.path, p.wild = text, path, path.Wild()
	return p, true
}

func (c *jsonCall) failPath(code fault.Code, path string, err error) value.Value {
	return c.frame.Failf(code, "JSON path %q: %v", fault.Excerpt(path, maxJSONExcerpt), err)
}

// singlePath is like path, for functions whose paths must select at most one value.
func (c *jsonCall) singlePath(args []value.Value, i int) (p *parsedPath, ok bool) {
	if p, ok = c.path(args, i); ok && p.wild {
		c.frame.Failf(fault.InvalidSQL, "%s does not support wildcards or ranges in the path %q",
			c.name, fault.Excerpt(p.text, maxJSONExcerpt))
		return nil, false
	}
	return p, ok
}

// part returns the text that the path in argument i selects in the first argument, or the whole
// document if there is no argument i. ok is also false if the path selects nothing.
func (c *jsonCall) part(args []value.Value, i int) (text string, ok bool) {
	if text, ok = c.validText(args[0]); !ok {
		return "", false
	}
	if i >= len(args) {
		return strings.TrimSpace(text), true
	}
	p, ok := c.singlePath(args, i)
	if !ok {
		return "", false
	}
	return p.path.FindText(text)
}

// parsedPart is like part, but returns a document.
func (c *jsonCall) parsedPart(args []value.Value, i int) (doc any, ok bool) {
	if i >= len(args) {
		return c.parse(args[0].Str())
	}
	text, ok := c.part(args, i)
	if !ok {
		return nil, false
	}
	return c.parse(text)
}

// normalize returns valid JSON text in the form that functions return: compact, with sorted keys.
// It does not allocate for scalars.
func (c *jsonCall) normalize(text string) value.Value {
	if !isJSONContainer(text) {
		return value.NewString(value.JSON, jsondoc.TrimNumber(text))
	}
	doc, ok := c.parse(text)
	if !ok {
		return value.NullValue
	}
	return jsondoc.Value(doc)
}

// unquoted returns the contents of a JSON string, and MySQL's text form of any other valid JSON.
func (c *jsonCall) unquoted(text string) value.Value {
	if strings.HasPrefix(text, `"`) {
		return value.NewText(jsondoc.Unquote(text))
	}
	if !isJSONContainer(text) {
		return value.NewText(jsondoc.TrimNumber(text))
	}
	doc, ok := c.parse(text)
	if !ok {
		return value.NullValue
	}
	return value.NewText(string(jsondoc.AppendText(nil, doc)))
}

func isJSONContainer(text string) bool { return text != "" && (text[0] == '{' || text[0] == '[') }
