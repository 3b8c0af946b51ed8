package conformance

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"unicode/utf8"
)

const lineWidth = 140

// leadingKeys come first in an object, in this order. Other keys follow alphabetically.
var leadingKeys = strings.Fields(`about needs token_only batch_size note invented op type id name
	subscription_id change_type path status code sql params group headers`)

// formatScenario returns the text of a scenario's file, in which each step starts a line.
func formatScenario(s *scenario) []byte {
	var file object
	if err := decode([]byte(encode(s)), &file); err != nil {
		panic(err)
	}
	var steps []string
	for _, step := range field[[]any](file, "steps") {
		steps = append(steps, "    "+formatValue(step, "    "))
	}
	delete(file, "steps")
	text := "{\n"
	for _, key := range sortedKeys(file) {
		text += "  " + encode(key) + ": " + encode(file[key]) + ",\n"
	}
	return []byte(text + "  \"steps\": [\n" + strings.Join(steps, ",\n") + "\n  ]\n}\n")
}

func sortedKeys(o object) []string {
	rank := func(key string) uint { return uint(slices.Index(leadingKeys, key)) } // -1 sorts last
	return slices.SortedFunc(maps.Keys(o), func(a, b string) int {
		return cmp.Or(cmp.Compare(rank(a), rank(b)), cmp.Compare(a, b))
	})
}

// formatValue fills lines with the members of a list or object. Further lines are indented.
func formatValue(v any, indent string) string {
	inner := indent + "  "
	var members []string
	text, end := "[", "]"
	switch v := v.(type) {
	case []any:
		for _, element := range v {
			members = append(members, formatValue(element, inner))
		}
	case object:
		text, end = "{", "}"
		for _, key := range sortedKeys(v) {
			members = append(members, encode(key)+": "+formatValue(v[key], inner))
		}
	default:
		return encode(v)
	}
	for i, member := range members {
		lastLine := text[strings.LastIndex(text, "\n")+1:]
		width := len(inner) + utf8.RuneCountInString(strings.TrimSpace(lastLine)+member)
		switch {
		case i == 0:
		case width > lineWidth-20 || strings.Contains(members[i-1], "\n"): // 20 for the outer keys
			text += ",\n" + inner
		default:
			text += ", "
		}
		text += member
	}
	return text + end
}
