// Package jsondoc parses, formats and orders JSON documents for the SQL engine.
//
// A document uses encoding/json's model: nil, bool, json.Number, string, []any or map[string]any.
// Numbers keep all their digits. If an object has duplicate keys, the last one wins. Strings and
// numbers of a parsed document share memory with the text that they came from.
//
// The package has no state and knows nothing about paths; see package jsonpath for those.
package jsondoc

import (
	"encoding/json"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/kalamdb/kalamdb-go/commons/fault"
)

// MaxDepth is the deepest nesting of arrays and objects that Parse accepts, as in MySQL.
const MaxDepth = 100

const (
	tickInterval = 1000 // values between two calls of the tick function
	maxExcerpt   = 60   // bytes of input that an error message quotes
)

// Parse parses text as a single JSON value. It calls tick, which may be nil, about every 1000
// values, and stops with a fault.Cancelled error if tick returns false.
//
// It returns a fault.InvalidSQL error for malformed text, and a fault.ValueOutOfRange error for a
// number too large for a DOUBLE or nesting deeper than MaxDepth. Invalid UTF-8 and unpaired
// surrogates become U+FFFD.
func Parse(text string, tick func() bool) (any, error) {
	p := parser{text: text, tick: tick, build: true}
	return p.document()
}

// Validate returns the same error as Parse, without building the document.
func Validate(text string, tick func() bool) error {
	p := parser{text: text, tick: tick}
	_, err := p.document()
	return err
}

type parser struct {
	text   string
	pos    int
	depth  int
	values int // parsed so far
	tick   func() bool
	build  bool // false to check the syntax only
}

func (p *parser) document() (any, error) {
	doc, err := p.value()
	if err != nil {
		return nil, err
	}
	if p.skipSpace(); p.pos < len(p.text) {
		return nil, fault.New(fault.InvalidSQL, "unexpected data after the JSON value")
	}
	return doc, nil
}

// peek returns the current byte, or 0 at the end of the text.
func (p *parser) peek() byte {
	if p.pos < len(p.text) {
		return p.text[p.pos]
	}
	return 0
}

// skipSpace skips whitespace and returns the byte after it.
func (p *parser) skipSpace() byte {
	for {
		c := p.peek()
		if c > ' ' || c != ' ' && c != '\n' && c != '\t' && c != '\r' {
			return c
		}
		p.pos++
	}
}

// unexpected returns the error for the current character.
func (p *parser) unexpected(where string) error {
	if p.pos >= len(p.text) {
		return fault.New(fault.InvalidSQL, "unexpected end of JSON input")
	}
	r, _ := utf8.DecodeRuneInString(p.text[p.pos:])
	return fault.New(fault.InvalidSQL, "invalid character %q %s", r, where)
}

func (p *parser) value() (any, error) {
	if p.values++; p.values%tickInterval == 0 && p.tick != nil && !p.tick() {
		return nil, fault.New(fault.Cancelled, "parsing JSON was interrupted")
	}
	switch c := p.skipSpace(); {
	case c == '"':
		s, err := p.quoted()
		if err != nil || !p.build {
			return nil, err
		}
		return s, nil
	case c == '-' || isDigit(c):
		n, err := p.number()
		if err != nil || !p.build {
			return nil, err
		}
		return json.Number(n), nil
	case c == '{' || c == '[':
		return p.container(c)
	case c == 't':
		return true, p.literal("true")
	case c == 'f':
		return false, p.literal("false")
	case c == 'n':
		return nil, p.literal("null")
	}
	return nil, p.unexpected("looking for beginning of value")
}

func (p *parser) literal(word string) error {
	for i := range len(word) {
		if p.peek() != word[i] {
			return p.unexpected("in literal " + word)
		}
		p.pos++
	}
	return nil
}

func (p *parser) container(open byte) (doc any, err error) {
	if p.depth++; p.depth > MaxDepth {
		return nil, fault.New(fault.ValueOutOfRange,
			"JSON can be nested at most %d levels deep", MaxDepth)
	}
	p.pos++
	if open == '[' {
		doc, err = p.array()
	} else {
		doc, err = p.object()
	}
	p.pos++
	p.depth--
	return doc, err
}

// array parses the elements of an array, and stops at the closing bracket.
func (p *parser) array() (any, error) {
	list := []any{}
	for more := p.skipSpace() != ']'; more; {
		element, err := p.value()
		if err != nil {
			return nil, err
		}
		if p.build {
			list = append(list, element)
		}
		if more, err = p.separator(']', "after array element"); err != nil {
			return nil, err
		}
	}
	if !p.build {
		return nil, nil
	}
	return list, nil
}

// object parses the members of an object, and stops at the closing brace.
func (p *parser) object() (any, error) {
	var members map[string]any
	if p.build {
		members = map[string]any{}
	}
	for more := p.skipSpace() != '}'; more; {
		if p.skipSpace() != '"' {
			return nil, p.unexpected("looking for beginning of object key string")
		}
		key, err := p.quoted()
		if err != nil {
			return nil, err
		}
		if p.skipSpace() != ':' {
			return nil, p.unexpected("after object key")
		}
		p.pos++
		member, err := p.value()
		if err != nil {
			return nil, err
		}
		if p.build {
			members[key] = member
		}
		if more, err = p.separator('}', "after object key:value pair"); err != nil {
			return nil, err
		}
	}
	return members, nil
}

// separator skips a comma and returns true, or stops at the closing character and returns false.
func (p *parser) separator(closing byte, where string) (bool, error) {
	switch p.skipSpace() {
	case ',':
		p.pos++
		return true, nil
	case closing:
		return false, nil
	}
	return false, p.unexpected(where)
}

// quoted parses a string.
func (p *parser) quoted() (string, error) {
	p.pos++
	start, escaped, allBits := p.pos, false, byte(0)
	for c := p.peek(); c != '"'; c = p.peek() {
		switch {
		case c < ' ':
			return "", p.unexpected("in string literal")
		case c == '\\':
			escaped = true
			if err := p.escape(); err != nil {
				return "", err
			}
		default:
			allBits |= c
			p.pos++
		}
	}
	body := p.text[start:p.pos]
	p.pos++
	if p.build && (escaped || allBits >= utf8.RuneSelf && !utf8.ValidString(body)) {
		return unescape(body), nil
	}
	return body, nil
}

// escape checks and skips an escape sequence.
func (p *parser) escape() error {
	p.pos++
	if strings.IndexByte(`"\/bfnrt`, p.peek()) >= 0 {
		p.pos++
		return nil
	}
	if p.peek() != 'u' {
		return p.unexpected("in string escape code")
	}
	p.pos++
	for range 4 {
		if c := p.peek(); !isDigit(c) && (c|0x20 < 'a' || c|0x20 > 'f') {
			return p.unexpected(`in \u hexadecimal character escape`)
		}
		p.pos++
	}
	return nil
}

func (p *parser) number() (string, error) {
	start := p.pos
	if p.peek() == '-' {
		p.pos++
	}
	if p.peek() == '0' {
		p.pos++
	} else if !p.digits() {
		return "", p.unexpected("in numeric literal")
	}
	if p.peek() == '.' {
		if p.pos++; !p.digits() {
			return "", p.unexpected("after decimal point in numeric literal")
		}
	}
	hasExponent := p.peek() == 'e' || p.peek() == 'E'
	if hasExponent {
		if p.pos++; p.peek() == '+' || p.peek() == '-' {
			p.pos++
		}
		if !p.digits() {
			return "", p.unexpected("in exponent of numeric literal")
		}
	}
	const maxDoubleExponent = 308
	n := p.text[start:p.pos]
	if hasExponent || len(n) > maxDoubleExponent {
		if _, err := strconv.ParseFloat(n, 64); err != nil {
			return "", fault.New(fault.ValueOutOfRange,
				"JSON number %s is out of range for DOUBLE", fault.Excerpt(n, maxExcerpt))
		}
	}
	return n, nil
}

// digits skips decimal digits, and reports whether there were any.
func (p *parser) digits() bool {
	start := p.pos
	for isDigit(p.peek()) {
		p.pos++
	}
	return p.pos > start
}

func isDigit(c byte) bool { return c >= '0' && c <= '9' }
