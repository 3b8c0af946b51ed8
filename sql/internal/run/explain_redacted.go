package run

import (
	"strings"
	"sync"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/sql/internal/expr"
	"github.com/kalamdb/kalamdb-go/sql/internal/rel"
)

// MaxRedactedPlan bounds the text of a RedactedPlan, in bytes.
const MaxRedactedPlan = 4000

// RedactedPlan is a plan as EXPLAIN shows it, but with ? for each value, so that statistics may
// store it. They can't explain a statement later instead, because its text without values often
// has another plan or none: think of ORDER BY ? and j->>?.
//
// It is safe for concurrent use, and refers to no execution.
type RedactedPlan struct {
	root       *rel.Node // nil if there is nothing to render
	statement  *rel.Statement
	subqueries map[*expr.Subquery]*subquery
	ctes       map[*rel.CTE]*cte

	once sync.Once
	text string
}

// RedactedPlan describes the query of a statement that c has compiled. q may be nil.
func (c *Compiler) RedactedPlan(st *rel.Statement, q *Query) *RedactedPlan {
	p := &RedactedPlan{statement: st, subqueries: c.subqueries, ctes: c.ctes}
	if q != nil {
		p.root = q.Node
	}
	return p
}

// NewRedactedPlan describes a physical plan that has no subqueries or CTEs. The result holds only
// the text, which is much smaller than the plan.
func NewRedactedPlan(st *rel.Statement, root *rel.Node) *RedactedPlan {
	return &RedactedPlan{text: (&RedactedPlan{statement: st, root: root}).String()}
}

// String returns one indented line for each step. Only the first call does any work.
func (p *RedactedPlan) String() string {
	p.once.Do(func() {
		if p.root == nil {
			return
		}
		e := &explainer{c: &Compiler{subqueries: p.subqueries, ctes: p.ctes}, x: new(Execution),
			redacted: true, shown: make(map[any]bool)}
		var lines []string
		for _, step := range e.explain(p.root, p.statement.Exprs()) {
			lines = append(lines, strings.Repeat("  ", step.Depth)+step.Text)
		}
		p.text = fault.Excerpt(strings.Join(lines, "\n"), MaxRedactedPlan)
	})
	return p.text
}
