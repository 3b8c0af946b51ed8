package steps

import (
	"slices"
	"strings"
)

// modifiers may stand between a keyword and the table or select list that follows it.
var modifiers = strings.Fields(`ALL DISTINCT DISTINCTROW DELAYED HIGH_PRIORITY LOW_PRIORITY IGNORE
	INTO QUICK LATERAL STRAIGHT_JOIN SQL_BIG_RESULT SQL_BUFFER_RESULT SQL_CACHE SQL_CALC_FOUND_ROWS
	SQL_NO_CACHE SQL_SMALL_RESULT`)

// afterTable are the keywords that may follow a table, and so are not its alias.
var afterTable = strings.Fields(`CROSS EXCEPT FETCH FOR FORCE FROM FULL GROUP HAVING IGNORE INNER
	INTERSECT INTO JOIN LEFT LIMIT LOCK NATURAL OFFSET ON ORDER OUTER PARTITION RETURNING RIGHT SELECT
	SET STRAIGHT_JOIN TABLE UNION USE USING VALUE VALUES WHERE WINDOW WITH`)

// fromValue are the first words of statements in which a value, not a table, follows FROM.
var fromValue = strings.Fields(`CONSUME COPY IMPORT REPLAY RESTORE REVOKE`)

// namedByString are the objects whose id after IF [NOT] EXISTS is a string, and so can be a value.
var namedByString = strings.Fields(`GROUP INVITE STORAGE USER`)

// maxDepth bounds the recursion. dialect.Parse refuses deeper texts by default.
const maxDepth = 1000

type scanner struct {
	params []string
	toks   []Token
	names  []Name
	tables [][]string
	depth  int
}

// block is the state of the scan between one pair of parentheses.
type block struct {
	scope     *scope
	statement bool // FROM names tables here, unlike in EXTRACT(DAY FROM x)
	inTables  bool // in a list of tables, where a comma starts another
	wantTable bool // a table comes next
	verb      string
	first     string // the first word
	// inserted holds an INSERT's table and row alias, which its VALUES and SELECT can't see.
	inserted []Relation
	selects  bool
}

func (s *scanner) is(i int, kind TokenKind) bool {
	return i >= 0 && i < len(s.toks) && s.toks[i].Kind == kind
}

// word returns a token in upper case if it can be a keyword, and "" otherwise.
func (s *scanner) word(i int) string {
	if !s.is(i, Identifier) || s.is(i-1, Dot) || s.is(i+1, Dot) {
		return ""
	}
	return strings.ToUpper(s.toks[i].Value)
}

// name returns the name in a token, or "" if it has none.
func (s *scanner) name(i int) string {
	if !s.is(i, Identifier) && !s.is(i, QuotedIdentifier) {
		return ""
	}
	return s.toks[i].Value
}

// dotted returns the parts of the name at i, and the position after it.
func (s *scanner) dotted(i int) (parts []string, next int) {
	parts = append(parts, s.name(i))
	for s.is(i+1, Dot) && s.name(i+2) != "" {
		i += 2
		parts = append(parts, s.name(i))
	}
	return parts, i + 1
}

// afterParens returns the position after the parentheses that open at i, or i if none do.
func (s *scanner) afterParens(i int) int {
	if !s.is(i, LeftParen) {
		return i
	}
	for depth := 0; i < len(s.toks); i++ {
		if s.is(i, LeftParen) {
			depth++
		} else if s.is(i, RightParen) {
			if depth--; depth == 0 {
				return i + 1
			}
		}
	}
	return i
}

// nested scans the parentheses that open at i, and returns the position after them.
func (s *scanner) nested(i int, b *block) int {
	end := s.afterParens(i)
	if s.depth++; s.depth < maxDepth {
		s.scan(i+1, end, b)
	}
	s.depth--
	return end
}

// scan reads the tokens from i up to end.
func (s *scanner) scan(i, end int, b *block) {
	for i < end {
		switch {
		case b.wantTable && slices.Contains(modifiers, s.word(i)):
			i++
		case b.wantTable:
			b.wantTable = false
			i = s.table(i, b)
		case s.is(i, LeftParen):
			inner := &block{scope: &scope{parent: b.scope}, statement: b.verb == "EXECUTE"}
			source := b.inserted != nil && !b.selects && s.word(i+1) == "SELECT"
			if i = s.nested(i, inner); source { // INSERT INTO t (SELECT ...)
				b.inserted = append(b.inserted, inner.scope.relations...)
			}
		case s.is(i, Comma):
			b.wantTable = b.inTables
			i++
		case s.isParameter(i):
			t := s.toks[i]
			s.names = append(s.names,
				Name{Start: t.Start, End: t.End, Parts: []string{t.Value}, scope: b.scope})
			i++
		case s.word(i) != "":
			i = s.keyword(i, b)
		case s.name(i) != "":
			parts, next := s.dotted(i)
			if len(parts) > 1 && s.is(i, Identifier) && !s.is(i-1, Dot) {
				s.names = append(s.names, Name{Start: s.toks[i].Start,
					End: s.toks[next-1].End, Parts: parts, scope: b.scope})
			}
			i = next
		default:
			i++
		}
	}
}

// keyword handles the word at i, and returns the next position to scan.
func (s *scanner) keyword(i int, b *block) int {
	word, previous := s.word(i), s.word(i-1)
	if b.first == "" {
		b.first = word
	}
	if word == "FROM" && previous != "CONSUME" && slices.Contains(fromValue, b.first) ||
		word == "EXISTS" && (slices.Contains(namedByString, s.word(i-2)) ||
			previous == "NOT" && slices.Contains(namedByString, s.word(i-3))) {
		return i + 1
	}
	if previous == "FOR" { // a locking clause or an index hint
		b.inTables = b.inTables && word != "UPDATE" && word != "SHARE"
		return i + 1
	}
	first := b.verb == "" && (b.statement || !b.selects)
	switch word {
	case "WITH":
		return s.with(i+1, b)
	case "EXECUTE":
		if first && b.statement {
			b.verb = word
		}
	case "INSERT", "REPLACE", "UPDATE", "DELETE":
		if first && b.statement && !b.selects && (word == "UPDATE" || !s.is(i+1, LeftParen)) {
			b.verb, b.inTables = word, word == "UPDATE" || word == "DELETE"
			b.wantTable = s.word(i+1) != "FROM"
		}
	case "SELECT":
		b.statement, b.selects, b.inTables = true, true, false
	case "UNION", "INTERSECT", "EXCEPT":
		b.scope, b.inTables = b.scope.sibling(), false
	case "FROM", "USING":
		if word == "FROM" && b.statement && previous != "DISTINCT" ||
			word == "USING" && b.verb == "DELETE" && !s.is(i+1, LeftParen) {
			if b.verb == "DELETE" { // the names before it only refer to the tables after it
				b.scope.relations = nil
			}
			b.inTables, b.wantTable = true, true
		}
	case "JOIN", "STRAIGHT_JOIN":
		b.wantTable = b.inTables
	case "WHERE", "SET", "GROUP", "HAVING", "ORDER", "LIMIT":
		b.inTables = false
	case "WINDOW":
		b.inTables = b.inTables && s.word(i+2) != "AS"
	case "DUPLICATE", "CONFLICT", "RETURNING":
		if word == "RETURNING" || previous == "ON" && !s.is(i+1, Operator) {
			b.scope = &scope{parent: b.scope, relations: b.inserted}
			b.inTables, b.inserted = false, nil
		}
	case "AS":
		if b.inserted != nil && !b.selects {
			return s.rowAlias(i+1, b)
		}
	case "TABLE", "FLOW", "TOPIC", "TRUNCATE", "DESCRIBE", "ACK", "EXISTS", "CALL":
		if s.is(i+2, Dot) { // the name of an object in a namespace
			_, next := s.dotted(i + 1)
			return next
		}
	}
	return i + 1
}

// with reads the common table expressions that start at i, if there are any.
func (s *scanner) with(i int, b *block) int {
	if s.word(i) == "RECURSIVE" {
		i++
	}
	for s.name(i) != "" {
		as := s.afterParens(i + 1)
		if s.word(as) != "AS" || !s.is(as+1, LeftParen) {
			break
		}
		body := s.toks[i+1 : as] // a list of columns replaces those of the query
		if len(body) == 0 {
			body = s.toks[as+1 : s.afterParens(as+1)]
		}
		b.scope.ctes = append(b.scope.ctes, Relation{name: s.name(i), body: body})
		if i = s.nested(as+1, &block{scope: b.scope.sibling()}); !s.is(i, Comma) {
			break
		}
		i++
	}
	return i
}

// table reads the table, derived table or parenthesized join at i, with its alias.
func (s *scanner) table(i int, b *block) int {
	r, start := Relation{}, i
	switch {
	case s.is(i, LeftParen):
		inner := &block{scope: b.scope.sibling()}
		switch word := s.word(i + 1); {
		case s.word(i-1) == "LATERAL":
			inner.scope = &scope{parent: b.scope}
		case word != "SELECT" && word != "WITH" && word != "VALUES" && word != "TABLE":
			inner = &block{scope: b.scope, inTables: true, wantTable: true}
		}
		i = s.nested(i, inner)
		r.body = s.toks[start:i]
	case s.name(i) == "" || s.word(i) == "FROM":
		return i
	default:
		r.Table, i = s.dotted(i)
		for n := range r.Table {
			r.Table[n] = strings.ToLower(r.Table[n])
		}
		r.name = r.Table[len(r.Table)-1]
		if b.verb == "INSERT" || b.verb == "REPLACE" {
			if !b.inTables {
				b.inserted, s.tables = []Relation{r}, append(s.tables, r.Table)
				return i
			}
		}
		if s.is(i, LeftParen) { // a table function
			i = s.nested(i, &block{scope: &scope{parent: b.scope}})
			r.Table, r.body = nil, s.toks[start:i]
		} else if cte, ok := b.scope.cte(r.name); ok && len(r.Table) == 1 {
			r = cte
		} else {
			s.tables = append(s.tables, r.Table)
		}
	}
	if s.word(i) == "PARTITION" {
		i = s.afterParens(i + 1)
	}
	if s.word(i) == "AS" {
		i = s.alias(i+1, &r)
	} else if !slices.Contains(afterTable, s.word(i)) {
		i = s.alias(i, &r)
	}
	b.scope.relations = append(b.scope.relations, r)
	return i
}

// alias gives r the alias and the list of columns at i, if there are any.
func (s *scanner) alias(i int, r *Relation) int {
	switch {
	case s.is(i, String):
		r.name = s.toks[i].Value
	case s.name(i) != "":
		r.name = s.name(i)
	default:
		return i
	}
	end := s.afterParens(i + 1)
	if end > i+1 && s.word(i+2) != "SELECT" {
		r.Table, r.body = nil, s.toks[i+1:end]
		return end
	}
	return i + 1
}

// rowAlias reads the alias in INSERT ... VALUES (...) AS new, or in INSERT INTO t AS old.
func (s *scanner) rowAlias(i int, b *block) int {
	r := b.inserted[0]
	next := s.alias(i, &r)
	b.inserted = append(b.inserted, r)
	return next
}
