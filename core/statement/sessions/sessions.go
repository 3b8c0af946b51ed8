// Package sessions has the statements that change a session: USE and SET READ STALENESS.
package sessions

import (
	"context"
	"fmt"

	"github.com/kalamdb/kalamdb-go/commons/system"
	"github.com/kalamdb/kalamdb-go/core/statement"
	"github.com/kalamdb/kalamdb-go/sql/dialect"
	"github.com/kalamdb/kalamdb-go/sql/dialect/ast"
)

// Statements returns the statements about sessions.
func Statements() statement.Table {
	return statement.Table{
		dialect.UseNamespace: {Run: statement.Run(use), Place: statement.Anywhere},
		dialect.SetStaleness: {Run: statement.Run(setStaleness), Place: statement.Anywhere, Local: true},
	}
}

func use(_ context.Context, c *statement.Call, n *ast.UseNamespace) (*statement.Answer, error) {
	if _, ok := c.Rights().Catalog.Namespace(n.Name); !ok && n.Name != system.MySQL {
		return nil, statement.NoNamespace(n.Name)
	}
	return &statement.Answer{
		Message: fmt.Sprintf("using namespace %s", n.Name), Namespace: n.Name,
	}, nil
}

// setStaleness says how old what the session reads may be, from the next statement
// on.
func setStaleness(_ context.Context, _ *statement.Call, n *ast.SetStaleness) (
	*statement.Answer, error,
) {
	message := "reads see every acknowledged write"
	if n.Age != 0 {
		message = fmt.Sprintf("reads may be up to %s old", n.Age)
	}
	return &statement.Answer{Message: message, Staleness: &n.Age}, nil
}
