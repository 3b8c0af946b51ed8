package procedurestmt

import (
	"slices"

	"github.com/kalamdb/kalamdb-go/core/session"
	"github.com/kalamdb/kalamdb-go/core/statement"
	"github.com/kalamdb/kalamdb-go/internal/storedsql/dependant"
)

// callerFinder is implemented by the service that runs flows.
type callerFinder interface {
	Callers(id session.Identity, procedure string) []dependant.Call
}

// warnOfCallers names the flows that call a procedure with another number of arguments than params,
// which is -1 if the procedure is dropped.
func (p *Parts) warnOfCallers(c *statement.Call, name string, params int) {
	if p.Schema.Rewriter == nil {
		return
	}
	flows, ok := p.Schema.Rewriter.Followers().(callerFinder)
	if !ok {
		return
	}
	cause := "procedure " + name + " has a different number of parameters"
	if params < 0 {
		cause = "procedure " + name + " does not exist"
	}
	calls := slices.DeleteFunc(flows.Callers(c.ID, name), func(call dependant.Call) bool {
		return call.Args == params || call.ByName && params >= 0
	})
	warn(c, dependant.BrokenCalls(calls, cause)...)
}
