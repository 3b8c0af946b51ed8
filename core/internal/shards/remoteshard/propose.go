package remoteshard

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/wire"
	"github.com/kalamdb/kalamdb-go/core/apply"
	"github.com/kalamdb/kalamdb-go/core/cluster"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/core/remote"
	"github.com/kalamdb/kalamdb-go/core/replica"
	"github.com/kalamdb/kalamdb-go/internal/detail"
	"github.com/kalamdb/kalamdb-go/store"
)

var _ replica.Remote = (*Shards)(nil)

// Log returns the log for commands that were planned on a view. It takes commands for the shards
// of other nodes only if the view has them: a plan that has not seen a shard's rows would lack,
// for example, the index entries that it has to remove.
func (s *Shards) Log(v *store.View, local replica.Log) replica.Log {
	if v.Remote() == nil {
		return local
	}
	return replica.Roomy(&viewLog{s.opts.Log, s, v}, s.opts.Admit)
}

// AnyLog returns a log for commands that depend on no view. It takes them for every shard.
func (s *Shards) AnyLog() replica.Log {
	return replica.Roomy(&viewLog{Log: s.opts.Log, shards: s}, s.opts.Admit)
}

type viewLog struct {
	replica.Log
	shards *Shards
	view   *store.View // nil for all shards
}

func (l *viewLog) isRemote(shard ident.ShardID) bool {
	return !l.Holds(shard) && (l.view == nil || InView(l.view, shard))
}

// Propose implements replica.Log.
func (l *viewLog) Propose(ctx context.Context, c *command.Command) (apply.Outcome, error) {
	if l.isRemote(c.Shard) {
		return l.shards.Propose(ctx, c)
	}
	return l.Log.Propose(ctx, c)
}

// ProposeAll implements replica.Log.
func (l *viewLog) ProposeAll(ctx context.Context, cs []*command.Command) ([]apply.Outcome, error) {
	if len(cs) == 1 {
		out, err := l.Propose(ctx, cs[0])
		return []apply.Outcome{out}, err
	}
	if at := slices.IndexFunc(cs, func(c *command.Command) bool {
		return !l.isRemote(c.Shard) && !l.Holds(c.Shard)
	}); at >= 0 {
		return nil, replica.NotHere(cs[at].Shard)
	}
	return l.shards.opts.Coordinator.CommitAnywhere(ctx, cs)
}

// outcome is the part of an apply.Outcome that statements and transactions need.
type outcome struct {
	Error    *wire.Error      `json:"error,omitempty"`
	Stale    bool             `json:"stale,omitempty"`
	Reread   bool             `json:"reread,omitempty"`
	Locked   bool             `json:"locked,omitempty"`
	Repeat   bool             `json:"repeat,omitempty"`
	Refused  int              `json:"refused,omitempty"`
	Seq      clock.Seq        `json:"seq,omitempty"`
	Result   []byte           `json:"result,omitempty"`
	Violated *apply.Violation `json:"violated,omitempty"`
	Decision *apply.Decision  `json:"decision,omitempty"`
}

func outcomeOf(o apply.Outcome) outcome {
	return outcome{detail.Encode(o.Err), o.Stale, o.Reread, o.Locked, o.Repeat, o.Refused, o.Seq,
		o.Result, o.Violated, o.Decision}
}

func (o outcome) applied() apply.Outcome {
	out := apply.Outcome{Stale: o.Stale, Reread: o.Reread, Locked: o.Locked, Repeat: o.Repeat,
		Refused: o.Refused, Seq: o.Seq, Result: o.Result, Violated: o.Violated, Decision: o.Decision}
	if o.Error != nil {
		out.Err = detail.Decode(o.Error)
	}
	return out
}

// Propose implements replica.Remote. A command goes to another node only if the first one has
// certainly not taken it. A second copy would be refused as a conflict, after which its statement
// would be planned and applied once more.
func (s *Shards) Propose(ctx context.Context, c *command.Command) (out apply.Outcome, err error) {
	data := c.Append(nil)
	err = s.onHolder(ctx, c.Shard, isUntouched, func(node cluster.Node) error {
		// Like a local proposal, one that has begun is waited for, even if ctx ends.
		waiting, cancel := context.WithTimeout(context.WithoutCancel(ctx), 2*s.opts.Patience)
		defer cancel()
		return call(waiting, s.opts.Wire, node, remote.Call{Func: callPropose, Data: data}, struct{}{},
			func(o outcome, _ []byte) { out = o.applied() })
	})
	if _, unknown := errors.AsType[noResponse](err); unknown {
		return out, fault.New(fault.NoQuorum, "the node that had the write for shard %d stopped "+
			"responding (%v), so it may have been applied; retry it with the same request_id", c.Shard, err)
	}
	s.opts.Clock.Observe(out.Seq)
	return out, err
}

// RelayDecision has another node propose a command.Decide, and reports whether one has returned the
// decision. It leaves the caller time to propose the command itself.
func (s *Shards) RelayDecision(ctx context.Context, c *command.Command) (apply.Outcome, bool) {
	nodes := slices.DeleteFunc(s.opts.Candidates(c.Shard), func(n cluster.Node) bool {
		return n.ID == s.opts.Log.Node()
	})
	propose := remote.Call{Func: callPropose, Data: c.Append(nil), Repeatable: always}
	for _, node := range nodes[:min(len(nodes), 2)] { // one broken link spares one of two nodes
		var out apply.Outcome
		soon, cancel := context.WithTimeout(ctx, relayTimeout)
		err := call(soon, s.opts.Wire, node, propose, struct{}{},
			func(o outcome, _ []byte) { out = o.applied() })
		if cancel(); err == nil && out.Decision != nil {
			return out, true
		}
	}
	return apply.Outcome{}, false
}

// relayTimeout is how long RelayDecision waits for each node.
const relayTimeout = time.Second

func (s *Shards) servePropose(
	ctx context.Context, _ struct{}, data []byte, respond func(outcome, []byte) error,
) error {
	c, err := command.Parse(data)
	if err != nil {
		return err
	}
	out, err := replica.Roomy(s.opts.Log, s.opts.Admit).Propose(ctx, c)
	if fault.Is(err, fault.Cancelled) { // the command was withdrawn, because this node is stopping
		return replica.NotHere(c.Shard)
	}
	if err != nil {
		return err
	}
	return respond(outcomeOf(out), nil)
}

type validateRequest struct {
	Transaction command.Tx `json:"transaction"`
}

// ValidateReads implements replica.Remote.
func (s *Shards) ValidateReads(ctx context.Context, c *command.Command, own command.Tx) (
	out apply.Outcome, err error,
) {
	first := c.FirstUnchanged()
	data := (&command.Command{Shard: c.Shard, Clock: c.Clock, Writes: c.Writes[first:]}).Append(nil)
	err = s.onHolder(ctx, c.Shard, isTransient, func(node cluster.Node) error {
		validate := remote.Call{Func: callValidate, Data: data, Repeatable: always}
		return call(ctx, s.opts.Wire, node, validate, validateRequest{own},
			func(o outcome, _ []byte) { out = o.applied() })
	})
	out.Refused += first
	return out, err
}

func (s *Shards) serveValidate(
	ctx context.Context, req validateRequest, data []byte, respond func(outcome, []byte) error,
) error {
	c, err := command.Parse(data)
	if err != nil {
		return err
	}
	o := &s.opts
	outs, err := replica.ValidateReads(ctx, o.DB, o.Machine, o.Log, nil, []*command.Command{c},
		req.Transaction)
	switch {
	case ctx.Err() != nil:
		return replica.NotHere(c.Shard)
	case err != nil:
		return err
	case outs == nil:
		return respond(outcome{}, nil)
	}
	return respond(outcomeOf(outs[0]), nil)
}
