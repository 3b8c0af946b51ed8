package engine

import (
	"strconv"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/sql/dialect"
	"github.com/kalamdb/kalamdb-go/sql/dialect/quote"
	"github.com/kalamdb/kalamdb-go/sql/internal/rel"
	"github.com/kalamdb/kalamdb-go/sql/internal/syntax"
	"github.com/kalamdb/kalamdb-go/sql/result"
)

// canonicalText returns a text that is the same for live queries which differ only in spacing,
// in the case of words, in how they name a table's owner, or in passing values as parameters.
func (x *execution) canonicalText(st *rel.Statement, columns []result.Column) (string, error) {
	sql := x.text.SQL
	tokens, err := dialect.Lex(sql, dialect.Limits{MaxBytes: len(sql)})
	if err != nil {
		return "", err
	}
	tables := make(map[int]*rel.Table)
	for _, t := range st.Tables {
		if !t.InView {
			tables[x.text.Offset(t.Pos)-1] = t
		}
	}
	var out strings.Builder
	marks := 0
	for i := 0; i < len(tokens); i++ {
		t := tokens[i]
		text := t.Text(sql)
		switch table := tables[int(t.Start)]; {
		case table != nil:
			for i+2 < len(tokens) && tokens[i+1].Kind == dialect.Dot {
				i += 2
			}
			def := table.Def
			if text = def.SQLName(); table.Owner == syntax.GroupMembers {
				text = strings.Replace(text, ".", ".@members.", 1)
			} else if def.Bare != nil {
				text = strings.Replace(text, ".", ".groups.", 1)
			}
		case t.Kind == dialect.Parameter:
			number, err := strconv.Atoi(text[1:])
			if marks++; err != nil {
				number = marks
			}
			text = parameterText(x.Env.Params[number-1], x.Env.JSONParams)
		case t.Kind == dialect.Identifier:
			text = strings.ToLower(text)
		}
		out.WriteString(text + " ")
	}
	out.WriteString("/*") // names keep the case and the spacing that they were written with
	for _, c := range columns {
		out.WriteString(" " + strconv.Quote(c.Name) + " " + c.Kind.String())
	}
	out.WriteString(" */" + viewComments(st) + x.sessionComment(st))
	return out.String(), nil
}

// parameterText returns a parameter as a literal that is marked with its kind.
func parameterText(v value.Value, fromJSON bool) string {
	kind := v.Kind().String()
	if fromJSON && v.Kind() == value.Text { // it may stand for bytes
		kind = "JSON string"
	}
	return quote.String(v.Text()) + "::" + kind
}
