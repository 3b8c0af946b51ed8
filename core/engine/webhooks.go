package engine

import (
	"context"

	"github.com/kalamdb/kalamdb-go/core/internal/integrations/webhook"
)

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
