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
	// pollMost is how many messages of a live query go in one step.
	maxPollMessages = 32
	// progressEvery is how often the cursor moves of who has nothing to be told.
	progressEvery = 10 * time.Second
)

// serve opens a live query for another node, and tells of it until it ends, the node hangs up,
// or the shard is here no more. It is a remote.Handler.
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

// follow tells of a live query until it ends.
func (t *messageEncoder) relay(
	ctx context.Context, source *live.Subscription, wake <-chan struct{}, ask *atomic.Bool,
) error {
	var refused error
	err := Follow(ctx, source, wake, func(msgs []live.Message) error {
		// The rows and their encoding stay in memory while the other node does not read.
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
		return nil // the last message has it
	}
	return err
}

// Follow gives tell what a live query has to tell, until it ends, tell fails or ctx ends. wake
// gets a token whenever the live query's Notify is called. Then tell is called also when there is
// nothing.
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

// giveMore does what a More of another node asks for. It is a remote.Handler.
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
