package syntax

import (
	"strconv"
	"strings"

	"github.com/kalamdb/kalamdb-go/internal/storedsql/steps"
	"github.com/kalamdb/kalamdb-go/sql/dialect"
)

// The middle parts of ns.*.t and ns.@members.t.
const (
	wordAllOwners = "*"
	wordMembers   = "@MEMBERS"
)

// markOwnerSets turns the middle tokens of ns.*.t, ns.@members.t and ns.@owner1.t into words, so
// that these names are parsed like any other name with three parts.
func (l *tokenList) markOwnerSets() {
	for i := 2; i+2 < len(l.tokens); i++ {
		if l.tokens[i-1].Kind != dialect.Dot || l.tokens[i+1].Kind != dialect.Dot {
			continue
		}
		word := l.tokens[i]
		word.Kind = dialect.Identifier
		if word.Is(l.src, wordAllOwners) || word.Is(l.src, wordMembers) || l.ownerNumber(i) > 0 {
			l.tokens[i] = word
		}
	}
}

// ownerNumber returns n if token i is @ownerN, and otherwise 0.
func (l *tokenList) ownerNumber(i int) int {
	digits, ok := strings.CutPrefix(l.text(i), "@owner")
	if !ok {
		return 0
	}
	n, err := strconv.ParseUint(digits, 10, 16)
	if err != nil {
		return 0
	}
	return int(n)
}

// refuseOwnerValues refuses @user(value) and @group(value). A procedure has replaced its own.
func (l *tokenList) refuseOwnerValues() error {
	for i, t := range l.tokens {
		if t.Kind == dialect.Variable && l.kind(i+1) == dialect.LeftParen &&
			(strings.EqualFold(l.text(i), "@user") || strings.EqualFold(l.text(i), "@group")) {
			return steps.ErrOwnerValue.At(0, l.offset(i))
		}
	}
	return nil
}
