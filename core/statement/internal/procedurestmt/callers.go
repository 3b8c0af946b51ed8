package procedurestmt

import (
	"slices"

	"github.com/kalamdb/kalamdb-go/core/internal/request/procedure"
	"github.com/kalamdb/kalamdb-go/core/session"
	"github.com/kalamdb/kalamdb-go/core/statement"
	"github.com/kalamdb/kalamdb-go/internal/storedsql/dependant"
)

// callerFinder is implemented by the service that runs flows.
type callerFinder interface {
	Callers(id session.Identity, procedure string) []dependant.Call
}

// warnOfCallers names the flows that call a procedure with a number of arguments that next
// does not take. next is nil if the procedure is dropped.
func (p *Parts) warnOfCallers(c *statement.Call, name string, next *procedure.Program) {
	if p.Schema.Rewriter == nil {
		return
	}
	flows, ok := p.Schema.Rewriter.Followers().(callerFinder)
	if !ok {
		return
	}
	cause := "procedure " + name + " has a different number of parameters"
	if next == nil {
		cause = "procedure " + name + " does not exist"
	}
	calls := slices.DeleteFunc(flows.Callers(c.ID, name), func(call dependant.Call) bool {
		return next != nil &&
			(call.ByName || call.Args >= next.MinArguments() && call.Args <= len(next.Params))
	})
	warn(c, dependant.BrokenCalls(calls, cause)...)
}
