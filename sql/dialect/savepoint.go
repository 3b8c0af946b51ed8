package dialect

import (
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/sql/dialect/ast"
)

const (
	wordSavepoint = "SAVEPOINT"
	wordRelease   = "RELEASE"

	maxSavepointName = 64 // bytes
)

var (
	savepointInfo = KindInfo{Area: areaTx, Text: "SAVEPOINT", Who: whoAll, Class: Transaction,
		Form: "SAVEPOINT name", Example: "SAVEPOINT before_import",
		Note: "It must be inside a transaction, and replaces a savepoint of the same name."}
	rollbackToSavepointInfo = KindInfo{Area: areaTx, Text: "ROLLBACK TO SAVEPOINT", Who: whoAll,
		Class: Transaction, Form: "ROLLBACK [WORK] TO [SAVEPOINT] name",
		Example: "ROLLBACK TO SAVEPOINT before_import",
		Note:    "It undoes the writes since the savepoint, which remains valid."}
	releaseSavepointInfo = KindInfo{Area: areaTx, Text: "RELEASE SAVEPOINT", Who: whoAll,
		Class: Transaction, Form: "RELEASE SAVEPOINT name",
		Example: "RELEASE SAVEPOINT before_import"}
)

// acceptSavepointStatement consumes the keywords of a statement about a savepoint and returns its
// kind, or 0 if there is none.
func (p *parser) acceptSavepointStatement() Kind {
	switch {
	case p.accept(wordSavepoint):
		return Savepoint
	case p.accept(wordRelease, wordSavepoint):
		return ReleaseSavepoint
	case p.accept(wordRollback, "TO"), p.accept(wordRollback, "WORK", "TO"),
		p.accept(wordRollback, "TRANSACTION", "TO"):
		if p.i+1 < len(p.toks) {
			p.accept(wordSavepoint)
		}
		return RollbackToSavepoint
	}
	return 0
}

func (p *parser) savepoint(kind Kind) (Kind, Node, error) {
	name, err := p.name("a savepoint name")
	if err != nil {
		return 0, nil, err
	}
	if len(name) > maxSavepointName {
		return 0, nil, p.at(p.i-1, fault.New(fault.InvalidParameter,
			"a savepoint name must be at most %d bytes long", maxSavepointName))
	}
	name = strings.ToLower(name)
	switch kind {
	case RollbackToSavepoint:
		return p.complete(kind, &ast.RollbackToSavepoint{Name: name})
	case ReleaseSavepoint:
		return p.complete(kind, &ast.ReleaseSavepoint{Name: name})
	}
	return p.complete(kind, &ast.Savepoint{Name: name})
}
