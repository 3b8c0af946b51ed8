package engine

import (
	"context"

	"github.com/kalamdb/kalamdb-go/core/internal/integrations/model"
)

// ModelOptions configures the calls of named models.
type ModelOptions struct {
	// Hosts lists the hosts that the URL of a model may have, such as "api.example.com" or
	// "*.example.com". If it is empty, no model can be created or called.
	Hosts []string
	// CallsPerHour is how many calls one user may cause. 0 means 1000, and a negative number means no
	// limit. It should be the same on all nodes.
	CallsPerHour int
}

func (e *Engine) openModels(context.Context) error {
	e.models = model.NewService(model.Dependencies{
		Tables: e.tables, Nodes: e.nodes, Sealer: e.storages, Now: e.opts.Now, Logger: e.opts.Logger,
		Hosts: e.opts.Models.Hosts, CallsPerHour: e.opts.Models.CallsPerHour,
		CatchUp: func(ctx context.Context) error { return e.exec.Reader.CatchUpTo(ctx, 0) },
	})
	return nil
}

// ModelCaller is who uses a model of [Host.Models].
type ModelCaller = model.Caller
