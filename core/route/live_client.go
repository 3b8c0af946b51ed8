package route

import (
	"context"
	"encoding/json"
	"errors"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/cluster"
	"github.com/kalamdb/kalamdb-go/core/exec"
	"github.com/kalamdb/kalamdb-go/core/remote"
	"github.com/kalamdb/kalamdb-go/core/session"
	"github.com/kalamdb/kalamdb-go/internal/detail"
	"github.com/kalamdb/kalamdb-go/live"
)

// Names of calls between nodes. funcSubscribe opens a live query and streams its messages until it
// ends; its data is the statement's text and parameters. funcMore requests more rows of it.
const (
	funcSubscribe = "subscribe"
	funcMore      = "more"
)

// subscribeArgs is the wire form of an exec.Subscription, for opening a live query on another node.
type subscribeArgs struct {
	requestArgs
	Peer    string                `json:"peer,omitempty"` // the client's address and port
	Options live.SubscribeOptions `json:"options"`
	Whole   bool                  `json:"whole,omitempty"`
	Known   *live.Known           `json:"known,omitempty"`
	Of      ident.GroupID         `json:"of,omitempty"`

	Untrusted bool `json:"untrusted,omitempty"`
}

// moreArgs asks the node that serves a live query for more rows: for Older further rows of its
// ORDER BY ... LIMIT window if that is set, and otherwise for the next batch of its snapshot.
type moreArgs struct {
	ID    ident.LiveID `json:"id"`
	Older *int         `json:"older,omitempty"`
}

func subscribeCall(id session.Identity, sub *exec.Subscription) (
	*remote.Call, error,
) {
	args, err := json.Marshal(subscribeArgs{
		requestArgs: requestArgs{
			Identity: id, Remote: sub.Remote, Namespace: sub.Namespace, JSONParams: sub.JSONParams,
		},
		Peer: sub.Peer, Options: sub.Options, Whole: sub.Whole, Known: sub.Known, Of: sub.Of,
		Untrusted: sub.Untrusted,
	})
	if err != nil {
		return nil, fault.Wrap(fault.Internal, err, "open a live query on another node")
	}
	return &remote.Call{
		Func: funcSubscribe, Args: args, Data: appendQuery(nil, sub.SQL, sub.Params), Lasting: true,
	}, nil
}

func decodeSubscription(c *remote.Call) (id session.Identity, sub exec.Subscription, err error) {
	id, req, err := decodeRequest(c)
	if err != nil {
		return id, sub, err
	}
	var a subscribeArgs
	if err := json.Unmarshal(c.Args, &a); err != nil {
		return id, sub, malformed(err)
	}
	return id, exec.Subscription{
		SQL: req.SQL, Params: req.Params, JSONParams: req.JSONParams, Namespace: req.Namespace,
		Remote: req.Remote, Peer: a.Peer, Options: a.Options, Whole: a.Whole, Known: a.Known,
		Of: a.Of, Untrusted: a.Untrusted,
	}, nil
}

// listen opens a live query on the node at, and passes its messages to l until the
// query or ctx ends. For an old node it falls back to Options.Former.
func (r *Router) listen(
	ctx context.Context, at cluster.Node, id session.Identity, sub *exec.Subscription, l Listener,
) error {
	err := r.callSubscribe(ctx, at, id, sub, l)
	if r.opts.Former == nil || !errors.Is(err, errUnknownCall) {
		return err
	}
	return r.opts.Former.Follow(ctx, at, id, *sub, l)
}

// errUnknownCall means that the other node's release does not support a call.
var errUnknownCall = fault.New(fault.Unsupported, "the node runs a different release; upgrade it")

func (r *Router) callSubscribe(
	ctx context.Context, at cluster.Node, id session.Identity, sub *exec.Subscription,
	l Listener,
) error {
	c, err := subscribeCall(id, sub)
	if err != nil {
		return err
	}
	var remoteErr error
	h := &messageDecoder{shared: &r.changes, state: decodingState{whole: sub.Whole}}
	err = r.opts.Wire.Call(ctx, at, c, func(s *remote.Step) error {
		switch {
		case s.Error != nil && s.Value == nil:
			// serveSubscribe sets Value with every error, so the other node must lack that call.
			remoteErr = errUnknownCall
		case s.Error != nil:
			remoteErr = detail.Decode(s.Error)
		default:
			return h.deliver(s, l, func(id ident.LiveID) More { return &moreClient{r, at, id} })
		}
		return remoteErr
	})
	switch {
	case remoteErr != nil:
		return remoteErr
	case isUnknownCall(err):
		return errUnknownCall
	}
	return err
}

// messageOverhead is the bytes charged per queued message, on top of its encoding.
const messageOverhead = 64

// moreClient requests more rows of a live query from the node that serves it.
type moreClient struct {
	r  *Router
	at cluster.Node
	id ident.LiveID
}

// moreTimeout bounds a request for more rows of a remote live query. The rows arrive separately.
const moreTimeout = 10 * time.Second

func (m *moreClient) NextBatch() error { return m.ask(nil) }

func (m *moreClient) LoadOlder(count int) error { return m.ask(&count) }

func (m *moreClient) ask(older *int) error {
	args, err := json.Marshal(moreArgs{ID: m.id, Older: older})
	if err != nil {
		return fault.Wrap(fault.Internal, err, "request more rows of a live query")
	}
	ctx, cancel := context.WithTimeout(m.r.ctx, moreTimeout)
	defer cancel()
	var remoteErr error
	done := false
	err = m.r.opts.Wire.Call(ctx, m.at, &remote.Call{Func: funcMore, Args: args},
		func(s *remote.Step) error {
			if done = true; s.Error != nil {
				remoteErr = detail.Decode(s.Error)
			}
			return nil
		})
	if done {
		return remoteErr
	}
	return fault.New(fault.ForwardFailed,
		"node %d, which serves the live query, is not responding (%v); try again",
		m.at.ID, whyLost(err))
}
