package replica

import (
	"context"
	"slices"
	"sync/atomic"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/apply"
	"github.com/kalamdb/kalamdb-go/core/command"
)

// Termed is a Log that tags commands with the Raft term of the system shard's leader, so that
// shards can refuse the commands of a deposed leader. Create one with As.
type Termed struct {
	Log
	term    uint64
	changed atomic.Bool
}

// As wraps log so that its commands carry term, a term of the system shard's
// leader. A shard that has seen a later term refuses them with NOT_LEADER, which
// fences off a deposed leader. With term 0, commands are not tagged.
//
// As is not a method of Log, because a wrapper that embeds a Log would inherit the
// method, and the result would bypass that wrapper.
func As(log Log, term uint64) *Termed { return &Termed{Log: log, term: term} }

// Changed reports whether any command proposed through t may have had an effect.
func (t *Termed) Changed() bool { return t.changed.Load() }

// Propose implements Log.
func (t *Termed) Propose(ctx context.Context, c *command.Command) (apply.Outcome, error) {
	out, err := t.Log.Propose(ctx, t.withTerm(c))
	t.recordEffect(err, out)
	return out, err
}

// ProposeAll implements Log.
func (t *Termed) ProposeAll(ctx context.Context, cs []*command.Command) ([]apply.Outcome, error) {
	all := make([]*command.Command, len(cs))
	for i, c := range cs {
		all[i] = t.withTerm(c)
	}
	outs, err := t.Log.ProposeAll(ctx, all)
	t.recordEffect(err, outs...)
	return outs, err
}

// withTerm returns a copy of c with t's term, or c itself if it needs no change.
func (t *Termed) withTerm(c *command.Command) *command.Command {
	if t.term == 0 || c.Epoch != 0 {
		return c
	}
	next := *c
	next.Epoch = t.term
	return &next
}

func (t *Termed) recordEffect(err error, outs ...apply.Outcome) {
	if err != nil || slices.ContainsFunc(outs, func(o apply.Outcome) bool {
		return !o.Locked && !fault.Is(o.Err, fault.NotLeader)
	}) {
		t.changed.Store(true)
	}
}
