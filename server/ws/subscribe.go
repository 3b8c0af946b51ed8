package ws

import (
	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/wire"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/session"
	"github.com/kalamdb/kalamdb-go/live"
	"github.com/kalamdb/kalamdb-go/server/caller"
	"github.com/kalamdb/kalamdb-go/server/sqljson"
	"github.com/kalamdb/kalamdb-go/sql/dialect"
)

func (c *conn) subscribe(who session.Identity, msg []byte) (string, error) {
	if err := c.srv.cutOff(); err != nil {
		// This node has lost the cluster. Given only an error, the client would keep retrying here.
		c.close(err)
		return "", nil
	}
	var m wire.Subscribe
	if err := c.decode(msg, &m); fault.Is(err, fault.RateLimitExceeded) {
		_, id := idsOf(msg)
		return id, err
	} else if err != nil {
		return "", err
	}
	asked := &m.Subscription
	var params []any
	if asked.Params != nil {
		params = *asked.Params
	}
	switch {
	case asked.ID == "":
		return "", wire.Missing(fault.InvalidParameter, "subscription.id", c.unknown)
	case asked.SQL == "":
		return asked.ID, wire.Missing(fault.EmptySQL, "subscription.sql", c.unknown)
	}
	group, err := caller.NamedGroup(asked.Group)
	if err != nil {
		return asked.ID, err
	}
	who.Group = group
	d := c.currentDialect()
	s := &sub{id: asked.ID, dialect: d, warnings: wire.Warnings(c.unknown)}
	if n, err := parseConsume(asked.SQL, params); n != nil || err != nil {
		if err == nil {
			err = c.consume(who, s, n)
		}
		return asked.ID, err
	}
	return asked.ID, c.openLive(who, s, params, engine.Subscription{
		SQL: actingFor(asked.As, asked.SQL), Options: options(asked.Options),
		Namespace: c.namespaceOf(asked.Namespace), Whole: d.whole(),
	})
}

// actingFor wraps sql in EXECUTE AS USER if user is set. Naming the user in the SQL
// works with nodes of every release.
func actingFor(user *string, sql string) string {
	if user == nil {
		return sql
	}
	return "EXECUTE AS USER " + dialect.QuoteString(*user) + " (" + sql + "\n)" // \n ends a comment
}

// openLive opens a live query, which the engine reopens if its shard moves or its schema changes.
func (c *conn) openLive(
	who session.Identity, s *sub, params []any, spec engine.Subscription,
) (err error) {
	if spec.Params, err = sqljson.Params(params); err != nil {
		return err
	}
	slot, err := c.acquire(who)
	if err != nil {
		return err
	}
	defer slot.Release()
	if err := c.reserve(s); err != nil {
		return err
	}
	spec.JSONParams, spec.GoesOn = true, true
	spec.Notify, spec.Ask = func() { c.wake(s) }, c.probe
	spec.Who = func() (session.Identity, error) {
		now, err := c.identity()
		now.Group = who.Group
		return now, err
	}
	spec.Budget, spec.Peer, spec.Remote = c.budget, c.peer, caller.Address(c.peer)
	source, err := c.srv.opts.Engine.Subscribe(c.ctx, who, spec)
	if err != nil {
		c.freeID(s)
		return err
	}
	c.activate(s, source)
	return nil
}

// activate starts delivery from source, or closes it if s was dropped meanwhile.
func (c *conn) activate(s *sub, source *live.Subscription) {
	c.mu.Lock()
	wanted, revoked := c.subs[s.id] == s && c.openLocked(), c.revoked
	if wanted {
		s.live = source
		c.wakeLocked(s)
	}
	c.mu.Unlock()
	switch {
	case !wanted:
		source.Close(live.Unsubscribed)
	case revoked: // the login was revoked while opening, when conn.revoke could not close source
		source.Close(live.Revoked)
	}
}

// reserve claims the id of a subscription that is about to be opened.
func (c *conn) reserve(s *sub) error {
	if len(s.id) > maxIDBytes {
		return fault.New(fault.InvalidParameter,
			"the subscription id is longer than %d bytes", maxIDBytes)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if _, taken := c.subs[s.id]; taken {
		return fault.New(fault.AlreadyExists,
			"this connection already has a subscription with that id; unsubscribe first or use "+
				"another id")
	}
	if most := c.srv.opts.SubscriptionsPerSocket; len(c.subs) >= most {
		return fault.New(fault.SubscriptionLimit,
			"a connection can have at most %d subscriptions (live.subscriptions_per_socket); "+
				"unsubscribe from one first", most)
	}
	if c.subs == nil {
		c.subs = make(map[string]*sub)
	}
	s.appends.enabled = c.appends && s.dialect == nativeDialect
	c.subs[s.id] = s
	return nil
}

func options(o wire.SubscriptionOptions) live.SubscribeOptions {
	opts := live.SubscribeOptions{
		LastRows: o.LastRows, Policy: live.Policy(o.Policy), Groups: o.Cursor,
	}
	if o.BatchSize != nil {
		opts.BatchSize = *o.BatchSize
		if opts.BatchSize == 0 {
			opts.BatchSize = -1 // an explicit 0 must fail, but package live takes 0 as the default
		}
	}
	if o.From != nil {
		from := clock.Seq(*o.From)
		opts.From = &from
	}
	return opts
}
