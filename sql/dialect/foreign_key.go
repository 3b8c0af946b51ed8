package dialect

import (
	"strconv"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
)

// startsForeignKey reports whether [CONSTRAINT [name]] FOREIGN KEY comes after some tokens.
func (p *parser) startsForeignKey(after int) bool {
	ahead := *p
	ahead.i += after
	if after > 0 && !p.is("ADD") {
		return false
	}
	if ahead.accept("CONSTRAINT") && !ahead.is("FOREIGN", "KEY") {
		ahead.next()
	}
	return ahead.is("FOREIGN", "KEY")
}

// foreignKey consumes [CONSTRAINT [name]] FOREIGN KEY [name] (column, ...) REFERENCES ... and adds
// the key to p.foreignKeys.
func (p *parser) foreignKey() (err error) {
	k := new(ddl.AddForeignKey)
	if p.accept("CONSTRAINT") && !p.is("FOREIGN") {
		if k.Name, err = p.name("a constraint name"); err != nil {
			return err
		}
	}
	if err := p.expect("FOREIGN", "KEY"); err != nil {
		return err
	}
	if p.peek().Kind != LeftParen {
		if k.IndexName, err = p.name("a foreign key name"); err != nil {
			return err
		}
	}
	if k.Columns, err = p.keyColumns(); err != nil {
		return err
	}
	return p.references(k)
}

// columnReferences consumes REFERENCES ... in the definition of a column.
func (p *parser) columnReferences(column string) error {
	return p.references(&ddl.AddForeignKey{Columns: []string{column}, Inline: true})
}

// references consumes REFERENCES t [(column, ...)] with its actions, and adds the completed key to
// p.foreignKeys.
func (p *parser) references(k *ddl.AddForeignKey) error {
	if err := p.expect("REFERENCES"); err != nil {
		return err
	}
	ref, err := p.table(true)
	k.ParentNamespace, k.Parent = ref.Namespace, ref.Name
	if err == nil && p.peek().Kind == LeftParen {
		k.ParentColumns, err = p.keyColumns()
	}
	for err == nil {
		switch {
		case p.accept("MATCH"): // MySQL ignores it too
			if !p.is("SIMPLE") {
				p.ignored = append(p.ignored, "MATCH has no effect on a foreign key")
			}
			p.next()
		case p.accept("ON", "DELETE"):
			k.OnDelete, err = p.referentialAction()
		case p.is("ON", "UPDATE") && !p.isNow(2) && p.accept("ON", "UPDATE"):
			k.OnUpdate, err = p.referentialAction()
		default:
			if k.NotEnforced = p.accept("NOT", "ENFORCED"); k.NotEnforced {
				p.ignored = append(p.ignored, "a foreign key that is NOT ENFORCED is not stored")
			}
			k.Enforced = !k.NotEnforced && p.accept("ENFORCED")
			p.foreignKeys = append(p.foreignKeys, k)
			return nil
		}
	}
	return err
}

func (p *parser) referentialAction() (ddl.ReferentialAction, error) {
	switch {
	case p.accept("CASCADE"):
		return ddl.Cascade, nil
	case p.accept("RESTRICT"):
		return ddl.Restrict, nil
	case p.accept("SET", "NULL"):
		return ddl.SetNull, nil
	case p.accept("SET", "DEFAULT"):
		return ddl.SetDefaultAction, nil
	case p.accept("NO", "ACTION"):
		return ddl.NoAction, nil
	}
	return "", p.failExpected("CASCADE, RESTRICT, SET NULL or NO ACTION")
}

// isNow reports whether the word some tokens ahead is a name of NOW.
func (p *parser) isNow(ahead int) bool {
	next := *p
	next.i += ahead
	return defaultFuncs[next.word()] != ""
}

// keyColumns consumes (column, ...).
func (p *parser) keyColumns() (names []string, err error) {
	if err := p.expectKind(LeftParen); err != nil {
		return nil, err
	}
	for {
		name, err := p.existingColumn()
		if err != nil {
			return nil, err
		}
		if names = append(names, name); p.acceptKind(RightParen) {
			return names, nil
		}
		if !p.acceptKind(Comma) {
			return nil, p.failExpected("a comma or )")
		}
	}
}

// foreignKeyActions returns the keys that an ALTER TABLE has declared. They come after its other
// actions, as in MySQL.
func (p *parser) foreignKeyActions() (actions []ddl.Action) {
	for _, k := range p.foreignKeys {
		actions = append(actions, k)
	}
	return actions
}

// dropForeignKey consumes [IF EXISTS] name after DROP FOREIGN KEY.
func (p *parser) dropForeignKey() (_ ddl.Action, err error) {
	drop := &ddl.DropForeignKey{IfExists: p.ifExists()}
	drop.Name, err = p.name("a foreign key name")
	return drop, err
}

// counterStart consumes [=] n after the table option AUTO_INCREMENT.
func (p *parser) counterStart() (uint64, error) {
	p.acceptOperator("=")
	at := p.i
	text, err := p.optionValue()
	if err != nil {
		return 0, err
	}
	n, err := strconv.ParseUint(text, 10, 64)
	if err != nil {
		return 0, p.at(at, fault.New(fault.InvalidParameter,
			"option AUTO_INCREMENT must be a whole number that is not negative"))
	}
	return n, nil
}

// setCounter consumes [=] n after AUTO_INCREMENT in ALTER TABLE.
func (p *parser) setCounter() (ddl.Action, error) {
	n, err := p.counterStart()
	return &ddl.SetCounter{Start: n}, err
}
