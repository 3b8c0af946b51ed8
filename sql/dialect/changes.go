package dialect

import (
	"strconv"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/internal/records/labels"
	"github.com/kalamdb/kalamdb-go/sql/dialect/ast"
)

const (
	areaHistory = "history"
	wordUndo    = "UNDO"
	wordLabel   = "LABEL"
)

// The rows of the table of kinds that are about the history of rows.
var (
	showChangesInfo = KindInfo{Area: areaHistory, Text: "SHOW CHANGES", Class: Read, Who: whoAll,
		Form:    "SHOW CHANGES [IN t] [LABEL 'label'] [LIMIT n [OFFSET m]]",
		Example: "SHOW CHANGES LABEL 'turn-42'",
		Note: "Lists changes in tables with `HISTORY`, oldest first. LIMIT and OFFSET count from the " +
			"newest. See [history](../data/history.md)."}
	undoChangesInfo = KindInfo{Area: areaHistory, Text: "UNDO CHANGES", Class: Write, Who: whoAll,
		Form:    "UNDO CHANGES LABEL 'label' [SKIP CONFLICTS]",
		Example: "UNDO CHANGES LABEL 'turn-42'",
		Note:    "Reverts the caller's own changes with that label, under the caller's rights."}
)

// acceptChangesStatement is acceptProcedureStatement for SHOW CHANGES and UNDO CHANGES.
func (p *parser) acceptChangesStatement() func() (Kind, Node, error) {
	switch {
	case p.accept(wordShow, "CHANGES"):
		return p.showChanges
	case p.accept(wordUndo):
		return p.undoChanges
	}
	return nil
}

func (p *parser) showChanges() (_ Kind, _ Node, err error) {
	n := &ast.ShowChanges{Limit: -1}
	if p.accept("IN") || p.accept("FROM") {
		n.In, err = p.table(false)
	}
	if err == nil && p.accept(wordLabel) {
		n.Label, err = p.changeLabel()
	}
	if err == nil && p.accept("LIMIT") {
		if n.Limit, err = p.changeCount(); err == nil && p.accept("OFFSET") {
			n.Offset, err = p.changeCount()
		}
	}
	if err != nil {
		return 0, nil, err
	}
	return p.complete(ShowChanges, n)
}

func (p *parser) undoChanges() (_ Kind, _ Node, err error) {
	n := new(ast.UndoChanges)
	if err = p.expect("CHANGES", wordLabel); err == nil {
		n.Label, err = p.changeLabel()
	}
	if err != nil {
		return 0, nil, err
	}
	n.SkipConflicts = p.accept("SKIP", "CONFLICTS")
	return p.complete(UndoChanges, n)
}

func (p *parser) changeLabel() (string, error) {
	at := p.i
	label, err := p.text("a label")
	switch {
	case err != nil:
		return "", err
	case label == "":
		return "", p.at(at, fault.New(fault.InvalidParameter, "the label must not be empty"))
	}
	return label, p.at(at, labels.Check(label))
}

// changeCount consumes the value of LIMIT or OFFSET.
func (p *parser) changeCount() (int64, error) {
	text := p.peek().Text(p.src)
	if p.peek().Kind == String { // a parameter from a driver that sends only text
		text = UnquoteString(text)
	}
	n, err := strconv.ParseUint(text, 10, 31)
	if err != nil {
		return 0, p.failExpected("a number of changes")
	}
	p.i++
	return int64(n), nil
}
