package dialect

import "github.com/kalamdb/kalamdb-go/internal/storedsql/steps"

var stepTokenKinds = [len(tokenNames)]steps.TokenKind{
	Identifier: steps.Identifier, QuotedIdentifier: steps.QuotedIdentifier, String: steps.String,
	Operator: steps.Operator, LeftParen: steps.LeftParen, RightParen: steps.RightParen,
	Comma: steps.Comma, Dot: steps.Dot,
}

// ScanStep finds the names that may refer to values in a step of a flow or procedure. params are
// the names of the procedure's parameters, in lower case. It is for KalamDB's own modules, and its
// result is not a stable API.
func ScanStep(text string, params ...string) (*steps.Text, error) {
	toks, err := Lex(text, Limits{})
	if err != nil {
		return nil, err
	}
	converted := make([]steps.Token, len(toks))
	for i, t := range toks {
		value := t.Text(text)
		switch t.Kind {
		case QuotedIdentifier:
			value = UnquoteIdent(value)
		case String:
			value = UnquoteString(value)
		}
		converted[i] = steps.Token{
			Kind: stepTokenKinds[t.Kind], Start: int(t.Start), End: int(t.End), Value: value,
		}
		if i > 0 && i+1 < len(toks) && toks[i-1].Kind == Dot && toks[i+1].Kind == Dot {
			converted[i].Kind = stepTokenKinds[QuotedIdentifier] // as in ns.*.t and ns.@members.t
		}
	}
	return steps.Scan(text, converted, params), nil
}
