// Package unicode15 keeps stored keys and search terms as they are under Unicode 15.0.
//
// The tables of Go and x/text follow the toolchain. A character that they have added since would
// get another key than the stored one, and its rows could no longer be found. So code that derives
// stored data treats such a character as unassigned. See docs/adr/0139-unicode-version.md.
package unicode15

import (
	"unicode"

	"golang.org/x/text/unicode/rangetable"
)

var assigned = rangetable.Assigned("15.0.0")

// firstAdded is the lowest character that a later version has added.
const firstAdded = 0x088F

// IsNewer reports whether Go's tables may know a character that Unicode 15.0 lacks.
func IsNewer(r rune) bool { return r >= firstAdded && !unicode.Is(assigned, r) }

// IsLower is unicode.IsLower for a character of Unicode 15.0. Version 17 made ʕ caseless.
func IsLower(r rune) bool { return unicode.IsLower(r) || r == 'ʕ' }
