package flows

import (
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/sql/dialect"
	"github.com/kalamdb/kalamdb-go/sql/dialect/quote"
	"github.com/kalamdb/kalamdb-go/sql/plan"
)

// The values of a run are the parameters of its steps. Those that the parser needs become literals
// here, and not in the executor, because the names of a result's columns depend on the others.

// beginsWith reports whether a statement begins with a word, ignoring case.
func beginsWith(sql, word string) bool {
	return len(sql) > len(word) && strings.EqualFold(sql[:len(word)], word)
}

// withLiterals returns a statement whose values are literals where they have to be, and the
// parameters that remain.
func withLiterals(p prepared, params []value.Value) (prepared, []value.Value, error) {
	if len(params) == 0 {
		return p, params, nil
	}
	if beginsWith(p.SQL, "EXECUTE") {
		if err := checkExecuteHead(p, params); err != nil {
			return p, nil, err
		}
	}
	in, err := dialect.InlineParams(p.SQL, params, dialect.Limits{})
	if err != nil || !in.Changed {
		return p, params, err
	}
	with := prepared{SQL: in.Text}
	for _, source := range in.Sources {
		with.References = append(with.References, p.References[source])
	}
	return with, in.Params, nil
}

// checkExecuteHead refuses an EXECUTE whose user or group is an expression, or NULL.
func checkExecuteHead(p prepared, params []value.Value) error {
	text := plan.Summarize(p.SQL)
	if text.ExecutesAsExpression() {
		return fault.New(fault.InvalidSQL, "EXECUTE needs a string or a value such as NEW.peer as "+
			"its user or group, not an expression; compute it in an earlier step, and use "+
			"STEP.name.column")
	}
	for param := range text.Params() {
		if n := param.Number - 1; param.InExecute && n >= 0 && n < len(params) && params[n].IsNull() {
			ref := p.References[n]
			return errStuck(strings.ToUpper(ref.Of) + "." + strings.Join(ref.Path, ".") +
				" is NULL, so it names no user or group; skip the step with WHEN ... IS NOT NULL")
		}
	}
	return nil
}

// standIns replace the values of a step when its flow is checked. The first is valid as a user, a
// group and a role; the second as an offset.
var standIns = []string{"reader", "1"}

// parseWithStandIns parses a step's statement with a stand-in for each value. hasLiterals reports
// whether any of them became a literal. It returns neither a statement nor an error if the parser
// accepts a string but not the stand-in, as for an email address; only a run can check such a step.
func parseWithStandIns(p prepared) (all []dialect.Statement, hasLiterals bool, err error) {
	needsValues := false
	for _, standIn := range standIns {
		with, params, failed := withLiterals(p,
			slices.Repeat([]value.Value{value.NewText(standIn)}, len(p.References)))
		if failed != nil {
			return nil, false, failed
		}
		hasLiterals = len(params) < len(p.References)
		all, failed = dialect.Parse(with.SQL, dialect.Limits{})
		switch {
		case failed == nil:
			return all, hasLiterals, nil
		case !hasLiterals || !failsAt(with.SQL, failed, quote.String(standIn)):
			return nil, false, failed // for any value
		case !fault.Is(failed, fault.InvalidSQL):
			needsValues = true
		}
	}
	if needsValues {
		return nil, true, nil
	}
	return nil, false, fault.New(fault.InvalidSQL, "a value such as NEW.id can replace only a "+
		"string or a number, not a name or a keyword; write that out")
}

// failsAt reports whether an error points at a literal, or at the option whose value it is.
func failsAt(sql string, err error, literal string) bool {
	at := fault.From(err).Position - 1
	if at < 0 || at >= len(sql) {
		return false
	}
	toks, _ := dialect.Lex(sql[at:], dialect.Limits{}) // without tokens it is no literal
	const optionTokens = 3                             // name = value
	return slices.ContainsFunc(toks[:min(len(toks), optionTokens)], func(t dialect.Token) bool {
		return t.Text(sql[at:]) == literal &&
			(t == toks[0] || !fault.Is(err, fault.InvalidSQL) || toks[1].Kind == dialect.Operator)
	})
}

// bindStatement is bind for a text that is to be executed.
func (s *Service) bindStatement(r *run, text string) (prepared, []value.Value, error) {
	p, params, err := s.bind(r, text)
	if err != nil {
		return p, nil, err
	}
	return withLiterals(p, params)
}

// altersGroup reports whether a statement is ALTER GROUP.
func altersGroup(sql string) bool {
	return beginsWith(sql, "ALTER") && plan.Summarize(sql).Is("ALTER", "GROUP")
}
