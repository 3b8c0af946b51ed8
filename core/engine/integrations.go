package engine

import (
	"cmp"
	"context"

	"github.com/kalamdb/kalamdb-go/core/internal/accounts/guestkeys"
	"github.com/kalamdb/kalamdb-go/core/internal/integrations/embedfill"
	"github.com/kalamdb/kalamdb-go/core/internal/integrations/model"
	"github.com/kalamdb/kalamdb-go/core/internal/integrations/push"
	"github.com/kalamdb/kalamdb-go/core/internal/webhook"
)

// integrationServices talk to outside services.
type integrationServices struct {
	models   *model.Service
	webhooks *webhook.Receiver
	push     *push.Store
}

// ModelOptions configures the calls of named models.
type ModelOptions struct {
	// Hosts lists the hosts that the URL of a model may have, such as "api.example.com" or
	// "*.example.com". If it is empty, no model can be created or called.
	Hosts []string
	// CallsPerHour is how many calls one user may cause. 0 means 1000, and a negative number means no
	// limit. It should be the same on all nodes.
	CallsPerHour int
	// TokensPerDay is how many tokens of all models one user may cause in a day, in UTC. 0 means no
	// limit. It should be the same on all nodes.
	TokensPerDay int
}

func (e *Engine) openModels(ctx context.Context) error {
	e.models = model.NewService(ctx, model.Dependencies{
		Tables: e.tables, Nodes: e.nodes, Sealer: e.storages, Now: e.opts.Now, Logger: e.opts.Logger,
		Hosts: e.opts.Models.Hosts, CallsPerHour: e.opts.Models.CallsPerHour,
		TokensPerDay: e.opts.Models.TokensPerDay, Account: e.auth.Target,
		CatchUp: func(ctx context.Context) error { return e.exec.Reader.CatchUpTo(ctx, 0) },
	})
	e.addTasks(e.models.SweepEntry())
	e.closers = append(e.closers, e.models.Close)
	return nil
}

// ModelCaller is who uses a model of [Host.Models].
type ModelCaller = model.Caller

// newFiller returns the task that fills the columns with EMBED.
func (e *Engine) newFiller() *embedfill.Filler {
	return embedfill.New(embedfill.Dependencies{
		Tables: e.tables, Machine: e.machine, Catalog: e.catalog, Cold: e.cold, Models: e.models,
		CallsPerHour: e.models.CallsPerHour(), Account: e.auth.Target, TryCommit: e.exec.TryCommit,
		Logger: e.opts.Logger,
	})
}

// WebhookRequest is what the sender of a webhook has posted. Its fields are Header, a function that
// returns a header's value or ""; Body, the raw bytes; and Remote, the sender's address.
type WebhookRequest = webhook.Request

// ReceiveWebhook handles a request to the webhook with the given name. It calls read only if there
// is one. outcome is "handled", "duplicate" or "ping" without an error. With an error, which the
// sender may see, it is "refused" if the request is invalid, and "failed" if it should be repeated.
func (e *Engine) ReceiveWebhook(
	ctx context.Context, name string, read func() (WebhookRequest, error),
) (outcome string, err error) {
	return e.webhooks.Receive(ctx, name, read)
}

func (e *Engine) openWebhooks(context.Context) error {
	e.webhooks = webhook.NewReceiver(webhook.Dependencies{
		Tables: e.tables, Sealer: e.storages, Nodes: e.nodes, Now: e.opts.Now, Logger: e.opts.Logger,
		CatchUp: func(ctx context.Context) error { return e.exec.Reader.CatchUpTo(ctx, 0) },
		Run:     e.callForEvent,
	})
	return nil
}

func (e *Engine) callForEvent(ctx context.Context, call *webhook.Call, remote string) error {
	return e.exec.CallForWebhook(ctx, call, remote)
}

// Push returns the store of push subscriptions, to which the flow step PUSH sends. Its methods
// PublicKey, Subscribe, Unsubscribe, Register and Unregister are those of the route /v1/api/push.
func (e *Engine) Push() *push.Store { return e.push }

func (e *Engine) openPush(context.Context) error {
	e.push = push.New(push.Options{
		Tables: e.tables, Accounts: e.accounts, Nodes: e.nodes, Storages: e.storages,
		Charge: e.limits.Charge, Now: e.opts.Now,
		RefreshTTL: cmp.Or(e.opts.RefreshTTL, guestkeys.DefaultRefreshTTL),
	})
	return nil
}
