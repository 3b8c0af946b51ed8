package dialect

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
)

// declaredAs returns MySQL's spelling of a type if t does not imply it, and "" otherwise. written
// is the type's name in the statement, and name the one that it is a synonym of.
func declaredAs(t ddl.Type, written, name string, args []int) string {
	switch written {
	case "MEDIUMINT", "TINYTEXT", "MEDIUMTEXT", "LONGTEXT", "TINYBLOB", "MEDIUMBLOB", "LONGBLOB":
		if t.Length == 0 {
			return strings.ToLower(written)
		}
	}
	switch {
	case name == "CHAR", name == "BINARY":
		return fmt.Sprintf("%s(%d)", strings.ToLower(name), t.Length)
	case len(args) != 1:
	case t.Kind == value.Int8 && args[0] == 1: // drivers read it as a boolean
		return "tinyint(1)"
	case args[0] == ddl.SecondDigits && t.Kind >= value.Time && t.Kind <= value.Timestamp:
		return strings.ToLower(t.Kind.SQL()) + "(6)"
	}
	return ""
}

// restrictedType consumes YEAR, BIT[(n)] or SET('a', ...).
func (b *tableBuilder) restrictedType() (ddl.Type, error) {
	at, name := b.i, b.word()
	if b.next(); name == "SET" {
		members, err := b.labels()
		if err != nil {
			return ddl.Type{}, err
		}
		t, err := ddl.SetType(members)
		return t, b.at(at, err)
	}
	args, err := b.typeArguments()
	switch {
	case err != nil:
		return ddl.Type{}, err
	case name == "YEAR" && (args == nil || slices.Equal(args, []int{4})):
		return ddl.Type{Kind: value.Int16, Declared: "year",
			Restriction: &ddl.Restriction{Year: true}}, nil
	case name == "YEAR":
		return ddl.Type{}, b.at(at, fault.New(fault.InvalidParameter,
			"type YEAR always has 4 digits; remove the length"))
	}
	if args == nil {
		args = []int{1}
	}
	if len(args) > 1 || args[0] < 1 || args[0] > 64 {
		return ddl.Type{}, b.at(at, fault.New(fault.InvalidParameter,
			"type BIT requires a length of 1 to 64 bits"))
	}
	return ddl.Type{Kind: value.Uint64, Declared: fmt.Sprintf("bit(%d)", args[0]),
		Restriction: &ddl.Restriction{Bits: args[0]}}, nil
}

// roundedFloat returns the type FLOAT(digits, decimals) or DOUBLE(digits, decimals).
func roundedFloat(k value.Kind, digits, decimals int) (ddl.Type, error) {
	const maxDigits = 255
	if digits < 1 || digits > maxDigits || decimals > min(digits, ddl.MaxScale) {
		return ddl.Type{}, fault.New(fault.InvalidParameter, "type %s(m, d) requires 1 to %d digits, "+
			"of which at most %d are decimals", k.SQL(), maxDigits, ddl.MaxScale)
	}
	return ddl.Type{Kind: k, Restriction: &ddl.Restriction{Digits: digits, Decimals: decimals},
		Declared: fmt.Sprintf("%s(%d,%d)", strings.ToLower(k.SQL()), digits, decimals)}, nil
}

// textRules holds the clauses CHARACTER SET and COLLATE of a column or a table.
type textRules struct {
	charset, collation string // in lower case
	binary             bool   // the attribute BINARY of a column
	enforced           bool
}

// textRule consumes the name of a character set, or that of a collation and ENFORCED.
func (p *parser) textRule(r *textRules, isCollation bool) error {
	name, err := p.optionValue()
	if name = strings.ToLower(name); isCollation {
		r.collation, r.enforced = name, p.accept("ENFORCED")
	} else {
		r.charset = name
	}
	return err
}

// resolved returns the collation that the clauses select, or "" if there are none.
func (r *textRules) resolved() string {
	if r.binary && r.collation == "" {
		return ddl.ResolveCollation("", cmp.Or(r.charset, "utf8mb4")+"_bin")
	}
	return ddl.ResolveCollation(r.charset, r.collation)
}

// warnings returns what to report if the clauses are not enforced.
func (r *textRules) warnings() (list []string) {
	for _, name := range []string{r.charset, r.collation} {
		if name != "" && !r.enforced &&
			(!strings.HasPrefix(name, "utf8") || strings.HasSuffix(name, "_ci")) {
			list = append(list, fault.Excerpt(name, maxExcerpt)+" has no effect: text is always "+
				"UTF-8, and comparisons are case-sensitive; to change that, write COLLATE name ENFORCED")
		}
	}
	return list
}

// applyRules gives the column the collation that its clauses select. Whether it applies without
// ENFORCED depends on the table; see [ddl.Table.InheritCollation].
func (b *columnBuilder) applyRules() {
	t := &b.c.Type
	if t.Kind != value.Text && t.Kind != value.Enum && !b.rules.enforced {
		if b.rules.collation != "" {
			b.ignored = append(b.ignored, "COLLATE has no effect on "+b.c.Name+", which is not text")
		}
		return
	}
	t.Collation, t.Collated = b.rules.resolved(), b.rules.enforced
	b.noteCollationWarnings(&b.rules)
}

func (p *parser) noteCollationWarnings(r *textRules) {
	for _, warning := range r.warnings() {
		if !slices.Contains(p.collationWarnings, warning) {
			p.collationWarnings = append(p.collationWarnings, warning)
		}
	}
}

// generated consumes (expression) [VIRTUAL | STORED] after AS, which is at a token.
func (b *columnBuilder) generated(at int) error {
	if b.c.Generated != nil {
		return b.at(at, fault.New(fault.InvalidSQL, "this clause is specified twice; remove one"))
	}
	if b.is("IDENTITY") {
		return b.unsupported("IDENTITY is not supported; use AUTO_INCREMENT")
	}
	e, err := b.enclosedExpression("a generated column")
	if err != nil {
		return err
	}
	b.c.Generated = b.generatedBy(e)
	b.c.Generated.Stored = !b.accept("VIRTUAL") && b.accept("STORED")
	return nil
}

func (b *tableBuilder) generatedBy(e pendingCheck) *ddl.Generated {
	return &ddl.Generated{Expr: b.plain(e.first, e.last), Dialect: ddl.CheckDialect(),
		Names: slices.Compact(slices.Sorted(slices.Values(b.namesIn(e))))}
}

// enclosedExpression consumes an expression in parentheses, which the query engine will interpret,
// and returns the tokens between them.
func (b *tableBuilder) enclosedExpression(place string) (e pendingCheck, err error) {
	if err := b.expectKind(LeftParen); err != nil {
		return e, err
	}
	if b.peek().Kind == RightParen {
		return e, b.failExpected("an expression")
	}
	e.first = b.i
	for depth := 1; depth > 0; b.next() {
		switch t := b.peek(); t.Kind {
		case 0:
			return e, b.failExpected(") after the expression")
		case LeftParen:
			depth++
		case RightParen:
			depth--
		case Parameter, Variable:
			return e, b.unsupported("%s is not allowed in %s; use a literal value",
				fault.Excerpt(t.Text(b.src), maxExcerpt), place)
		}
	}
	e.last = b.i - 1
	return e, nil
}
