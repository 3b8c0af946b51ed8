package dialect

import (
	"strings"

	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/dialect/ast"
)

// columnDefinition consumes a column of ALTER TABLE with its position. It also returns the actions
// that follow from the position and from clauses such as UNIQUE and CHECK.
func (p *parser) columnDefinition() (c ddl.Column, implied []ddl.Action, err error) {
	b := tableBuilder{parser: p, n: &ast.CreateTable{}}
	if err := b.column(); err != nil {
		return c, nil, err
	}
	c = b.n.Columns[0]
	if p.is("FIRST") || p.is("AFTER") {
		move := &ddl.MoveColumn{Name: c.Name}
		if p.accept("AFTER") {
			if move.After, err = p.existingColumn(); err != nil {
				return c, nil, err
			}
		} else {
			p.next()
		}
		implied = append(implied, move)
	}
	if b.hasKey {
		implied = append(implied, &ddl.AddPrimaryKey{Columns: b.keys})
	}
	for i := range b.indexes {
		implied = append(implied, b.indexes[i].addIndex())
	}
	for _, check := range b.checks {
		implied = append(implied, &ddl.AddCheck{Name: check.name,
			Expr: b.plain(check.first, check.last), Identifiers: b.namesIn(check)})
	}
	return c, implied, nil
}

func (p *parser) addColumn(ifNotExists bool) ([]ddl.Action, error) {
	c, implied, err := p.columnDefinition()
	if err == nil && ifNotExists && len(implied) > 0 {
		return nil, p.unsupported("ADD COLUMN IF NOT EXISTS cannot have a position or a " +
			"constraint; remove IF NOT EXISTS, or use a separate statement")
	}
	return append([]ddl.Action{&ddl.AddColumn{Column: c, IfNotExists: ifNotExists}}, implied...), err
}

// changeColumn consumes [COLUMN] old new definition.
func (p *parser) changeColumn() ([]ddl.Action, error) {
	p.accept("COLUMN")
	from, err := p.existingColumn()
	if err != nil {
		return nil, err
	}
	return p.modifyColumn(from)
}

// modifyColumn consumes the new definition of a column. from is its current name, or "" if the
// definition has that name.
func (p *parser) modifyColumn(from string) (actions []ddl.Action, err error) {
	c, implied, err := p.columnDefinition()
	if from != "" && from != c.Name {
		actions = append(actions, &ddl.RenameColumn{From: from, To: c.Name, Label: c.Label})
	}
	return append(append(actions, &ddl.ModifyColumn{Column: c}), implied...), err
}

// startsAddPrimaryKey reports whether ADD [CONSTRAINT [name]] PRIMARY KEY comes next.
func (p *parser) startsAddPrimaryKey() bool {
	ahead := *p
	if !ahead.accept("ADD") {
		return false
	}
	if ahead.accept("CONSTRAINT") && !ahead.is("PRIMARY", "KEY") {
		ahead.next()
	}
	return ahead.is("PRIMARY", "KEY")
}

// addPrimaryKey consumes ADD [CONSTRAINT [name]] PRIMARY KEY [name] (column, ...). As in MySQL, the
// names are not stored.
func (p *parser) addPrimaryKey() (ddl.Action, error) {
	for !p.accept("PRIMARY", "KEY") {
		p.next()
	}
	if kind := p.peek().Kind; kind == QuotedIdentifier || kind == Identifier && !p.is("USING") {
		p.next()
	}
	if err := p.using(); err != nil {
		return nil, err
	}
	b := tableBuilder{parser: p, n: &ast.CreateTable{}}
	if err := b.primaryKey(); err != nil {
		return nil, err
	}
	return &ddl.AddPrimaryKey{Columns: b.keys, Parts: b.keyParts}, p.using()
}

// startsTableOption reports whether an option in MySQL's form comes next. Several of them may
// follow each other without commas.
func (p *parser) startsTableOption() bool {
	switch word := p.word(); word {
	case "COMMENT", "DEFAULT", "CHARACTER", "CHARSET", "COLLATE", "CONVERT", "ALGORITHM", "LOCK",
		"FORCE", "AUTO_INCREMENT":
		return true
	default:
		return foreignOptions[strings.ToLower(word)]
	}
}

// alterTableOption consumes one option for which startsTableOption is true.
func (p *parser) alterTableOption() ([]ddl.Action, error) {
	word := p.word()
	switch word {
	case "DEFAULT", "CHARACTER", "CHARSET", "COLLATE", "CONVERT":
		return p.setCollation()
	case "COMMENT":
		p.next()
		p.acceptOperator("=")
		comment, err := p.text("a comment")
		return []ddl.Action{&ddl.SetOptions{Comment: &comment}}, err
	}
	p.next()
	if word != "FORCE" {
		p.acceptOperator("=")
		if _, err := p.optionValue(); err != nil {
			return nil, err
		}
	}
	p.warn("%s is accepted for compatibility and has no effect", word)
	return nil, nil
}

// setCollation consumes [CONVERT TO | DEFAULT] [CHARACTER SET name] [[DEFAULT] COLLATE name].
func (p *parser) setCollation() (_ []ddl.Action, err error) {
	set := &ddl.SetCollation{Convert: p.accept("CONVERT", "TO")}
	var charset, collation string
	p.accept("DEFAULT")
	if p.accept("CHARACTER", "SET") || p.accept("CHARSET") {
		p.acceptOperator("=")
		if charset, err = p.optionValue(); err != nil {
			return nil, err
		}
	}
	if p.accept("COLLATE") || p.accept("DEFAULT", "COLLATE") {
		p.acceptOperator("=")
		if collation, err = p.optionValue(); err != nil {
			return nil, err
		}
	}
	if charset == "" && collation == "" {
		return nil, p.failExpected("CHARACTER SET or COLLATE")
	}
	set.Collation = ddl.ResolveCollation(charset, collation)
	return []ddl.Action{set}, nil
}
