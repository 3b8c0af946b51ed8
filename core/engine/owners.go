package engine

import (
	"context"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/exec"
	"github.com/kalamdb/kalamdb-go/core/internal/owners/bulk"
	"github.com/kalamdb/kalamdb-go/core/job"
)

// openBulkJobs returns the kinds of jobs that change the rows of all owners.
func (e *Engine) openBulkJobs() []job.Kind {
	e.bulk = bulk.New(bulk.Options{
		Tables: e.tables, Catalog: e.catalog, Nodes: e.nodes, Gen: e.gen, Now: e.opts.Now,
		Manager: func() *job.Manager { return e.jobs }, Account: e.auth.Target,
		Run: func(ctx context.Context, st *bulk.Statement, step *bulk.Step) error {
			return e.exec.RunStep(ctx, st, step)
		},
	})
	return e.bulk.Kinds()
}

// serveOwners enables profiles, ns.@members.t and ns.*.t.
func (e *Engine) serveOwners() {
	var holds func(ident.ShardID) bool
	if e.InCluster() {
		holds = e.log.Holds
	}
	e.members.Connect(e.catalog, e.nodes, holds, e.opts.Logger)
	e.exec.ServeOwners(exec.OwnerServices{
		Nodes: e.nodes, Members: e.members, Jobs: e.bulk,
	})
}
