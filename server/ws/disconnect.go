package ws

import (
	"cmp"
	"context"
	"crypto/rand"
	"log/slog"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/session"
	"github.com/kalamdb/kalamdb-go/internal/memory"
	"github.com/kalamdb/kalamdb-go/internal/retry"
	"github.com/kalamdb/kalamdb-go/server/caller"
	"github.com/kalamdb/kalamdb-go/sql/dialect"
)

// Limits on the on_disconnect statements, which a client registers to run when its connection ends.
const (
	maxOnDisconnect       = 16
	maxOnDisconnectBytes  = 16 << 10
	freeOnDisconnectBytes = 1 << 10
	onDisconnectTime      = time.Minute // for all statements, with their retries
	onDisconnectPause     = time.Second
	// maxRetrying is how many connections may retry on_disconnect in an outage; others try once.
	maxRetrying = 100_000
)

func checkOnDisconnect(statements []string) error {
	if len(statements) > maxOnDisconnect || totalLength(statements) > maxOnDisconnectBytes {
		return fault.New(fault.InvalidParameter,
			"on_disconnect is limited to %d statements and %d bytes in total", maxOnDisconnect,
			maxOnDisconnectBytes)
	}
	for i, sql := range statements {
		parsed, err := dialect.Parse(sql, dialect.Limits{})
		if err != nil {
			return err
		}
		for _, st := range parsed {
			if st.Kind.Info().Class != dialect.Write {
				return fault.New(fault.InvalidParameter,
					"statement %d of on_disconnect is %s; only INSERT, UPDATE, DELETE, "+
						"REPLACE and CALL are allowed", i+1, st.Kind)
			}
		}
	}
	return nil
}

// setOnDisconnect replaces the statements to run on disconnect, and charges memory for long ones.
func (c *conn) setOnDisconnect(who session.Identity, statements []string) error {
	var account *memory.Account
	if size := totalLength(statements); size > freeOnDisconnectBytes {
		account = new(memory.Account)
		account.OpenLive(c.srv.opts.Memory, payerOf(who))
		if err := account.Grow(int64(size)); err != nil {
			return err
		}
	}
	c.onDisconnectMemory.Close()
	c.onDisconnect, c.onDisconnectMemory = statements, account
	return nil
}

func totalLength(statements []string) (n int) {
	for _, sql := range statements {
		n += len(sql)
	}
	return n
}

// endSession runs the on_disconnect statements if the login is still valid, deletes the rows that
// were inserted to last only as long as the connection, and rolls back an open transaction. It must
// not run concurrently with a request.
func (c *conn) endSession(who session.Identity) {
	ctx, cancel := context.WithTimeout(c.srv.ctx, onDisconnectTime)
	defer cancel()
	log := c.srv.opts.Logger.With("peer", c.peer, "user", who.Caller)
	for _, sql := range c.onDisconnect {
		if err := c.srv.opts.Callers.Auth.Current(who); err != nil {
			log.Info("on_disconnect was not run", "error", err)
			break
		}
		if err := c.runOnDisconnect(ctx, who, sql); err != nil {
			log.Info("a statement of on_disconnect failed", "code", fault.CodeOf(err))
			log.Debug("the error of on_disconnect", "error", err) // Debug: it may quote a row
		}
	}
	c.onDisconnectMemory.Close()
	c.onDisconnect, c.onDisconnectMemory = nil, nil
	if c.session == nil {
		return
	}
	if err := c.session.Unbind(c.srv.ctx); err != nil {
		level := slog.LevelWarn
		if isOutage(err) { // the node logs an outage once, so don't warn for each connection
			level = slog.LevelDebug
		}
		log.Log(ctx, level, "failed to remove the rows bound to a connection; they will be removed later",
			"error", err)
	}
	c.session.Close()
	c.session, c.binds = nil, false
}

func isOutage(err error) bool {
	code := fault.CodeOf(err)
	return code == fault.NoQuorum || code == fault.NotLeader || code == fault.ForwardFailed
}

// runOnDisconnect runs one on_disconnect statement, and retries during a cluster outage until ctx
// ends. All attempts share a request id, so the statement takes effect at most once.
func (c *conn) runOnDisconnect(ctx context.Context, who session.Identity, sql string) error {
	req := engine.Request{
		SQL: sql, Namespace: c.namespace, Remote: caller.Address(c.peer), RequestID: rand.Text(),
	}
	mayRetry := c.srv.retrying.Add(1) <= maxRetrying
	defer c.srv.retrying.Add(-1)
	for {
		err := cmp.Or(c.srv.opts.Callers.Auth.Current(who), c.srv.cutOff())
		if err == nil {
			err = c.srv.opts.Engine.Execute(ctx, who, req, func(*engine.Result) error { return nil })
			req.Retry = true
		}
		if err == nil || !isOutage(err) || !mayRetry {
			return err
		}
		select {
		case <-time.After(retry.Jitter(onDisconnectPause)):
		case <-c.srv.stopped:
			return err
		case <-ctx.Done():
			return err
		}
	}
}
