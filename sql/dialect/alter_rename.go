package dialect

import (
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/dialect/ast"
)

const wordRename = "RENAME"

// maxListedTables bounds the tables of one RENAME TABLE or DROP TABLE.
const maxListedTables = 500

// renameTables reads RENAME TABLE a TO b, ....
func (p *parser) renameTables() (Kind, Node, error) {
	p.next()
	if !p.accept("TABLE") && !p.accept("TABLES") {
		if p.is("USER") || p.is("DATABASE") || p.is("NAMESPACE") {
			return 0, nil, p.refuse("RENAME "+p.word(), "")
		}
		return 0, nil, p.failExpected("TABLE")
	}
	n := &ast.RenameTables{}
	for more := true; more; more = p.acceptKind(Comma) {
		from, err := p.listedTable(len(n.Renames))
		if err == nil {
			err = p.expect("TO")
		}
		if err != nil {
			return 0, nil, err
		}
		to, err := p.table(true)
		if err != nil {
			return 0, nil, err
		}
		n.Renames = append(n.Renames, ast.TableRename{From: from, To: to, Label: p.lastLabel()})
	}
	return p.complete(RenameTable, n)
}

// dropTables reads the rest of DROP TABLE a, b, ... after the first table.
func (p *parser) dropTables(first *ast.DropTable) (Kind, Node, error) {
	n := &ast.DropTables{Kind: first.Kind, IfExists: first.IfExists,
		Tables: []ast.TableRef{{Namespace: first.Namespace, Name: first.Name}}}
	for p.acceptKind(Comma) {
		ref, err := p.listedTable(len(n.Tables))
		if err != nil {
			return 0, nil, err
		}
		n.Tables = append(n.Tables, ref)
	}
	_ = p.accept("CASCADE") || p.accept("RESTRICT") // without effect, as in MySQL
	return p.complete(DropTable, n)
}

// listedTable consumes the next table of a list that already has some.
func (p *parser) listedTable(listed int) (ast.TableRef, error) {
	if listed == maxListedTables {
		return ast.TableRef{}, p.fail(fault.InvalidParameter,
			"a statement can list at most %d tables; split it into several", maxListedTables)
	}
	return p.table(true)
}

// rename consumes the rest of a RENAME action, which is about the table, an index or a column.
func (p *parser) rename() (ddl.Action, error) {
	second := *p
	second.next()
	switch kind := second.peek().Kind; {
	case p.accept("TO"), p.accept("AS"),
		!p.is("COLUMN") && (kind == 0 || kind == Comma || kind == Dot):
		to, err := p.table(true)
		if err != nil {
			return nil, err
		}
		return &ddl.RenameTable{To: ddl.TablePath(to), Label: p.lastLabel()}, nil
	case second.is("TO") || !p.accept("INDEX") && !p.accept("KEY"): // a column may be called index
		return p.renameColumn()
	}
	rename := &ddl.RenameIndex{}
	var err error
	if rename.From, err = p.indexName(); err == nil {
		err = p.expect("TO")
	}
	var to indexDef
	if err == nil {
		err = p.newIndexName(&to)
	}
	rename.To, rename.Label = to.name, to.label
	return rename, err
}
