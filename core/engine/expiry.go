package engine

import (
	"cmp"
	"context"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	names "github.com/kalamdb/kalamdb-go/commons/system"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/exec"
	"github.com/kalamdb/kalamdb-go/core/internal/tables/expiry"
	"github.com/kalamdb/kalamdb-go/core/job"
	"github.com/kalamdb/kalamdb-go/core/owner"
)

// newExpiry returns the jobs that enforce the table option RETAIN.
func (e *Engine) newExpiry() *expiry.Jobs {
	return expiry.New(expiry.Options{
		DB: e.db, Cold: e.cold, Catalog: e.catalog, Nodes: e.nodes, Now: e.opts.Now,
		Manager: func() *job.Manager { return e.jobs }, Account: e.auth.Target, Exec: e.writeAsServer,
	})
}

func (e *Engine) writeAsServer(
	ctx context.Context, of ident.UserID, sql string, params []value.Value,
) (affected int64, err error) {
	id, request := owner.As(cmp.Or(of, names.RootUser)), exec.Request{SQL: sql, Params: params}
	err = e.route.Run(ctx, id, request, func(r *exec.Result) error {
		affected = r.Affected
		return nil
	})
	return affected, err
}
