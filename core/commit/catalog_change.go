package commit

import (
	"context"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/apply"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/core/replica"
	"github.com/kalamdb/kalamdb-go/core/system"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/writeset"
)

// A change to the catalogue or to an account takes several commands, so its request can't be
// recorded atomically with it. Its result, a message, is recorded after the last command.

// Claim waits until no other attempt with the same request id is running on
// this node, and then blocks further attempts until release is called.
func (w *Writer) Claim(ctx context.Context, request *Request) (release func(), err error) {
	mine := make(chan struct{})
	for {
		other, taken := w.runningChanges.LoadOrStore(request.id, mine)
		if !taken {
			return func() { w.runningChanges.Delete(request.id); close(mine) }, nil
		}
		select {
		case <-other.(chan struct{}):
		case <-ctx.Done():
			return nil, fault.From(ctx.Err())
		}
	}
}

// RecallChange returns the saved result message of a schema or account change. request may be nil.
func (w *Writer) RecallChange(request *Request) (message string, found bool, err error) {
	if request == nil {
		return "", false, nil
	}
	part, err := w.Machine.Partition(ident.SystemShard)
	if err != nil {
		return "", false, err
	}
	v := w.DB.View()
	defer v.Release()
	out, found, err := apply.Recall(v, part, request.withResult(nil), w.Clock.Now())
	if err == nil {
		err = out.Err
	}
	return string(out.Result), found, err
}

// recordTimeout limits how long RecordChange waits for the log.
const recordTimeout = time.Minute

// RecordChange saves the result message of a completed change for retries, even if ctx has ended.
func (w *Writer) RecordChange(ctx context.Context, request *Request, message string) error {
	return w.record(ctx, request, message)
}

// RecordNumber saves the number of a numbered request as its client's latest. A shard does so only
// for a command with writes, so this one checks that a document is absent, which always holds.
func (w *Writer) RecordNumber(ctx context.Context, request *Request) error {
	check := catalog.KeptByName("counters").Delete("", 0)
	check.Op = command.Check
	return w.record(ctx, request, "{}", check)
}

func (w *Writer) record(
	ctx context.Context, request *Request, message string, writes ...writeset.Write,
) error {
	// Use a new timeout, since a change such as CREATE INDEX may have outlasted the statement's.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), recordTimeout)
	defer cancel()
	out, err := replica.Propose(ctx, w.Log, &command.Command{
		Shard: ident.SystemShard, Clock: w.Clock.Now(), Request: request.withResult([]byte(message)),
		Writes: system.Planned(writes),
	})
	if err == nil {
		err = out.Err
	}
	return err
}
