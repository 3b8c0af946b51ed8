package jsondoc

import "encoding/json"

// MemoryFactor is the most bytes of memory that a parsed document takes per byte of its text.
// The worst case is nested objects with empty keys. MemorySize gives a closer estimate.
const MemoryFactor = 75

// The memory that Go needs for each part of a document, apart from the contents of strings.
const (
	objectBytes  = 336 // a map with room for eight members
	arrayBytes   = 56  // a slice and its first element
	elementBytes = 40  // an interface in a slice that grew, and the value that it points to
	memberBytes  = 32  // in addition, for the key
)

// MemorySize estimates the bytes of memory that Parse needs for text, which need not be valid.
func MemorySize(text string) int {
	n := len(text)
	for i := 0; i < len(text); i++ {
		switch text[i] {
		case '{':
			n += objectBytes
		case '[':
			n += arrayBytes
		case ',':
			n += elementBytes
		case ':':
			n += memberBytes
		case '"':
			for i++; i < len(text) && text[i] != '"'; i++ {
				if text[i] == '\\' {
					i++
				}
			}
		}
	}
	return n
}

// TextSize estimates the length of a document's text, not counting escape sequences, if every
// value is indented by indent bytes per level of nesting.
func TextSize(doc any, indent int) int { return textSize(doc, indent, 0) }

func textSize(doc any, indent, margin int) int {
	n := margin + len(",")
	switch doc := doc.(type) {
	case string:
		return n + len(`""`) + len(doc)
	case json.Number:
		return n + len(doc)
	case []any:
		for _, element := range doc {
			n += textSize(element, indent, margin+indent)
		}
	case map[string]any:
		for key, member := range doc {
			n += len(`"":`) + len(key) + textSize(member, indent, margin+indent)
		}
	default:
		return n + len("null")
	}
	return n + margin + len("[]")
}
