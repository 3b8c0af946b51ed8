package httpapi

import (
	"context"
	"net/http"
	"strings"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/wire"
	"github.com/kalamdb/kalamdb-go/core/session"
	"github.com/kalamdb/kalamdb-go/internal/fair"
	"github.com/kalamdb/kalamdb-go/server/caller"
	"github.com/kalamdb/kalamdb-go/server/internal/forwarded"
)

const (
	// maxTransfers bounds the uploads and downloads in progress. They don't count as requests in
	// flight, since each may take hours.
	maxTransfers = 512
	// reservedSlots is the number of extra requests, and of extra transfers, for dba and monitor.
	reservedSlots = 16
	// slotWait is how long a request waits for a slot before it is refused.
	slotWait = 10 * time.Second
)

// These refusals are answered with 503.
var (
	errBusy = fault.New(fault.RateLimitExceeded, "too many requests are in flight "+
		"(limits.requests_in_flight, shared between users); send fewer at once, or try again")
	errTransfers = fault.New(fault.RateLimitExceeded, "too many uploads and downloads are in "+
		"progress (%d, shared between users); start fewer at once, or try again", maxTransfers)
)

func newRequestSlots(o Options) *fair.Slots {
	return fair.NewSlots(fair.Limits{
		Shared: o.RequestsInFlight, PerUser: o.UserStatements, Reserved: reservedSlots,
		Wait: slotWait, ErrShared: errBusy,
		ErrPerUser: fault.New(fault.RateLimitExceeded, "you already have %d statements running "+
			"(limits.user.statements); send fewer at once, or try again", o.UserStatements),
	})
}

// StatementSlots returns the slots that limit how many statements a user runs at once, so that
// other protocols can share them.
func (a *API) StatementSlots() *fair.Slots { return a.requests }

func newTransferSlots() *fair.Slots {
	return fair.NewSlots(fair.Limits{
		Shared: maxTransfers, Reserved: reservedSlots, Wait: slotWait, ErrShared: errTransfers,
	})
}

// chargeTo sets the user whose share the request uses.
func (x *exchange) chargeTo(id session.Identity) {
	x.claim = fair.Claim{User: id.Caller, Role: id.Role}
	if w, ok := x.w.(*answer); ok {
		w.conn.Identify(id.Caller, id.Role)
	}
}

// payer returns the request's claim. Requests of unknown users share by client address.
func (x *exchange) payer() fair.Claim {
	c := x.claim
	if c.User == "" {
		c.User = ident.UserID("\x00" + caller.Address(x.Callers.Client(x.r)))
	}
	return c
}

// begin counts the request as in flight, unless it already is. Call it once the body has
// arrived, so that a client that sends half a request takes nobody's slot.
func (x *exchange) begin() (err error) {
	if x.slot.Held() {
		return nil
	}
	if x.slot, err = x.requests.Acquire(x.r.Context(), x.payer()); err != nil {
		forwarded.Unrun(x.w, x.r)
	}
	return err
}

// beginWithoutBody calls begin if the request has no body to wait for.
func (x *exchange) beginWithoutBody() error {
	if x.r.ContentLength != 0 && sendsBody(x.r.Method) {
		return nil
	}
	return x.begin()
}

// beginSQL is begin for an operator's SQL. Statements that inspect or rescue the server have a
// share of their own, so they run even if the same account has used up its slots.
func (x *exchange) beginSQL(sql string) error {
	sql = strings.TrimSpace(sql)
	for _, word := range [...]string{"SHOW", "KILL", "BACKUP"} {
		if len(sql) >= len(word) && strings.EqualFold(sql[:len(word)], word) {
			x.claim.User += "\x00control"
		}
	}
	return x.begin()
}

// statementContext returns the context for the request's statements, with which one that waits for
// a migration gives up its shared slot. Call it once, after begin.
func (x *exchange) statementContext() context.Context {
	return x.slotContext.With(x.r.Context(), &x.slot)
}

func (x *exchange) end() { x.slot.Release() }

// byAddress wraps an endpoint that is charged to the client's address, not to a user.
func byAddress(f endpoint) endpoint {
	return func(x *exchange) error {
		if err := x.beginWithoutBody(); err != nil {
			return err
		}
		return f(x)
	}
}

// socket upgrades the request to a WebSocket, whose statements count against the same limit per
// user as HTTP requests.
func (a *API) socket(x *exchange) error {
	x.Socket.ServeHTTP(x.w, x.r.WithContext(fair.WithSlots(x.r.Context(), a.requests)))
	return nil
}

// multiplex upgrades the request to a multiplexed connection. A proxy must keep seeing each
// request, for its own logs, limits and load balancing.
func (a *API) multiplex(x *exchange) error {
	if x.Mux == nil || caller.ThroughProxy(x.r) {
		return fault.New(fault.Unsupported,
			"multiplexing needs a direct connection to the server; send requests to %s", wire.PathSQL)
	}
	return x.Mux(x.w, x.r)
}

// rateLimiter is an Engine that enforces limits.user.requests. core/engine.Engine is one.
type rateLimiter interface {
	CountRequest(id session.Identity) error
}

// transfer counts the exchange as an upload or download instead of a request in flight, until
// done is called. An upload also counts against the user's rate limit, and x.r.Body is replaced
// by a reader that shares the processors with other users.
func (a *API) transfer(x *exchange) (done func(), err error) {
	x.end()
	if limiter, ok := x.Engine.(rateLimiter); ok && sendsBody(x.r.Method) {
		err := limiter.CountRequest(session.Identity{Caller: x.claim.User, Role: x.claim.Role})
		if err != nil {
			return nil, err
		}
	}
	slot, err := a.transfers.Acquire(x.r.Context(), x.payer())
	if err != nil {
		return nil, err
	}
	if x.Scheduler == nil || !sendsBody(x.r.Method) {
		return slot.Release, nil
	}
	task := x.newTask()
	x.r.Body = task.Reader(x.r.Context(), x.r.Body)
	return func() {
		task.Pause()
		slot.Release()
	}, nil
}

// newTask returns a task for work on the request's body. x.Scheduler must not be nil.
func (x *exchange) newTask() *fair.Task {
	task, payer := new(fair.Task), x.payer()
	task.Init(x.Scheduler, payer.User, payer.Role)
	return task
}

func sendsBody(method string) bool {
	return method == http.MethodPut || method == http.MethodPost || method == http.MethodPatch
}
