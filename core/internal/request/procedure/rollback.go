package procedure

import (
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/sql/dialect"
	"github.com/kalamdb/kalamdb-go/sql/plan"
)

// Functions that make the outcome of a step worth seeing before deciding whether to commit.
var (
	randomFunctions = strings.Fields("rand random random_bytes")
	timeFunctions   = strings.Fields("now sysdate current_timestamp localtimestamp utc_timestamp " +
		"unix_timestamp curdate current_date curtime current_time")
)

// RewardsRollback reports whether a caller could gain from running the program in a transaction
// that they then roll back or hold open: it writes with the definer's rights, and also reveals what
// it reads, draws a random value or checks a deadline. It judges by the text alone. With strict,
// INSERT ... RETURNING counts too, since a default or an existing row may supply its values.
func (p *Program) RewardsRollback(strict bool) bool {
	return p.Writes && !p.Invoker && slices.ContainsFunc(p.Steps, func(s Step) bool {
		u := plan.Summarize(s.SQL).Uses()
		switch {
		case u.Err != nil, u.CallsAny(randomFunctions...):
			return true
		case s.Owner != nil:
			return len(u.Tables) > 0
		case s.Raises:
			return u.CallsAny(timeFunctions...)
		}
		return u.Reads || u.Returns && (strict || s.Statement.Kind != dialect.Insert)
	})
}
