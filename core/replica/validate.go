package replica

import (
	"cmp"
	"context"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/apply"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/store"
)

// ValidateReads checks that the rows which a transaction has read, listed as
// command.Unchanged writes in cs, were not changed by any commit before the call. It proposes
// nothing. It returns nil if all are unchanged, and otherwise outcomes with the refusal, as
// Log.ProposeAll does. It ignores the intents of the transaction own. remote may be nil.
func ValidateReads(ctx context.Context, db *store.DB, m *apply.Machine, log Log, remote Remote,
	cs []*command.Command, own command.Tx,
) ([]apply.Outcome, error) {
	var shards []ident.ShardID
	for i, c := range cs {
		switch {
		case c.FirstUnchanged() == len(c.Writes):
		case log.Holds(c.Shard) || !isEnabled(remote):
			shards = append(shards, c.Shard)
		default:
			if out, err := remote.ValidateReads(ctx, c, own); err != nil || out.Err != nil {
				return refusal(len(cs), i, out, err)
			}
		}
	}
	if len(shards) == 0 {
		return nil, nil
	}
	if err := log.Barrier(ctx, shards...); err != nil {
		return nil, err
	}
	for i, c := range cs {
		if !slices.Contains(shards, c.Shard) {
			continue
		}
		if out, err := validateHere(ctx, db, m, log, c, own); err != nil || out.Err != nil {
			return refusal(len(cs), i, out, err)
		}
	}
	return nil, nil
}

// youngerWait bounds how long a transaction keeps its intents while it waits for younger ones.
const youngerWait = Patience / 3

// validateHere validates a command's reads against this node's replica. Two
// transactions that each read what the other writes would keep refusing each other,
// so the older one waits for the younger one's intents instead.
func validateHere(ctx context.Context, db *store.DB, m *apply.Machine, log Log,
	c *command.Command, own command.Tx,
) (apply.Outcome, error) {
	part, err := m.Partition(c.Shard)
	if err != nil {
		return apply.Outcome{}, err
	}
	waiting, cancel := context.WithTimeout(ctx, youngerWait)
	defer cancel()
	for {
		v := db.View()
		held := log.Holds(c.Shard)
		out, err := m.ValidateReads(v, c, own)
		applied, failed := apply.AppliedSeq(v, part)
		if v.Release(); !held {
			return out, NotHere(c.Shard)
		}
		if err = cmp.Or(err, failed); err != nil || !out.ByYounger ||
			log.Await(waiting, c.Shard, applied+1) != nil {
			return out, err
		}
	}
}

// refusal returns err, or else the outcomes of n commands of which the one at i was refused.
func refusal(n, i int, out apply.Outcome, err error) ([]apply.Outcome, error) {
	if err != nil {
		return nil, err
	}
	outs := make([]apply.Outcome, n)
	outs[i] = out
	return outs, nil
}

// withoutReads returns commands without their command.Unchanged writes.
//
// REQUIRES: the commands that only validate come last, so that the others keep their positions.
func withoutReads(cs []*command.Command) []*command.Command {
	list := make([]*command.Command, 0, len(cs))
	for _, c := range cs {
		if !c.OnlyValidates() {
			part := *c
			part.Writes = c.Writes[:c.FirstUnchanged()]
			list = append(list, &part)
		}
	}
	return list
}
