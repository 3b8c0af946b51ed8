package exec

import (
	"context"
	"errors"
	"strings"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/internal/request/dispatch"
	"github.com/kalamdb/kalamdb-go/core/internal/request/procedure"
	"github.com/kalamdb/kalamdb-go/core/internal/webhook"
	"github.com/kalamdb/kalamdb-go/core/reading"
	"github.com/kalamdb/kalamdb-go/core/replica"
	"github.com/kalamdb/kalamdb-go/core/session"
	"github.com/kalamdb/kalamdb-go/internal/identity/principal"
	"github.com/kalamdb/kalamdb-go/internal/retry"
	"github.com/kalamdb/kalamdb-go/sql/dialect"
)

// webhookCaller is the identity under which the calls of webhooks are scheduled, charged and
// audited. No account can have its id.
var webhookCaller = session.Identity{Caller: "system", Role: ident.RoleService}

var errDuplicateEvent = fault.New(fault.AlreadyApplied, "the event has already been handled")

// CallForWebhook records an event and calls its procedure in one transaction on this node, unless
// the event is already recorded. It is for core/engine.
func (x *Executor) CallForWebhook(ctx context.Context, call *webhook.Call, remote string) error {
	st := &dialect.Statement{Kind: dialect.Call, Node: call, Text: "CALL " + call.Object() + "(?)"}
	req := dispatch.Request{Remote: remote, Called: "webhook " + call.Webhook}
	if call.SigningIn != "" {
		req.Called = "auth.on_sign_in"
	}
	// If a shard leaves this node during the call, the next attempt reaches it on another one.
	const attempts = 10
	backoff := retry.Backoff{Min: 10 * time.Millisecond, Max: time.Second}
	for attempt := 1; ; attempt++ {
		err := x.sessions.Run(ctx, webhookCaller, req.WithParsed(st), discard)
		if !replica.IsElsewhere(err) || attempt == attempts ||
			retry.Sleep(ctx, backoff.Delay(attempt)) != nil {
			return replica.NotForwarded(err)
		}
	}
}

// callForWebhook runs a webhook's procedure with its definer's rights, as when a dba calls it. The
// event's sender is not a user, so it has no rows of its own in per-user tables.
func (r *run) callForWebhook(ctx context.Context, emit Sink, call *webhook.Call) error {
	defer func(id session.Identity) { r.id = id }(r.id)
	r.id = session.Identity{Caller: principal.Visitor, Role: ident.RoleDBA}
	r.forwardable = false // stay on this node, and read other nodes' shards remotely
	args := []argument{{Value: call.Body}}
	res, err := r.callStandalone(ctx, procedure.Key(call.Namespace, call.Name), args)
	if call.Duplicate = errors.Is(err, errDuplicateEvent); call.Duplicate {
		res, err = new(Result), nil
	}
	if err != nil {
		return err
	}
	return emit(res)
}

// recordEvent adds the row of a webhook's event to the writes of the call, and does nothing for
// other calls. Of two concurrent deliveries only one can commit that key. The other one runs again
// like any call after a conflict, and then finds the row.
func (c *invocation) recordEvent(ctx context.Context, s *reading.State) error {
	r := c.caller
	call, ok := r.st.Node.(*webhook.Call)
	if !ok {
		return nil
	}
	if call.SigningIn != "" {
		return webhook.CheckProcedure(c.procedure.FullName(), &c.procedure.Program)
	}
	if err := webhook.CheckEventsTable(s.Catalog, call.Namespace); err != nil {
		return err
	}
	recorder, err := call.Recorder()
	if err != nil {
		return err
	}
	record := invocation{caller: r, procedure: recorder, id: r.id, tx: c.tx}
	_, err = record.runSteps(ctx, s, []argument{
		{Value: value.NewText(call.Webhook)}, {Value: value.NewText(call.IDHash)},
	}, recorder.Steps)
	if fault.Is(err, fault.DuplicateKey) {
		return errDuplicateEvent
	}
	if err != nil {
		return err
	}
	if err := webhook.CheckProcedure(c.procedure.FullName(), &c.procedure.Program); err != nil {
		return fault.New(fault.PreconditionFailed, "%s", fault.From(err).Message)
	}
	return nil
}

// signingIn returns the user for whom auth.on_sign_in is called, or "" for other calls.
func (c *invocation) signingIn() ident.UserID {
	if call, ok := c.caller.st.Node.(*webhook.Call); ok {
		return call.SigningIn
	}
	return ""
}

// addJointWrites adds the new account of a sign-up to the call's transaction, so that it commits
// together with the writes of auth.on_sign_in.
func (c *invocation) addJointWrites(ctx context.Context) error {
	call, ok := c.caller.st.Node.(*webhook.Call)
	if !ok || call.Joint == nil {
		return nil
	}
	joint := call.Joint
	if joint.Included = len(c.tx.Pending().Writes()) > 0; !joint.Included {
		return nil
	}
	writes, err := joint.Plan(ctx)
	if joint.Err = err; err == nil {
		c.tx.AddSystemWrites(writes)
	}
	return err
}

// checkNotSignInProcedure keeps users from calling auth.on_sign_in with somebody else's ids.
func (r *run) checkNotSignInProcedure(p *procedure.Procedure) error {
	if !strings.EqualFold(p.FullName(), r.x.Wiring.Accounts.OnSignIn) ||
		r.id.Role != ident.RoleUser && r.id.As == "" {
		return nil
	}
	return fault.New(fault.PermissionDenied, "procedure %s is auth.on_sign_in, which users can't "+
		"call even with a grant; define another procedure for them", p.FullName())
}
