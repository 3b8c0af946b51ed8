package dialect

import (
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/system"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/dialect/ast"
)

// In MySQL mode a database is a namespace with compatibility = 'mysql'.

// acceptDatabase consumes DATABASE or SCHEMA in MySQL mode.
func (p *parser) acceptDatabase() bool {
	return p.mysql && (p.accept("DATABASE") || p.accept("SCHEMA"))
}

// acceptMySQLDatabase consumes the name of the database mysql in MySQL mode.
func (p *parser) acceptMySQLDatabase() bool {
	ok := p.mysql && strings.EqualFold(p.peek().Name(p.src), system.MySQL)
	if ok {
		p.i++
	}
	return ok
}

// createDatabase reads [IF NOT EXISTS] name [STRICT] [options] of CREATE DATABASE.
func (p *parser) createDatabase() (_ Kind, _ Node, err error) {
	n := &ast.CreateNamespace{IfNotExists: p.ifNotExists()}
	if p.acceptMySQLDatabase() { // a dump of all databases has this statement
		n.Name = system.MySQL
	} else if n.Name, err = p.ownNamespace(); err != nil {
		return 0, nil, err
	}
	n.Strict = p.accept("STRICT")
	n.Options = map[string]string{ddl.OptionCompatibility: ddl.CompatibilityMySQL}
	if err := p.databaseOptions(n.Options); err != nil {
		return 0, nil, err
	}
	return p.complete(CreateNamespace, n)
}

// alterDatabase reads [name] options of ALTER DATABASE.
func (p *parser) alterDatabase() (_ Kind, _ Node, err error) {
	n := &ast.AlterNamespace{Set: make(map[string]string)}
	switch p.word() {
	case "DEFAULT", "CHARACTER", "CHARSET", "COLLATE": // the current database
	default:
		if n.Name, err = p.ownNamespace(); err != nil {
			return 0, nil, err
		}
	}
	if err := p.databaseOptions(n.Set); err != nil {
		return 0, nil, err
	}
	if len(n.Set) == 0 {
		return 0, nil, p.failExpected("CHARACTER SET or COLLATE")
	}
	return p.complete(AlterNamespace, n)
}

// dropDatabase reads [IF EXISTS] name of DROP DATABASE, which also drops the tables.
func (p *parser) dropDatabase() (_ Kind, _ Node, err error) {
	n := &ast.DropNamespace{IfExists: p.ifExists(), Cascade: true}
	if n.Name, err = p.ownNamespace(); err != nil {
		return 0, nil, err
	}
	return p.complete(DropNamespace, n)
}

// databaseOptions consumes the remaining tokens, and stores the collation that they select.
func (p *parser) databaseOptions(options map[string]string) error {
	for p.i < len(p.toks) {
		p.accept("DEFAULT")
		option := p.word()
		if !p.accept("CHARACTER", "SET") && !p.accept("CHARSET") && !p.accept("COLLATE") &&
			!p.accept("ENCRYPTION") {
			return p.failExpected("CHARACTER SET, COLLATE or the end of the statement")
		}
		p.acceptOperator("=")
		at := p.i
		text, err := p.optionValue()
		if err != nil {
			return err
		}
		switch text = strings.ToLower(text); {
		case option == "COLLATE":
			options[ddl.OptionCollation] = text
		case option == "ENCRYPTION" && text != "n":
			return p.at(at, fault.New(fault.Unsupported,
				"ENCRYPTION is not supported; remove the option and use an encrypted disk"))
		case option != "ENCRYPTION":
			if !strings.HasPrefix(text, "utf8") {
				p.warn("%s has no effect: text is always UTF-8", fault.Excerpt(text, maxExcerpt))
			}
			if _, given := options[ddl.OptionCollation]; !given {
				options[ddl.OptionCollation] = ddl.DefaultCollation
			}
		}
	}
	return nil
}
