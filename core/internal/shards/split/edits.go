package split

import (
	"bytes"
	"context"

	"golang.org/x/sync/errgroup"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/internal/testhook/failpoint"
)

// The limits of one command, which is small so that other shards' writes hardly wait for it.
const (
	commandBytes = 256 << 10
	commandKeys  = 2048
)

// edits collects the keys of SplitCopy or SplitPrune commands.
type edits struct {
	*Splitter
	shard ident.ShardID
	split command.Split
	bytes int
	sent  int64 // in all

	// parallel, if set, proposes the commands without waiting for each. Its Wait must be called.
	parallel *errgroup.Group
}

// add stores a key, or deletes it if found is false.
func (e *edits) add(ctx context.Context, key, val []byte, found bool) error {
	if found {
		e.split.Pairs = append(e.split.Pairs,
			command.Pair{Key: bytes.Clone(key), Value: bytes.Clone(val)})
	} else {
		e.split.Gone = append(e.split.Gone, bytes.Clone(key))
	}
	e.bytes += len(key) + len(val)
	if e.bytes < commandBytes && len(e.split.Pairs)+len(e.split.Gone) < commandKeys {
		return nil
	}
	return e.flush(ctx)
}

// flush proposes what was collected, if anything. It must be called before the table changes.
func (e *edits) flush(ctx context.Context) error {
	if len(e.split.Ranges)+len(e.split.Gone)+len(e.split.Pairs) == 0 {
		return nil
	}
	c := e.command(e.shard, e.split)
	e.sent += int64(e.bytes)
	e.split.Ranges, e.split.Gone, e.split.Pairs, e.bytes = nil, nil, nil, 0
	return e.submit(ctx, c)
}

func (e *edits) submit(ctx context.Context, c *command.Command) error {
	run := func() error {
		_, err := propose(ctx, e.Tables.Log, c)
		if err == nil && c.Split.Step == command.SplitPrune {
			failpoint.Here(failpoint.SplitPruning)
		} else if err == nil {
			failpoint.Here(failpoint.SplitCopying)
		}
		return err
	}
	if e.parallel == nil || len(c.Split.Ranges) > 0 { // the keys that follow may be in the ranges
		return run()
	}
	e.parallel.Go(run)
	return nil
}
