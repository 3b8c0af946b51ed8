package live

import (
	"slices"

	"github.com/kalamdb/kalamdb-go/internal/privacy/sqlwarn"
)

// Warnings about a query's text and parameters are known when it is compiled, and are in the Ack.
// Those about rows arise wherever the query is evaluated: in Publish, in any subscriber's read, or
// in the update of a shared result. All of these add them to the set of the query group, and each
// subscription delivers every kind in that set once.
//
// Subscribers get only the summaries, which have no values. The row may be an earlier version, or
// may have been deleted before a member joined the group.

// collectWarnings makes the group's query report to g.warnings. An expensive query does so through
// the workspace of each read instead.
func (g *queryGroup) collectWarnings() {
	g.warnings.Add(g.query.Warnings...)
	g.warningsInAck = len(g.warnings.List())
	g.warningsNotified = g.warningsInAck
	if bind := g.query.Sharing.Cost.BindCheap; bind != nil {
		g.query = withExpressions(g.query, new(bind(&g.warnings)))
	}
}

// rowWarnings returns the warnings that have arisen since the query was compiled.
func (g *queryGroup) rowWarnings() []sqlwarn.Warning {
	return g.warnings.List()[g.warningsInAck:]
}

// hasNewWarningsLocked reports whether warnings were added since its previous call.
func (g *queryGroup) hasNewWarningsLocked() bool {
	before := g.warningsNotified
	g.warningsNotified = len(g.warnings.List())
	return g.warningsNotified > before
}

// emitWarnings puts the warnings that s has not delivered before its other output, so that those
// of a snapshot precede its last batch. They wait until the first message has been delivered.
func (s *Subscription) emitWarnings() {
	pending := s.group.rowWarnings()[s.warningsSent:]
	// A live call's warning could come from a row that the call would not return.
	if len(pending) == 0 || s.endSent || s.call != nil {
		return
	}
	if len(s.out) > 0 {
		switch s.out[0].(type) {
		case Ack, Schema:
			return
		}
	}
	var m Warned
	for _, w := range pending {
		if m.Warnings = append(m.Warnings, w.Summary); s.onWarning != nil {
			s.onWarning(w.Text)
		}
	}
	s.warningsSent += len(pending)
	s.out = slices.Insert(s.out, 0, Message(m))
}

// reportWarningsOfAck calls Spec.OnWarning if msgs begin with an Ack that has warnings.
func (s *Subscription) reportWarningsOfAck(msgs []Message) {
	if s.onWarning == nil || len(msgs) == 0 {
		return
	}
	if ack, ok := msgs[0].(Ack); ok {
		for _, warning := range ack.Warnings {
			s.onWarning(warning)
		}
	}
}
