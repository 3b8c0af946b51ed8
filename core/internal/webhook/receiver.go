package webhook

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"log/slog"
	"strings"
	"sync"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/remote"
	"github.com/kalamdb/kalamdb-go/core/replica"
	"github.com/kalamdb/kalamdb-go/core/system"
	"github.com/kalamdb/kalamdb-go/internal/privacy"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
)

// Sealer encrypts secrets. core/storage.Registry is one.
type Sealer interface {
	Seal(text, label string) ([]byte, error)
	Unseal(sealed []byte, label string) (string, error)
}

// Dependencies are what a Receiver works with. All are required.
type Dependencies struct {
	Tables *system.Tables
	Sealer Sealer
	Nodes  *remote.Nodes
	// CatchUp waits until this node has all acknowledged definitions.
	CatchUp func(context.Context) error
	// Run records an event and calls the procedure in one transaction.
	Run    func(ctx context.Context, call *Call, remote string) error
	Now    func() time.Time
	Logger *slog.Logger
}

// Receiver handles the requests of senders. It is safe for concurrent use.
type Receiver struct {
	deps Dependencies
	poll *remote.Poll[struct{}, Stats]

	mu     sync.Mutex
	totals Counts
	stats  map[string]*trackedStats // by the name of a webhook that has been defined
}

// NewReceiver returns a Receiver, and registers its call with the other nodes.
func NewReceiver(deps Dependencies) *Receiver {
	r := &Receiver{deps: deps, stats: make(map[string]*trackedStats)}
	r.poll = remote.NewPoll(deps.Nodes, "webhook stats", r.localStats)
	return r
}

// SetSecret checks a secret against d.Verify, and stores it in d in encrypted form.
func (r *Receiver) SetSecret(d *Definition, secret string) (err error) {
	if err := checkNewSecret(d.Verify, secret); err != nil {
		return err
	}
	if _, err = signingKey(d.Verify, secret); err == nil {
		d.Sealed, err = r.deps.Sealer.Seal(secret, d.SealLabel())
	}
	return err
}

// CheckSecret returns an error if this server can't use the webhook's secret.
func (r *Receiver) CheckSecret(d *Definition) error {
	_, err := r.key(d)
	return err
}

func (r *Receiver) key(d *Definition) ([]byte, error) {
	secret, err := r.deps.Sealer.Unseal(d.Sealed, d.SealLabel())
	if err != nil {
		return nil, fault.New(fault.PreconditionFailed, "the secret was encrypted with a different "+
			"storage.credentials_key; set it again with CREATE OR REPLACE WEBHOOK")
	}
	return signingKey(d.Verify, secret)
}

// Receive handles one request to the webhook with the given name. read is called at most once, and
// only if there is such a webhook. The error is meant for the sender: it has no details of the
// database. Its outcome is [Refused] if the request is at fault, and [Failed] if the database is.
func (r *Receiver) Receive(ctx context.Context, name string, read func() (Request, error)) (
	outcome string, err error,
) {
	var d Definition
	var eventName string
	outcome, err = r.receive(ctx, strings.ToLower(name), read, &d, &eventName)
	if err != nil {
		err = replica.NotForwarded(err)
	}
	cause := Describe(err)
	if outcome == Failed && eventName != "" {
		cause += " (" + eventName + ")"
	}
	r.count(&d, outcome, cause)
	if outcome == Failed {
		err = fault.New(fault.CodeOf(err), "the event could not be handled; send it again later. "+
			"The server's operator finds the cause in SHOW WEBHOOKS")
	}
	return outcome, err
}

// receive leaves the webhook's definition in d and the event's name in eventName, as far as it has
// found them.
func (r *Receiver) receive(
	ctx context.Context, name string, read func() (Request, error), d *Definition, eventName *string,
) (outcome string, err error) {
	if outcome, err := r.find(ctx, name, d); err != nil {
		return outcome, err
	}
	request, err := read()
	if err != nil {
		return Refused, err
	}
	// The body may have taken minutes, in which a leaked secret was replaced.
	if outcome, err := r.find(ctx, name, d); err != nil {
		return outcome, err
	}
	key, err := r.key(d)
	if err != nil {
		return Failed, err
	}
	e, err := schemes[d.Verify].verify(key, request, r.deps.Now())
	if err != nil {
		return Refused, err
	}
	if e.isPing {
		return Ping, nil
	}
	hash := sha256.Sum256([]byte(e.id))
	call := &Call{Webhook: d.Name, IDHash: hex.EncodeToString(hash[:]),
		Body: value.NewText(string(e.body))}
	call.Namespace, call.Name = d.Namespace, d.Procedure
	*eventName = e.name(call.IDHash)
	if err := r.deps.Run(ctx, call, request.Remote); err != nil {
		return Failed, err
	}
	if call.Duplicate {
		return Duplicate, nil
	}
	return Handled, nil
}

var errNotFound = fault.New(fault.NotFound,
	"there is no webhook at this address; a dba can add one with CREATE WEBHOOK")

// find reads the latest acknowledged definition into d.
func (r *Receiver) find(ctx context.Context, name string, d *Definition) (outcome string, _ error) {
	if !ident.IsPlainName(name) {
		return Refused, errNotFound
	}
	if err := r.deps.CatchUp(ctx); err != nil {
		return Failed, err
	}
	*d = Definition{}
	switch seq, err := r.deps.Tables.Get(catalog.KeptWebhooks, name, d); {
	case err != nil:
		return Failed, err
	case seq == 0:
		return Refused, errNotFound
	}
	return "", nil
}

// Describe returns an error as the operator sees it, or "" for nil. Values from the event are left
// out, because no erasure reaches the log.
func Describe(err error) string {
	if err == nil {
		return ""
	}
	e := fault.From(err)
	message := e.Message
	if privacy.QuotesValues(err) {
		place, _, _ := strings.Cut(message, ": ")
		message, _, _ = strings.Cut(fault.From(privacy.ConcealValues(err, "the event")).Message, "; ")
		if strings.HasPrefix(place, "procedure ") {
			message = place + ": " + message
		}
	}
	return string(e.Code) + ": " + message
}
