package httpapi

import (
	"bytes"
	"context"
	"net/http"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/wire"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/internal/memory"
	"github.com/kalamdb/kalamdb-go/server/caller"
)

const (
	pathWebhooks    = "/v1/hooks/"
	maxWebhookBytes = 4 << 20
)

// webhookReceiver is an Engine with incoming webhooks. core/engine.Engine is one.
type webhookReceiver interface {
	ReceiveWebhook(ctx context.Context, name string, read func() (engine.WebhookRequest, error)) (
		outcome string, err error)
}

// webhook serves POST /v1/hooks/name. The signature is the credential, so any others are ignored,
// and the request's memory and slot count against the sender's address.
func (a *API) webhook(x *exchange) error {
	receiver, ok := x.Engine.(webhookReceiver)
	if !ok {
		return fault.New(fault.Unsupported, "this server does not support webhooks")
	}
	x.memory.Open(x.Memory, memory.PayerOf(x.payer().User, ident.RoleUser, ""))
	defer x.memory.Close()
	outcome, err := receiver.ReceiveWebhook(x.statementContext(),
		strings.TrimPrefix(x.r.URL.Path, pathWebhooks),
		func() (engine.WebhookRequest, error) { return a.readWebhook(x) })
	switch {
	case err == nil:
		return a.ok(x, struct {
			Status  wire.Status `json:"status"`
			Outcome string      `json:"outcome"`
		}{wire.Success, outcome})
	case outcome != "failed":
		return err
	}
	status := http.StatusInternalServerError // some senders give up after a 4xx
	if fault.CodeOf(err).Info().Retryable {
		status = http.StatusServiceUnavailable
	}
	a.fail(x.w, x.r, status, err, a.took(x.start))
	return nil
}

func (a *API) readWebhook(x *exchange) (engine.WebhookRequest, error) {
	request := engine.WebhookRequest{
		Header: x.r.Header.Get, Remote: caller.Address(x.Callers.Client(x.r)),
	}
	x.r.Header.Del("Content-Type") // it is not signed, and senders differ
	limit := min(maxWebhookBytes, a.opts.MaxBodyBytes)
	err := withBody(x, limit, func(body []byte) error {
		err := x.memory.Grow(int64(len(body)))
		if err == nil {
			request.Body = bytes.Clone(body)
		}
		return err
	})
	if fault.Is(err, fault.PayloadTooLarge) {
		err = fault.New(fault.PayloadTooLarge,
			"the body is larger than %d bytes; have the sender leave out such events", limit)
	}
	return request, err
}
