package procedure

import (
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/sql/dialect"
)

// Words that make the outcome of a step worth seeing before deciding whether to commit.
var (
	readingWords = strings.Fields("SELECT JOIN")
	randomWords  = strings.Fields("RAND RANDOM RANDOM_BYTES")
	timeWords    = strings.Fields("NOW SYSDATE CURRENT_TIMESTAMP LOCALTIMESTAMP UTC_TIMESTAMP " +
		"UNIX_TIMESTAMP CURDATE CURRENT_DATE CURTIME CURRENT_TIME")
)

// RewardsRollback reports whether a caller could gain from running the program in a transaction
// that they then roll back or hold open: it writes with the definer's rights, and also reveals what
// it reads, draws a random value or checks a deadline. It judges by the text alone.
func (p *Program) RewardsRollback() bool {
	return p.Writes && !p.Invoker && slices.ContainsFunc(p.Steps, func(s Step) bool {
		switch {
		case s.Owner != nil:
			return s.hasWord("FROM") || s.hasWord(randomWords...)
		case s.Raises:
			return s.hasWord(randomWords...) || s.hasWord(timeWords...)
		case s.Statement.Kind != dialect.Insert && s.hasWord("RETURNING"):
			return true
		}
		return s.hasWord(readingWords...) || s.hasWord(randomWords...)
	})
}

func (s *Step) hasWord(words ...string) bool {
	tokens, err := dialect.Lex(s.SQL, dialect.Limits{})
	return err != nil || slices.ContainsFunc(tokens, func(t dialect.Token) bool {
		return slices.Contains(words, strings.ToUpper(t.Text(s.SQL)))
	})
}
