package chat

import (
	"bytes"
	"encoding/json"
	"strconv"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/value"
)

// A JSON column keeps the value of a call's input and output, but not their text: it sorts members,
// and rewrites white space, escapes and numbers. A part has the text too if it would be lost.

// JSONOrString returns text as it is if a JSON column accepts it at the depth of a part's member.
func JSONOrString(text string) json.RawMessage {
	_, err := value.Parse(value.JSON, "[["+text+"]]")
	if err == nil && json.Unmarshal([]byte(text), new(any)) == nil { // SQL refuses 1e999 too
		return json.RawMessage(text)
	}
	return value.AppendJSONString(nil, strings.ToValidUTF8(text, "\uFFFD"))
}

// survivesColumn reports whether exactText returns a text from its stored value alone.
func survivesColumn(text string) bool {
	onlyIntegers := true
	plain := textOfJSON(JSONOrString(text), func(n json.Number) json.Number {
		onlyIntegers = onlyIntegers && isInteger(n)
		return n
	})
	return onlyIntegers && plain == text
}

// exactText returns the text of an input or output. exact counts unless the value was edited since.
func exactText(stored json.RawMessage, exact string) string {
	if exact != "" && textOfJSON(JSONOrString(exact), roundNumber) == textOfJSON(stored, roundNumber) {
		return exact
	}
	return textOfJSON(stored, func(n json.Number) json.Number { return n })
}

func isInteger(n json.Number) bool {
	i, err := n.Int64()
	return err == nil && strconv.FormatInt(i, 10) == string(n)
}

// roundNumber returns one form for all ways to write a number, with the precision of a column.
func roundNumber(n json.Number) json.Number {
	f, err := n.Float64()
	switch {
	case err != nil || isInteger(n):
		return n
	case f == 0:
		return "0"
	}
	return json.Number(strconv.FormatFloat(f, 'f', -1, 64))
}

// textOfJSON returns the content of a string, or compact JSON with sorted members. Its result is
// never empty.
func textOfJSON(raw json.RawMessage, convert func(json.Number) json.Number) string {
	var v any
	d := json.NewDecoder(bytes.NewReader(raw))
	if d.UseNumber(); d.Decode(&v) != nil { // the member is missing
		return "null"
	}
	if text, _ := v.(string); text != "" {
		return text
	}
	var text strings.Builder
	e := json.NewEncoder(&text)
	e.SetEscapeHTML(false)
	_ = e.Encode(convertNumbers(v, convert)) // it was decoded from JSON
	return strings.TrimSuffix(text.String(), "\n")
}

func convertNumbers(v any, convert func(json.Number) json.Number) any {
	switch v := v.(type) {
	case json.Number:
		return convert(v)
	case []any:
		for i := range v {
			v[i] = convertNumbers(v[i], convert)
		}
	case map[string]any:
		for name := range v {
			v[name] = convertNumbers(v[name], convert)
		}
	}
	return v
}
