package ws

import (
	"cmp"
	"context"
	"encoding/json"
	"runtime/debug"
	"slices"
	"strings"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/commons/wire"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/replica"
	"github.com/kalamdb/kalamdb-go/core/session"
	"github.com/kalamdb/kalamdb-go/internal/fair"
	"github.com/kalamdb/kalamdb-go/internal/identity/lanpeer"
	"github.com/kalamdb/kalamdb-go/live"
	"github.com/kalamdb/kalamdb-go/server/caller"
	"github.com/kalamdb/kalamdb-go/server/sqljson"
	"github.com/kalamdb/kalamdb-go/sql/dialect"
)

// maxIDBytes bounds the ids that a client gives to subscriptions and queries.
const maxIDBytes = 256

// handleSafely handles a message, and sends the client any error; a panic is reported as INTERNAL.
func (c *conn) handleSafely(msg []byte) {
	defer func() {
		if p := recover(); p != nil {
			c.send(c.currentDialect().appendError(nil, "", c.panicked(p)))
		}
	}()
	c.unknown = nil
	if id, err := c.handle(msg); err != nil {
		err = replica.NotForwarded(err)
		c.logFailure(c.upgradeID, err)
		c.send(c.currentDialect().appendError(nil, id, err, wire.Warnings(c.unknown)...))
	}
}

func (c *conn) panicked(p any) error {
	c.srv.opts.Logger.Error("panic in a websocket message",
		"request_id", c.upgradeID, "trace_id", c.trace.ID(), "panic", p, "stack", string(debug.Stack()))
	return fault.New(fault.Internal, "internal error; see the server's log for details")
}

// logFailure logs err if it is the server's fault, since the client gets no details.
func (c *conn) logFailure(requestID string, err error) {
	if code := fault.CodeOf(err); code == fault.Internal || code == fault.Corruption {
		c.srv.opts.Logger.Error("request failed", "path", wire.PathWS, "request_id", requestID,
			"trace_id", c.trace.ID(), "error", err)
	}
}

// decode decodes msg into m, and stores unrecognized members in c.unknown for the
// reply's warnings. msg must have passed wire.DecodeStrict.
func (c *conn) decode(msg []byte, m any) error {
	defer c.takeTurn(msg)()
	if err := c.chargeMessage(msg); err != nil {
		return err
	}
	err := wire.Decode(msg, m)
	if err == nil {
		c.unknown = wire.FindUnknown(msg, m)
	}
	return err
}

// handle executes one client message. The caller sends an error to the client, with
// id if it concerns a subscription; the connection stays open.
func (c *conn) handle(msg []byte) (id string, err error) {
	var env wire.Envelope
	endTurn := c.takeTurn(msg)
	err = wire.DecodeStrict(msg, &env)
	if endTurn(); err != nil {
		return "", err
	}
	switch env.Type {
	case wire.TypePing:
		if err := c.decode(msg, &wire.Ping{}); err != nil {
			return "", err
		}
		return "", c.sendJSON(wire.Pong{
			Type: wire.TypePong, Warnings: wire.ListOf(wire.Warnings(c.unknown)),
		})
	case wire.TypeAuthenticate:
		return "", c.authenticate(msg)
	}
	who, err := c.identity()
	if err != nil {
		return "", err
	}
	defer c.markUsed()
	switch env.Type {
	case wire.TypeSubscribe:
		return c.subscribe(who, msg)
	case wire.TypeNextBatch:
		return c.nextBatch(msg)
	case wire.TypeUnsubscribe:
		return c.unsubscribe(msg)
	case wire.TypeQuery:
		return "", c.query(who, msg)
	case wire.TypeLoadOlder:
		return c.loadOlder(msg)
	case "":
		return "", fault.New(fault.MalformedRequest, "the message has no type")
	}
	return "", fault.New(fault.MalformedRequest, "unknown message type %.64q", string(env.Type))
}

func (c *conn) sendJSON(v any) error {
	b, err := json.Marshal(v)
	if err != nil {
		return err
	}
	c.send(b)
	return nil
}

// credentials is a client's authenticate message. It accepts "user" as an alias of "username".
type credentials struct {
	wire.Authenticate
	User     string          `json:"user"`
	Protocol json.RawMessage `json:"protocol"` // a JSON object here marks a public KalamDB client
}

func (c *conn) authenticate(msg []byte) error {
	var m credentials
	if err := c.decode(msg, &m); err != nil {
		return err
	}
	if err := checkOnDisconnect(m.OnDisconnect); err != nil {
		return err
	}
	id, err := c.verify(&m)
	if err != nil && len(c.unknown) > 0 {
		err = c.explainMissing(&m, err)
	}
	if err == nil && len(m.OnDisconnect) > 0 {
		err = id.CheckWrite("on_disconnect")
	}
	before, idErr := c.identity()
	if err == nil && idErr == nil && before.Caller == id.Caller && before.As != "" {
		// A renewed token keeps acting for the user that the upgrade request named.
		id, err = c.srv.opts.Callers.Auth.ActAs(c.ctx, id, string(before.As))
	}
	if err == nil {
		// When the user changes, end the previous user's session, even if that login was revoked.
		if last := c.lastIdentity(); last.Caller != "" && (last.Caller != id.Caller || last.As != id.As) {
			c.endSession(last)
		}
		if m.OnDisconnect != nil {
			err = c.setOnDisconnect(id, m.OnDisconnect)
		}
		c.mu.Lock()
		c.dialect = requestedDialect(&m, c.dialect)
		c.appends = c.appends || slices.Contains(m.Features, featureAppend)
		c.mu.Unlock()
	}
	c.finishLogin(id, err)
	c.recheckIdentity()
	return nil
}

// explainMissing returns an error that names an empty required member of m, which the client may
// have misspelled. If no such member is empty, it returns the login error err.
func (c *conn) explainMissing(m *credentials, err error) error {
	code := fault.CodeOf(err)
	switch {
	case m.Method == "":
		return wire.Missing(code, "method", c.unknown)
	case m.Method == wire.MethodJWT && m.Token == "":
		return wire.Missing(code, "token", c.unknown)
	case m.Method == wire.MethodBasic && m.Username == "" && m.User == "":
		return wire.Missing(code, "username", c.unknown)
	case m.Method == wire.MethodBasic && m.Password == "":
		return wire.Missing(code, "password", c.unknown)
	}
	return err
}

func (c *conn) verify(m *credentials) (id session.Identity, err error) {
	switch auth := c.srv.opts.Callers.Auth; m.Method {
	case wire.MethodJWT:
		id, err = auth.Verify(c.ctx, m.Token)
	case wire.MethodBasic:
		id, err = auth.Basic(c.ctx, cmp.Or(m.Username, m.User), m.Password)
	default:
		err = fault.New(fault.InvalidParameter,
			"unknown authentication method; use %q or %q", wire.MethodJWT, wire.MethodBasic)
	}
	return id, cmp.Or(err, lanpeer.CheckRole(c.ctx, id.Role))
}

// finishLogin applies a login's result and sends it to the client. A login as a different user ends
// the existing subscriptions. A failed login closes the connection.
func (c *conn) finishLogin(id session.Identity, err error) {
	if err = replica.NotForwarded(err); err != nil {
		c.send(appendAuthError(nil, err))
		c.close(err)
		return
	}
	if err := c.limited.AdmitSocket(id.Caller, id.Role, c); err != nil {
		c.close(err) // too many connections; an auth_error would wrongly blame the credentials
		return
	}
	c.mu.Lock()
	var ended []*live.Subscription
	if c.loggedIn && (c.id.Caller != id.Caller || c.id.As != id.As) {
		ended = c.dropAllLocked()
	}
	if !c.loggedIn {
		c.lastUsed = time.Now()
	}
	c.id, c.loggedIn, c.revoked = id, true, false
	c.warnAt = time.Time{}
	if left := time.Until(id.ExpiresAt); !id.ExpiresAt.IsZero() {
		c.endsAt = time.Now().Add(left)
		c.warnAt = c.endsAt.Add(-min(warnBefore, left/2))
	}
	c.mu.Unlock()
	for _, source := range ended {
		source.Close(live.Revoked)
	}
	m := wire.AuthSuccess{
		Type: wire.TypeAuthSuccess, User: id.Caller, Role: id.Role, Protocol: wire.PlainJSON,
		Warnings: wire.ListOf(wire.Warnings(c.unknown)),
	}
	if !id.ExpiresAt.IsZero() {
		at := id.ExpiresAt.UTC()
		m.ExpiresAt = &at
	}
	if err := c.sendJSON(m); err != nil {
		c.close(err)
	}
}

func (c *conn) nextBatch(msg []byte) (string, error) {
	var m wire.NextBatch
	if err := c.decode(msg, &m); err != nil {
		return "", err
	}
	_, source, err := c.find(m.SubscriptionID)
	if err == nil {
		source.NextBatch()
	}
	return m.SubscriptionID, err
}

func (c *conn) loadOlder(msg []byte) (string, error) {
	var m wire.LoadOlder
	if err := c.decode(msg, &m); err != nil {
		return "", err
	}
	_, source, err := c.find(m.SubscriptionID)
	if err == nil {
		err = source.LoadOlder(m.Count)
	}
	return m.SubscriptionID, err
}

// unsubscribe ends a subscription. Its id is reusable at once; its last message is sent later.
func (c *conn) unsubscribe(msg []byte) (string, error) {
	var m wire.Unsubscribe
	if err := c.decode(msg, &m); err != nil {
		return "", err
	}
	s, source, err := c.find(m.SubscriptionID)
	if err == nil {
		c.freeID(s)
		source.Close(live.Unsubscribed)
	}
	return m.SubscriptionID, err
}

// find returns the open subscription with the given id, and attaches the current
// message's warnings to it.
func (c *conn) find(id string) (*sub, *live.Subscription, error) {
	if id == "" {
		return nil, nil, wire.Missing(fault.NotFound, "subscription_id", c.unknown)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if s := c.subs[id]; s != nil && s.live != nil {
		s.warnings = wire.Warnings(c.unknown)
		return s, s.live, nil
	}
	return nil, nil, fault.New(fault.NotFound, "this connection has no subscription %.64q", id)
}

// query runs SQL and sends a result message, even if the SQL fails.
func (c *conn) query(who session.Identity, msg []byte) error {
	start := time.Now()
	var m wire.Query
	err := c.decode(msg, &m)
	// If the message was refused for lack of memory, the client still waits for a result with its
	// id.
	if fault.Is(err, fault.RateLimitExceeded) {
		m.ID, _ = idsOf(msg)
	} else if err != nil {
		return err
	}
	if len(m.ID) > maxIDBytes {
		return fault.New(fault.InvalidParameter, "the id is longer than %d bytes", maxIDBytes)
	}
	prefix := append([]byte(nil), `"type":"`+wire.TypeResult+`","id":`...)
	prefix = value.AppendJSONString(prefix, m.ID)
	prefix = append(appendTexts(prefix, "warnings", wire.Warnings(c.unknown)), ',')
	enc := sqljson.NewEncoder(string(prefix), c.srv.opts.MaxResultBytes)
	defer enc.Release()
	if c.currentDialect() != nativeDialect {
		enc.ForPublic()
	}
	enc.Charge(c.srv.opts.Memory, payerOf(who))
	enc.SetStatements(m.SQL, nil)
	if err == nil {
		err = replica.NotForwarded(c.execute(c.ctx, who, &m, enc))
	}
	c.logFailure(cmp.Or(m.RequestID, c.upgradeID), err)
	outcome := sqljson.Outcome{Err: err, Took: sqljson.NoTook, RequestID: m.RequestID}
	if c.srv.opts.IncludeTook {
		outcome.Took = time.Since(start)
	}
	c.sendResult(who, enc.Finish(outcome))
	return nil
}

func (c *conn) execute(
	ctx context.Context, who session.Identity, m *wire.Query, enc *sqljson.Encoder,
) (err error) {
	defer func() { // turn a panic into an error, so that the client still gets a result
		if p := recover(); p != nil {
			err = c.panicked(p)
		}
	}()
	if m.SQL == "" {
		return wire.Missing(fault.EmptySQL, "sql", c.unknown)
	}
	if err := sqljson.CheckDryRun(c.unknown); err != nil {
		return err
	}
	params, err := sqljson.Params(m.Params)
	if err != nil {
		return err
	}
	if who.Group, err = caller.NamedGroup(m.Group); err != nil {
		return err
	}
	who.ReadOnly = who.ReadOnly || m.ReadOnly
	slot, err := c.acquire(who)
	if err != nil {
		return err
	}
	defer slot.Release()
	c.requests.Add(1)
	if c.session == nil {
		c.session = c.srv.opts.Engine.NewSession()
	}
	c.binds = c.binds || m.Bind
	req := engine.Request{
		SQL: m.SQL, Params: params, JSONParams: true, RequestID: m.RequestID,
		Namespace: c.namespaceOf(m.NamespaceID),
		Session:   c.session, Bind: m.Bind, Remote: caller.Address(c.peer),
		Trace: c.trace.Next(), Called: cmp.Or(m.RequestID, c.upgradeID),
		Label: m.Label, DryRun: m.DryRun,
	}
	return c.srv.opts.Engine.Execute(ctx, who, req, func(res *engine.Result) error {
		if m.DryRun && res.Kind == dialect.Rollback {
			return enc.SetChanges(ctx, res)
		}
		if res.Namespace != "" {
			c.namespace = res.Namespace
		}
		return enc.Add(ctx, res)
	})
}

// acquire waits until the user may run another statement. WebSocket statements don't count toward
// limits.requests_in_flight: each connection runs one at a time, so limits.connections bounds them.
func (c *conn) acquire(who session.Identity) (fair.Slot, error) {
	if c.slots == nil {
		return fair.Slot{}, nil
	}
	return c.slots.Acquire(c.ctx, fair.Claim{User: who.Caller, Role: who.Role, Unshared: true})
}

// namespaceOf returns the namespace for unqualified table names.
func (c *conn) namespaceOf(named string) ident.NamespaceID {
	if named != "" {
		return ident.NamespaceID(strings.ToLower(named))
	}
	return c.namespace
}
