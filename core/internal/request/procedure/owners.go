package procedure

import (
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/sql/dialect"
	"github.com/kalamdb/kalamdb-go/sql/dialect/ast"
	"github.com/kalamdb/kalamdb-go/sql/dialect/quote"
)

// The query engine opens its tables before it evaluates anything, so it can't compute an owner.
// The compiler therefore splits
//
//	SELECT title FROM app.@user(LOWER(who)).chats
//
// into a step of its own, SELECT (LOWER(who)), and SELECT title FROM app.@owner1.chats. When the
// engine opens that table, it asks the call for its first owner. The id never becomes SQL text, so
// all owners share one plan.

// OwnerValue is one ns.@user(value).t or ns.@group(value).t in a procedure.
type OwnerValue struct {
	Number  int // from 1, as in ns.@owner1.t
	IsGroup bool

	omitsNamespace bool
}

// ownerName returns the middle part of the table's name in a compiled step.
func (o *OwnerValue) ownerName() string { return "@owner" + strconv.Itoa(o.Number) }

// Parse returns the user or group whose id is v, or "" if v is not a valid id. A JSON string or
// number stands for its content.
func (o *OwnerValue) Parse(v value.Value) ident.UserID {
	if v.IsNull() {
		return ""
	}
	text := v.Text()
	switch v.Kind() {
	case value.Bytes:
		text = v.Str()
	case value.JSON:
		var number json.Number
		raw := []byte(text)
		if text = ""; json.Unmarshal(raw, &text) != nil && json.Unmarshal(raw, &number) == nil {
			text = number.String()
		}
	}
	id, err := ident.ParseUserID(text) // groups' ids follow the same rules
	if err != nil {
		return ""
	}
	if o.IsGroup {
		return ident.GroupID(id).Owner()
	}
	return id
}

// compileOwners adds a step for each owner that text names by a value, and returns the text that
// refers to their results. name is that of the step which has the text.
func (p *Program) compileOwners(text, name string, offset int, ns ident.NamespaceID) (
	string, error,
) {
	tokens, err := dialect.Lex(text, dialect.Limits{})
	if err != nil {
		return "", err
	}
	var out strings.Builder
	copied, count := 0, 0
	for i := 0; i+1 < len(tokens); i++ {
		word := strings.ToLower(tokens[i].Text(text))
		if word != "@user" && word != "@group" || tokens[i+1].Kind != dialect.LeftParen {
			continue
		}
		end := closingParen(tokens, i+1)
		if end == i+2 || end+2 >= len(tokens) || tokens[end+1].Kind != dialect.Dot {
			return "", fault.New(fault.InvalidSQL, "%s needs a value and a table, as in "+
				"%s.%[1]s(value).t", word, ns)
		}
		owner, err := p.addOwner(word == "@group", i == 0 || tokens[i-1].Kind != dialect.Dot)
		if err != nil {
			return "", err
		}
		count++
		selectValue := ast.ProcedureStep{Offset: offset,
			SQL: "SELECT (" + text[tokens[i+2].Start:tokens[end-1].End] + ")"}
		step, err := p.compileStep(&selectValue, fmt.Sprintf("%s, owner %d", name, count), ns)
		if err != nil {
			return "", err
		}
		step.Owner = owner
		p.Steps = append(p.Steps, step)
		if out.WriteString(text[copied:tokens[i].Start]); owner.omitsNamespace {
			out.WriteString(" " + quote.IdentIfNeeded(string(ns)) + ".")
		}
		out.WriteString(owner.ownerName())
		copied, i = int(tokens[end].End), end
	}
	return out.String() + text[copied:], nil
}

func (p *Program) addOwner(isGroup, omitsNamespace bool) (*OwnerValue, error) {
	if p.Invoker {
		return nil, fault.New(fault.Unsupported, "ns.@user(value).t and ns.@group(value).t work only "+
			"in a procedure with SQL SECURITY DEFINER; remove SQL SECURITY INVOKER")
	}
	if len(p.Owners) == maxOwners {
		return nil, fault.New(fault.PayloadTooLarge, "a procedure can name at most %d owners by a "+
			"value; split it, and call the parts in one transaction", maxOwners)
	}
	owner := &OwnerValue{Number: len(p.Owners) + 1, IsGroup: isGroup, omitsNamespace: omitsNamespace}
	p.Owners = append(p.Owners, owner)
	return owner, nil
}

// closingParen returns the index of the parenthesis that closes the one at open, or len(tokens).
func closingParen(tokens []dialect.Token, open int) int {
	depth := 0
	for i := open; i < len(tokens); i++ {
		switch tokens[i].Kind {
		case dialect.LeftParen:
			depth++
		case dialect.RightParen:
			if depth--; depth == 0 {
				return i
			}
		}
	}
	return len(tokens)
}

// hasAddedNamespace reports whether the compiler has added the first part of a table's name.
func (p *Program) hasAddedNamespace(parts []string) bool {
	return len(parts) == 3 && slices.ContainsFunc(p.Owners, func(o *OwnerValue) bool {
		return o.omitsNamespace && o.ownerName() == parts[1]
	})
}
