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

// ValidateReads checks that the rows which the transaction own has read, listed in cs as
// command.Unchanged writes, were not changed by any commit before the call. It proposes nothing,
// and ignores own's uncommitted writes. It returns nil if all are unchanged, and otherwise one
// outcome per command, one of which has the refusal. remote may be nil.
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

// youngerWait bounds how long a transaction that validates its reads waits for younger transactions
// that are writing those rows. Its own writes stay locked meanwhile.
const youngerWait = Patience / 3

// validateHere checks on this node's replica that the rows which c has read are unchanged. Two
// transactions that each read what the other writes would keep refusing each other, so the older
// one waits for the younger one to finish instead.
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

func refusal(n, i int, out apply.Outcome, err error) ([]apply.Outcome, error) {
	if err != nil {
		return nil, err
	}
	outs := make([]apply.Outcome, n)
	outs[i] = out
	return outs, nil
}

// withoutReads returns cs without the command.Unchanged entries, which only record rows that were
// read. Commands that have nothing else are dropped.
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
