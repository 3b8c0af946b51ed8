package route

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"sync/atomic"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/remote"
	"github.com/kalamdb/kalamdb-go/internal/detail"
	"github.com/kalamdb/kalamdb-go/live"
)

const (
	// maxPollMessages is the most live query messages that are sent to another node in one chunk.
	maxPollMessages = 32
	// progressEvery is how often an idle subscriber is sent a newer cursor.
	progressEvery = 10 * time.Second
)

// serveSubscribe handles funcSubscribe. It streams a live query to another node
// until the query ends, that node hangs up, or the shard leaves this node.
func (r *Router) serveSubscribe(
	ctx context.Context, c *remote.Call, send func(*remote.Step) error,
) error {
	refuse := func(err error) error {
		if e := elsewhere(err); e != nil {
			err = fault.New(fault.NotLeader, "%v; subscribe again", e)
		}
		return send(&remote.Step{Value: json.RawMessage("[]"), Error: detail.Encode(err)})
	}
	id, sub, err := decodeSubscription(c)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(r.serving, cancel)()
	if r.serving.Err() != nil {
		return refuse(errStopping)
	}
	wake, ask := make(chan struct{}, 1), new(atomic.Bool)
	sub.Notify = func() {
		select {
		case wake <- struct{}{}:
		default:
		}
	}
	sub.Ask = func() {
		ask.Store(true)
		sub.Notify()
	}
	var source *live.Subscription
	err = r.recoverPanic(func() (err error) {
		source, err = r.follow(ctx, id, sub, true)
		return err
	})
	if err != nil {
		return refuse(err)
	}
	defer source.Close(live.Unsubscribed)
	info := source.Info()
	r.served.Store(info.ID, source)
	defer r.served.Delete(info.ID)
	t := &messageEncoder{send: send}
	t.memory.Open(r.opts.Memory, payerOf(id))
	defer t.memory.Close()
	t.push(&messageHeader{Kind: kindOpened, Shard: source.Shard(), ID: info.ID, User: info.User,
		Table: info.Table, Created: info.Created})
	return r.recoverPanic(func() error { return t.relay(ctx, source, wake, ask) })
}

// relay sends source's messages until it ends. When ask is set, it also requests a
// check that the client is still connected.
func (t *messageEncoder) relay(
	ctx context.Context, source *live.Subscription, wake <-chan struct{}, ask *atomic.Bool,
) error {
	var refused error
	err := Follow(ctx, source, wake, func(msgs []live.Message) error {
		// Charge twice: both the rows and their encoding stay in memory while the send blocks.
		if refused = t.memory.Grow(2 * messagesSize(msgs)); refused != nil {
			msgs = endForMemory(refused)
		}
		defer t.memory.Set(0)
		for _, m := range msgs {
			t.add(m, source.Columns())
		}
		if ask.Swap(false) {
			t.push(&messageHeader{Kind: kindAsk})
		}
		return cmp.Or(t.flush(), refused)
	})
	if refused != nil && errors.Is(err, refused) {
		return nil // the other node already got the memory error, in an Ended message
	}
	return err
}

// Follow polls source and passes its messages to tell, until source ends, tell
// fails or ctx ends. The caller signals wake from the query's Notify. After each
// signal, tell is called even if there are no messages.
func Follow(ctx context.Context, source *live.Subscription, wake <-chan struct{},
	tell func([]live.Message) error,
) error {
	tick := time.NewTicker(progressEvery)
	defer tick.Stop()
	for {
		msgs, more, err := source.Poll(ctx, maxPollMessages)
		if err == nil {
			err = tell(msgs)
		}
		if err != nil {
			return err
		}
		if n := len(msgs); n > 0 {
			if _, ended := msgs[n-1].(live.Ended); ended {
				return nil
			}
		}
		if more {
			continue
		}
		select {
		case <-wake:
		case <-tick.C:
			if p, ok := source.Progress(); ok {
				if err := tell([]live.Message{p}); err != nil {
					return err
				}
			}
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// serveMore handles another node's request for more rows of a live query that this node serves.
func (r *Router) serveMore(_ context.Context, c *remote.Call, send func(*remote.Step) error) error {
	var w moreArgs
	if err := json.Unmarshal(c.Args, &w); err != nil {
		return malformed(err)
	}
	source, ok := r.served.Load(w.ID)
	var err error
	switch {
	case !ok:
		err = fault.New(fault.NotFound, "live query %q is not open on this node", w.ID)
	case w.Older != nil:
		err = source.(*live.Subscription).LoadOlder(*w.Older)
	default:
		source.(*live.Subscription).NextBatch()
	}
	return send(&remote.Step{Done: err == nil, Error: detail.Encode(err)})
}
