// Package processes has the statements about statements that run: SHOW PROCESSLIST and KILL QUERY.
package processes

import (
	"context"
	"fmt"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/system"
	"github.com/kalamdb/kalamdb-go/core/access"
	"github.com/kalamdb/kalamdb-go/core/activity"
	"github.com/kalamdb/kalamdb-go/core/statement"
	"github.com/kalamdb/kalamdb-go/sql/dialect"
	"github.com/kalamdb/kalamdb-go/sql/dialect/ast"
)

// Statements returns the statements about what runs. Everybody sees and ends their own.
func Statements(b *activity.Board) statement.Table {
	return statement.Table{
		dialect.ShowProcesses: {Run: statement.RowsOf(system.Processes), Local: true},
		dialect.KillQuery: {Run: statement.Run(board{b}.kill), Local: true,
			Serves: statement.Of(func(n *ast.KillQuery) ident.NodeID { return n.ID.Node() })},
	}
}

type board struct{ *activity.Board }

// kill ends a statement. One of somebody else is as one that does not run.
func (b board) kill(ctx context.Context, c *statement.Call, n *ast.KillQuery) (
	*statement.Answer, error,
) {
	of, ok := b.Kill(n.ID, func(of ident.UserID) bool {
		return of == c.ID.Caller || access.Manages(c.ID.Role)
	})
	if !ok {
		return nil, fault.New(fault.NotFound,
			"statement %q is not running; see SHOW PROCESSLIST", n.ID)
	}
	if of != c.ID.Caller {
		c.ActedFor(ctx, of)
	}
	return &statement.Answer{Message: fmt.Sprintf("statement %s cancelled", n.ID)}, nil
}
