package flows

import (
	"slices"
	"strconv"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/sql/dialect"
	"github.com/kalamdb/kalamdb-go/sql/dialect/quote"
)

// Users and groups are named by literals, not by parameters: in EXECUTE AS USER and IN GROUP, and
// in statements such as ALTER GROUP. The values of a run are quoted and written into these places.

// beginsWith reports whether a statement begins with a word, ignoring case.
func beginsWith(sql, word string) bool {
	return len(sql) > len(word) && strings.EqualFold(sql[:len(word)], word)
}

// withLiterals returns a statement whose values are literals where they have to be, and the
// parameters that remain.
func withLiterals(p prepared, params []value.Value) (prepared, []value.Value, error) {
	if len(params) == 0 || slices.ContainsFunc([]string{"SELECT", "INSERT", "UPDATE", "DELETE"},
		func(word string) bool { return beginsWith(p.SQL, word) }) {
		return p, params, nil
	}
	before, statement, after := "", p.SQL, ""
	if beginsWith(p.SQL, "EXECUTE") {
		var owners int
		var err error
		if before, statement, owners, err = inlineOwners(p, params); err != nil {
			return p, nil, err
		}
		p.References, params = p.References[owners:], params[owners:]
		if end := strings.LastIndexByte(statement, ')'); end >= 0 {
			statement, after = statement[:end], statement[end:]
		}
	}
	whole, inlined, err := dialect.Inline(statement, params, dialect.Limits{})
	if inlined {
		statement, p.References, params = whole, nil, nil
	}
	p.SQL = before + statement + after
	return p, params, err
}

// inlineOwners splits EXECUTE after its opening parenthesis. The head gets literals for its n
// parameters, and those of the rest are numbered from 1 again.
func inlineOwners(p prepared, params []value.Value) (head, rest string, n int, err error) {
	toks, err := dialect.Lex(p.SQL, dialect.Limits{})
	if err != nil {
		return "", "", 0, err
	}
	var b strings.Builder
	last, seen := int32(0), 0
	for i, t := range toks {
		if t.Kind == dialect.LeftParen && head == "" {
			if opensTwice(toks[i:]) {
				return "", "", 0, fault.New(fault.InvalidSQL, "EXECUTE needs a string or a value such "+
					"as NEW.peer as its user or group, not an expression; compute it in an earlier "+
					"step, and use STEP.name.column")
			}
			head, last, n = b.String()+p.SQL[last:t.End], t.End, seen
			b.Reset()
		}
		if t.Kind != dialect.Parameter {
			continue
		}
		if seen++; seen > len(params) {
			return "", "", 0, fault.New(fault.InvalidSQL,
				"a step can't have parameters; use values such as NEW.id")
		}
		text := "$" + strconv.Itoa(seen-n)
		if ref := p.References[seen-1]; head == "" && params[seen-1].IsNull() {
			return "", "", 0, errStuck{strings.ToUpper(ref.Of) + "." + strings.Join(ref.Path, ".") +
				" is NULL, so it names no user or group; skip the step with WHEN ... IS NOT NULL"}
		} else if head == "" {
			text = quote.String(params[seen-1].Text())
		}
		b.WriteString(p.SQL[last:t.Start] + text)
		last = t.End
	}
	return head, b.String() + p.SQL[last:], n, nil
}

// parseWithStandIns parses a step's statement with a stand-in for each value. hasLiterals reports
// whether any of them became a literal.
func parseWithStandIns(p prepared) (all []dialect.Statement, hasLiterals bool, err error) {
	// The first is valid as a user, a group and a role; the second as an offset.
	for i, standIn := range []string{"reader", "1"} {
		with, params, failed := withLiterals(p,
			slices.Repeat([]value.Value{value.NewText(standIn)}, len(p.References)))
		if failed == nil {
			all, failed = dialect.Parse(with.SQL, dialect.Limits{})
		}
		if failed == nil {
			return all, len(params) < len(p.References), nil
		}
		if i == 0 {
			err = failed
		}
	}
	return nil, false, err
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
	if !beginsWith(sql, "ALTER") {
		return false
	}
	toks, err := dialect.Lex(sql, dialect.Limits{})
	return err == nil && len(toks) > 1 && toks[1].Is(sql, "GROUP")
}

// opensTwice reports whether there is more than one pair of parentheses at the outermost level.
func opensTwice(toks []dialect.Token) bool {
	depth, pairs := 0, 0
	for _, t := range toks {
		switch t.Kind {
		case dialect.LeftParen:
			if depth++; depth == 1 {
				pairs++
			}
		case dialect.RightParen:
			depth--
		}
	}
	return pairs > 1
}
