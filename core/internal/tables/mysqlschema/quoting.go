package mysqlschema

import (
	"strings"

	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/dialect"
	"github.com/kalamdb/kalamdb-go/sql/plan"
)

// Quoting is the character that names are quoted with.
type Quoting string

const backticks Quoting = "`"

// QuotingFor returns the quoting of SHOW CREATE, which depends on ANSI_QUOTES in sql_mode.
// SQLAlchemy recognizes only the one that the mode implies.
func QuotingFor(ansiQuotes bool) Quoting {
	if ansiQuotes {
		return `"`
	}
	return backticks
}

func (q Quoting) name(name string) string {
	mark := string(q)
	return mark + strings.ReplaceAll(name, mark, mark+mark) + mark
}

func (q Quoting) names(names []string) string {
	quoted := make([]string, len(names))
	for i, name := range names {
		quoted[i] = q.name(name)
	}
	return strings.Join(quoted, ",")
}

// Clients parse SHOW CREATE TABLE line by line, so a string must not contain a line break.
var (
	lineBreaks    = strings.NewReplacer("\n", `\n`, "\r", `\r`)
	stringEscaper = strings.NewReplacer(`\`, `\\`, "'", "''", "\x00", `\0`)
)

func stringLiteral(s string) string {
	return "'" + lineBreaks.Replace(stringEscaper.Replace(s)) + "'"
}

// expression returns an expression over the columns of t as MySQL shows it: on one line, with the
// columns quoted, and in parentheses if it has an operator. Django finds the columns of a CHECK
// constraint by their quotes.
func (q Quoting) expression(t *ddl.Table, expr string) string {
	tokens, err := dialect.Lex(expr, dialect.Limits{})
	if err != nil || len(tokens) == 0 {
		return expr // it was lexed before it was stored
	}
	isColumn := make(map[int]bool)
	for _, c := range plan.Summarize(expr).Uses().Columns {
		isColumn[c.Table.Start] = c.Table.Name == "" && t.Column(c.Name) >= 0
	}
	text := q.join(expr, tokens, isColumn)
	if isOperand(tokens) {
		return text
	}
	return "(" + text + ")"
}

// statement returns SQL on one line, with its quoted names in this quoting. A name in double
// quotes would be a string in a session without ANSI_QUOTES, such as the one that loads a dump.
func (q Quoting) statement(sql string) string {
	tokens, err := dialect.Lex(sql, dialect.Limits{})
	if err != nil {
		return sql // it was lexed before it was stored
	}
	return q.join(sql, tokens, nil)
}

// join also quotes the words at the byte offsets in isName.
func (q Quoting) join(sql string, tokens []dialect.Token, isName map[int]bool) string {
	var b strings.Builder
	for i, token := range tokens {
		if i > 0 && tokens[i-1].End < token.Start {
			b.WriteByte(' ')
		}
		switch text := token.Text(sql); {
		case token.Kind == dialect.QuotedIdentifier || isName[int(token.Start)]:
			b.WriteString(q.name(token.Name(sql)))
		case token.Kind == dialect.String && strings.ContainsAny(text, "\r\n"):
			b.WriteString(stringLiteral(dialect.UnquoteString(text)))
		default:
			b.WriteString(text)
		}
	}
	return b.String()
}

// isOperand reports whether tokens are one value, a function call, or in parentheses.
func isOperand(tokens []dialect.Token) bool {
	if len(tokens) > 1 && tokens[0].Kind == dialect.Identifier && tokens[0].End == tokens[1].Start {
		tokens = tokens[1:]
	}
	depth := 0
	for i, token := range tokens {
		switch token.Kind {
		case dialect.LeftParen:
			depth++
		case dialect.RightParen:
			depth--
		}
		if depth == 0 {
			return i == len(tokens)-1
		}
	}
	return false
}
