package engine

import (
	"context"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/exec"
	"github.com/kalamdb/kalamdb-go/sql/dialect"
	"github.com/kalamdb/kalamdb-go/sql/result"
)

// Description lists the parameters and result columns of a statement.
type Description = exec.Description

// Describe returns the parameters and columns of the one statement in req.SQL, without running it.
// It fails for a syntax error or an unknown name. Errors that depend on the parameters or on the
// caller's rights are left to [Engine.Execute], and the description then has no columns.
func (e *Engine) Describe(ctx context.Context, id Identity, req Request) (Description, error) {
	if err := e.CountRequest(id); err != nil {
		return Description{}, err
	}
	return e.exec.Describe(ctx, id, req,
		func(ctx context.Context, st *dialect.Statement, env *result.Env) (Description, error) {
			d, err := e.sql.Describe(ctx, st, env)
			return Description(d), err
		})
}

// AuthorizeKill reports whether a caller may end a connection of owner, or its running statement.
// If the connection is another user's, it notes that in the audit log, with the address remote.
func (e *Engine) AuthorizeKill(
	ctx context.Context, id Identity, owner ident.UserID, remote string,
) (bool, error) {
	return e.exec.AuthorizeKill(ctx, id, owner, remote)
}
