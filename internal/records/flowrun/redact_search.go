package flowrun

import (
	"slices"
	"strconv"
	"strings"
	"unicode"

	"github.com/kalamdb/kalamdb-go/commons/ident"
)

// findErased returns the erased users that a run may name. A hash can't be
// searched for, so it passes to alias each part of a text in which Run.involves
// could match an id.
func (r Run) findErased(alias func(ident.UserID) string) (found []ErasedUser) {
	try := func(text string) {
		if strings.Contains(text, `\`) {
			if plain, err := strconv.Unquote(`"` + text + `"`); err == nil {
				found = appendIfErased(found, plain, alias)
			}
		}
		found = appendIfErased(found, text, alias)
	}
	// An alias makes the run involve its user, whose id can then be in any text.
	hasAlias := false
	r.eachText(func(text string, fromIDs bool) {
		hasAlias = hasAlias || fromIDs && IsAlias(ident.UserID(text))
	})
	r.eachText(func(text string, fromIDs bool) {
		found = appendIfErased(found, text, alias)
		if eachQuoted(text, try); fromIDs || hasAlias {
			eachPhrase(text, try)
		}
	})
	eachPhrase(r.Error, try)
	return found
}

func appendIfErased(found []ErasedUser, text string, alias func(ident.UserID) string) []ErasedUser {
	if text == "" || len(text) > ident.MaxUserID {
		return found
	}
	e := ErasedUser{ident.UserID(text), alias(ident.UserID(text))}
	if e.Alias == "" || slices.Contains(found, e) {
		return found
	}
	return append(found, e)
}

// eachQuoted calls f with the text between each double quote and the next unescaped one.
func eachQuoted(text string, f func(string)) {
	for start := strings.IndexByte(text, '"') + 1; start > 0; {
		rest := text[start:]
		for i, limit := 0, ident.MaxUserID; i < len(rest) && i <= limit; i++ {
			if rest[i] == '"' {
				f(rest[:i])
				break
			} else if rest[i] == '\\' {
				i, limit = i+1, min(limit+maxEscapeGrowth, maxEscapedID)
			}
		}
		text, start = rest, strings.IndexByte(rest, '"')+1
	}
}

// An escape in JSON makes an id at most maxEscapeGrowth bytes longer.
const (
	maxEscapeGrowth = len(`\u0026`) - 1
	maxEscapedID    = ident.MaxUserID * (1 + maxEscapeGrowth)
)

// eachPhrase calls f with each part of a text that is short enough for an id, and
// has no letter or digit on either side.
func eachPhrase(text string, f func(string)) {
	inWord := func(c rune) bool { return unicode.IsLetter(c) || unicode.IsDigit(c) }
	previous := ' '
	for start, first := range text {
		if !inWord(previous) && !unicode.IsSpace(first) {
			rest, limit := text[start:], ident.MaxUserID
			for i, c := range rest {
				if i > limit {
					break
				}
				if c == '\\' {
					limit = min(limit+maxEscapeGrowth, maxEscapedID)
				}
				if !inWord(c) {
					f(rest[:i])
				}
			}
			if len(rest) <= limit {
				f(rest)
			}
		}
		previous = first
	}
}
