package client

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/coder/websocket"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/wire"
	"github.com/kalamdb/kalamdb-go/internal/retry"
)

// writeTimeout bounds the sending of one message and of a connection's
// opening.
const writeTimeout = 10 * time.Second

// live owns the one WebSocket of a Client. Its run goroutine connects, reads
// and connects again; while connected, a second one writes.
//
// Whoever has something to send puts it into out and wakes the writer; nobody
// waits for the network with mu held. out is bounded: a subscription has at
// most a subscribe, a next_batch and an unsubscribe in it.
type live struct {
	c    *Client
	wake chan struct{} // cap 1: look at subs and out
	wg   sync.WaitGroup

	mu     sync.Mutex
	stop   context.CancelFunc // nil until the first subscription
	closed bool
	subs   map[*Subscription]struct{}
	rows   map[*BoundRow]struct{}
	byID   map[string]*Subscription     // of this connection
	asked  map[string]chan *queryResult // queries on this connection; nil: it was lost
	out    []any                        // to be written on this connection
	lastID uint64
	pings  int    // sent since the server was heard last
	bearer string // the token this connection goes by
	renew  bool   // the server says that bearer expires soon

	silentAt time.Time // when a connection was last dropped for unanswered pings
}

func newLive(c *Client) *live {
	return &live{c: c, wake: make(chan struct{}, 1),
		subs: map[*Subscription]struct{}{}, byID: map[string]*Subscription{},
		rows: map[*BoundRow]struct{}{}, asked: map[string]chan *queryResult{}}
}

func (l *live) add(ctx context.Context, s *Subscription) error {
	epoch, err := l.c.auth.epochOf(ctx)
	if err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.startLocked(ctx, epoch); err != nil {
		return err
	}
	l.subs[s] = struct{}{}
	return nil
}

// bind starts the goroutine of a bound row, which runs until ctx ends.
func (l *live) bind(ctx context.Context, b *BoundRow, epoch uint64) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.startLocked(ctx, epoch); err != nil {
		return err
	}
	l.rows[b] = struct{}{}
	l.wg.Go(func() { b.run(ctx) })
	return nil
}

// startLocked starts the run goroutine when it is needed first, and has it look what is
// new. Of ctx only the values are kept. It fails if the caller's epoch has ended.
func (l *live) startLocked(ctx context.Context, epoch uint64) error {
	if l.closed {
		return closedError("the client was closed")
	}
	if epoch != l.c.auth.epoch.Load() {
		return userChangedError()
	}
	if l.stop == nil {
		ctx, stop := context.WithCancel(context.WithoutCancel(ctx))
		l.stop = stop
		l.wg.Go(func() { l.run(ctx) })
	}
	l.wakeUp()
	return nil
}

func (l *live) close() {
	l.mu.Lock()
	l.closed = true
	l.endAllLocked(closedError("the client was closed"))
	l.failQueriesLocked()
	if l.stop != nil {
		l.stop()
	}
	l.mu.Unlock()
	l.wg.Wait()
}

func (l *live) endAllLocked(err error) {
	for s := range l.subs {
		s.endLocked(err)
	}
	for b := range l.rows {
		b.there = false // it goes with the connection
		b.endLocked(err)
	}
}

func (l *live) wakeUp() {
	select {
	case l.wake <- struct{}{}:
	default:
	}
}

func (l *live) writeLocked(message any) {
	l.out = append(l.out, message)
	l.wakeUp()
}

// run keeps a connection as long as there are subscriptions or bound rows.
func (l *live) run(ctx context.Context) {
	for failures := 0; l.wanted(ctx); {
		opened, err := l.serve(ctx)
		if ctx.Err() != nil {
			return
		}
		l.lost(opened, err)
		if opened {
			failures = 0
		}
		failures++
		if retry.Sleep(ctx, l.c.backoff(failures)) != nil {
			return
		}
	}
}

// wanted waits until there is a use for a connection; false at the end of ctx.
func (l *live) wanted(ctx context.Context) bool {
	for {
		l.mu.Lock()
		n := len(l.subs) + len(l.rows)
		l.mu.Unlock()
		if n > 0 {
			return true
		}
		select {
		case <-l.wake:
		case <-ctx.Done():
			return false
		}
	}
}

// lost puts the subscriptions of a lost connection back to idle, and has bound rows
// written again. When it makes no sense to connect again they end, and so do those that
// were never accepted when there was no connection at all, unless the server restarts.
func (l *live) lost(opened bool, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.out, l.renew = nil, false
	final := !l.reconnects(err)
	for s := range l.subs {
		if s.phase == active {
			s.dropLocked()
		}
		restarts := l.c.reached.Load() && restarting(err) && s.patientLocked()
		if final || (!opened && !s.wasAcked && !restarts) {
			s.endLocked(fault.From(err))
		}
	}
	for b := range l.rows {
		b.lostLocked()
		restarts := l.c.reached.Load() && restarting(err) && time.Since(b.since) < l.c.opts.RetryFor
		if final || (!opened && !b.wasWritten && !restarts) {
			b.endLocked(fault.From(err))
		}
	}
	l.failQueriesLocked()
}

// reconnects tells from the way a connection ended whether to open another.
func (l *live) reconnects(err error) bool {
	f := fault.From(err)
	var closed websocket.CloseError
	switch {
	case f.Code == fault.TokenExpired:
		return l.c.auth.renewable()
	case errors.As(err, &closed):
		return wire.ParseCloseReason(closed.Reason).Reconnect
	}
	return isRetryable(f)
}

// serve opens a connection and reads it until it ends.
func (l *live) serve(ctx context.Context) (opened bool, err error) {
	epoch, via := l.c.auth.epoch.Load(), l.c.socketHint()
	conn, token, err := l.c.dial(ctx, wire.PathWS+"?feature=append", via)
	if err != nil {
		return false, err
	}
	l.mu.Lock()
	l.bearer, l.pings = token, 0
	if m, ok := l.c.farewell(token); ok {
		l.out = append([]any{m}, l.out...)
	}
	l.mu.Unlock()
	ctx, stop := context.WithCancel(ctx)
	var writer sync.WaitGroup
	defer writer.Wait()
	defer stop()
	defer conn.CloseNow()
	writer.Go(func() { l.write(ctx, conn, epoch, via) })
	for {
		_, data, err := conn.Read(ctx)
		if err != nil {
			return true, l.c.hints.failed(via, l.c.broken(ctx, err))
		}
		if err := l.receive(ctx, data); err != nil {
			return true, err
		}
	}
}

// receive takes one message. An error ends the connection.
func (l *live) receive(ctx context.Context, data []byte) error {
	f, err := parseFrame(data)
	if err != nil {
		return fault.Wrap(fault.Internal, err, "the server sent a message that cannot be parsed")
	}
	if f.SubscriptionID != "" || f.Type == wire.TypePong {
		if err := l.c.auth.confirmUser(ctx); err != nil {
			return err
		}
	}
	if f.Type == wire.TypeSubscriptionAck || f.Type == wire.TypeWarning {
		l.c.warnings.report(l.c.opts.Logger, linesToLog(f.Warnings, f.Summaries))
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.pings = 0
	switch {
	case f.SubscriptionID != "":
		if s := l.byID[f.SubscriptionID]; s != nil {
			s.handleLocked(&f)
		}
	case f.Type == wire.TypeResult:
		return l.answerLocked(data)
	case f.Type == wire.TypeAuthExpiring:
		l.renew = true
		l.wakeUp()
	case f.Type == wire.TypeAuthError || f.Type == wire.TypeError:
		return markRetryable(fault.New(f.Code, "%s", f.Message), f.Retryable)
	}
	return nil
}
