package jsonpath

import (
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"unicode"
)

// ErrSyntax is returned for text that is not a valid path.
var ErrSyntax = errors.New("invalid syntax")

// Parse parses a path. Its errors wrap ErrSyntax.
func Parse(text string) (Path, error) {
	r := &reader{text: text}
	var p Path
	if !r.take("$") {
		return p, r.fail("a path must start with $")
	}
	for r.space(); r.at < len(text); r.space() {
		l, err := r.leg()
		if err != nil {
			return Path{}, err
		}
		if p.legs = append(p.legs, l); len(p.legs) > maxLegs {
			return Path{}, r.fail(fmt.Sprintf("a path can have at most %d steps", maxLegs))
		}
	}
	if n := len(p.legs); n > 0 && p.legs[n-1].kind == descendant {
		return Path{}, r.fail("a path cannot end with **")
	}
	return p, nil
}

// reader holds the state of parsing a path.
type reader struct {
	text string
	at   int
}

func (r *reader) fail(why string) error {
	return fmt.Errorf("%w: %s, near position %d", ErrSyntax, why, r.at+1)
}

func (r *reader) space() {
	for r.at < len(r.text) && strings.IndexByte(" \t\r\n", r.text[r.at]) >= 0 {
		r.at++
	}
}

// take skips whitespace, then skips s and returns true if s comes next.
func (r *reader) take(s string) bool {
	r.space()
	if !strings.HasPrefix(r.text[r.at:], s) {
		return false
	}
	r.at += len(s)
	return true
}

func (r *reader) leg() (leg, error) {
	switch {
	case r.take("**"):
		return leg{kind: descendant}, nil
	case r.take("."):
		if r.take("*") {
			return leg{kind: anyMember}, nil
		}
		key, err := r.key()
		return leg{kind: member, key: key}, err
	case r.take("["):
		return r.brackets()
	}
	return leg{}, r.fail("expected .key, [number] or **")
}

func (r *reader) key() (string, error) {
	r.space()
	rest := r.text[r.at:]
	if !strings.HasPrefix(rest, `"`) {
		n := identifierLength(rest)
		if n == 0 {
			return "", r.fail("a key that is not an identifier must be in double quotes")
		}
		r.at += n
		return rest[:n], nil
	}
	for end := 1; end < len(rest); end++ {
		switch rest[end] {
		case '\\':
			end++
		case '"':
			var key string
			if json.Unmarshal([]byte(rest[:end+1]), &key) != nil {
				return "", r.fail("the key is not a valid JSON string")
			}
			r.at += end + 1
			return key, nil
		}
	}
	return "", r.fail("the key has no closing quote")
}

// identifierLength returns the length of the longest prefix of s that is a valid unquoted key.
func identifierLength(s string) int {
	for i, c := range s {
		if c != '_' && c != '$' && !unicode.IsLetter(c) && (i == 0 || !unicode.IsDigit(c)) {
			return i
		}
	}
	return len(s)
}

func (r *reader) brackets() (l leg, err error) {
	if r.take("*") {
		l.kind = anyCell
	} else {
		l.kind = cell
		if l.from, err = r.index(); err != nil {
			return l, err
		}
		l.to = l.from
		if r.take("to") {
			l.kind = cells
			if l.to, err = r.index(); err != nil {
				return l, err
			}
		}
	}
	if !r.take("]") {
		return l, r.fail("expected ]")
	}
	return l, nil
}

func (r *reader) index() (i index, err error) {
	if i.last = r.take("last"); i.last && !r.take("-") {
		return i, nil
	}
	r.space()
	from := r.at
	for r.at < len(r.text) && r.text[r.at] >= '0' && r.text[r.at] <= '9' {
		r.at++
	}
	n, err := strconv.ParseUint(r.text[from:r.at], 10, 32)
	if err != nil {
		return i, r.fail("expected a non-negative integer or last")
	}
	i.n = int(n)
	return i, nil
}
