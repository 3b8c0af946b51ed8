package run

import (
	"fmt"
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/sql/internal/rel"
	"github.com/kalamdb/kalamdb-go/sql/result"
)

// choice lists the candidates of a choice. It shows the steps of those that were chosen, or of the
// favorite if the choice has not been made.
func (e *explainer) choice(n *rel.Node, depth int) {
	totals := make([]candidateTotals, len(n.Inputs))
	for it := e.x.choices; it != nil; it = it.next {
		for i := 0; it.node == n && i < len(totals); i++ {
			totals[i] = it.candidates[i].totals
		}
	}
	made := slices.ContainsFunc(totals, func(t candidateTotals) bool { return t.wins > 0 })
	for i, in := range n.Inputs {
		t, label, costs := totals[i], "Candidate", ""
		switch {
		case t.wins > 1:
			label = fmt.Sprintf("Chosen %d times", t.wins)
		case t.wins == 1:
			label = "Chosen"
		case made:
			label = "Not chosen"
		}
		if made {
			costs = fmt.Sprintf(" (keys counted=%d, rows tried=%d)", t.keysCounted, t.rowsTried)
		}
		e.add(result.Step{Text: label + ": " + outline(in) + costs}, depth)
		if t.wins > 0 || !made && i == 0 {
			e.node(in, depth+1)
		}
	}
}

// outline names the tables and indexes of a plan, in the order in which it reads them.
func outline(n *rel.Node) string {
	separator := ", then "
	switch op := n.Op.(type) {
	case *rel.Scan:
		return scanOutline(op)
	case *rel.CTEScan:
		return op.CTE.Name
	case *rel.HashLookup:
		if op.Patience == 0 {
			return "hashed " + outline(n.Inputs[0])
		}
		return outline(n.Inputs[len(n.Inputs)-1])
	case *rel.Sort:
		return outline(n.Inputs[0]) + ", then sort"
	case *rel.SetOp:
		separator = " and "
	case *rel.Choice:
		separator = " or "
	}
	var parts []string
	for _, in := range n.Inputs {
		parts = append(parts, outline(in))
	}
	if parts == nil {
		return "constant rows"
	}
	if len(parts) > 1 && is[*rel.Choice](n) {
		return "(" + strings.Join(parts, separator) + ")"
	}
	return strings.Join(parts, separator)
}

func scanOutline(op *rel.Scan) string {
	text, key := op.Table.Alias+" by ", result.KeyIndex
	switch {
	case op.Match != nil:
		return text + op.Match.Match().Index.Name
	case op.Index != nil:
		key = op.Index.Name
	}
	if op.Ranges == nil {
		text = "scan of " + text
	}
	if op.Merged {
		key += ", merged"
	}
	return text + key
}
