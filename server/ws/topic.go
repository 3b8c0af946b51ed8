package ws

import (
	"context"
	"log/slog"
	"strings"
	"sync"
	"time"
	"unicode"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/access"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/session"
	"github.com/kalamdb/kalamdb-go/core/statement/topics"
	"github.com/kalamdb/kalamdb-go/internal/retry"
	"github.com/kalamdb/kalamdb-go/live"
	"github.com/kalamdb/kalamdb-go/server/sqljson"
	"github.com/kalamdb/kalamdb-go/sql/dialect"
	"github.com/kalamdb/kalamdb-go/sql/dialect/ast"
	"github.com/kalamdb/kalamdb-go/sql/result"
)

// consumer serves a subscription whose SQL is CONSUME, by presenting a topic's messages
// as inserted rows. It has a goroutine per partition, which Close waits for.
//
// With a consumer group, a partition delivers more only after the client has
// acknowledged the previous messages with a query, or they have timed out.
type consumer struct {
	source      topics.Topics
	checkAccess func() error // fails if the client may no longer consume
	notify      func()       // signals that Poll has messages
	logger      *slog.Logger
	cancel      context.CancelFunc
	snapshotSeq clock.Seq // the cursor sent with the initial snapshot, which has no rows
	wg          sync.WaitGroup

	mu           sync.Mutex
	snapshotSent bool           // Poll has returned the Ack and the empty snapshot
	ended        bool           // the Ended message has been queued
	queue        []live.Message // messages that wait for Poll; at most one batch per partition
	drained      chan struct{}  // closed and replaced when Poll empties queue
	lastSeq      clock.Seq      // the last row's seq; must increase, or clients would skip rows
}

var _ live.Follower = (*consumer)(nil)

// parseConsume returns the parsed statement if sql is a CONSUME, and otherwise nil.
func parseConsume(sql string, params []any) (*ast.Consume, error) {
	first := strings.TrimSpace(sql)
	if end := strings.IndexFunc(first, unicode.IsSpace); end >= 0 {
		first = first[:end]
	}
	if !strings.EqualFold(first, "CONSUME") {
		return nil, nil
	}
	values, err := sqljson.Params(params)
	if err != nil {
		return nil, err
	}
	stmts, err := (&engine.Request{SQL: sql, Params: values}).Statements()
	if err != nil {
		return nil, err
	}
	n, ok := stmts[0].Node.(*ast.Consume)
	if !ok || len(stmts) > 1 {
		return nil, fault.New(fault.InvalidSQL, "a subscription must contain exactly one statement")
	}
	return n, nil
}

func mayConsume(who session.Identity) error {
	if err := who.CheckWrite("consuming a topic"); err != nil {
		return err
	}
	return access.MayRun(who.Role, dialect.Consume, access.Makers, "")
}

func (c *conn) consume(who session.Identity, s *sub, n *ast.Consume) error {
	if err := mayConsume(who); err != nil {
		return err
	}
	all := c.srv.opts.Topics
	if all == nil {
		return topics.Missing()
	}
	count, err := all.Partitions(n.Topic)
	if err != nil {
		return err
	}
	if n.Partition >= count {
		return fault.New(fault.NotFound, "topic %s has no partition %d", n.Topic, n.Partition)
	}
	if err := c.reserve(s); err != nil {
		return err
	}
	parts, err := startPartitions(c.ctx, all, n, count)
	if err != nil {
		c.freeID(s)
		return err
	}
	ctx, cancel := context.WithCancel(c.ctx)
	f := &consumer{source: all, notify: func() { c.wake(s) }, logger: c.srv.opts.Logger,
		cancel: cancel, drained: make(chan struct{}), snapshotSeq: clock.SeqAt(time.Now())}
	f.lastSeq = f.snapshotSeq
	f.checkAccess = func() error {
		now, err := c.identity()
		if err != nil {
			return err
		}
		return mayConsume(now)
	}
	for _, p := range parts {
		f.wg.Go(func() { f.readPartition(ctx, p) })
	}
	c.activate(s, live.Via(f))
	return nil
}

// topicPart is a subscription's read position in one partition.
type topicPart struct {
	ast.Consume
	first []topics.Message // messages returned by the read that found the LATEST offset
}

// startPartitions returns a subscription's start positions. It resolves LATEST
// before the subscription is acknowledged, so that no later message is missed.
func startPartitions(ctx context.Context, source topics.Topics, n *ast.Consume, count int) (
	[]topicPart, error,
) {
	var parts []topicPart
	for i := range count {
		if n.Partition >= 0 && n.Partition != i {
			continue
		}
		p := topicPart{Consume: *n}
		p.Partition, p.Alone, p.Wait = i, n.Group != "", 0
		if n.From == ast.TopicLatest {
			b, err := source.Consume(ctx, &p.Consume)
			if err != nil {
				return nil, err
			}
			p.From, p.first = b.Next, b.Messages
		}
		parts = append(parts, p)
	}
	return parts, nil
}

const (
	pushWait  = 20 * time.Second // how long one Consume waits for messages
	pushPause = time.Second      // the pause after a retryable error
)

// readPartition queues a partition's messages until ctx ends.
func (f *consumer) readPartition(ctx context.Context, p topicPart) {
	f.enqueue(ctx, p.first)
	p.first, p.Wait = nil, pushWait
	for failing := false; ctx.Err() == nil; {
		b, err := f.source.Consume(ctx, &p.Consume)
		switch {
		case ctx.Err() != nil:
		case err == nil:
			p.From, failing = b.Next, false
			f.enqueue(ctx, b.Messages)
		case fault.CodeOf(err).Info().Retryable:
			if !failing {
				f.logger.Warn("failed to read a topic for a subscription; retrying",
					"topic", p.Topic,
					"partition", p.Partition, "error", err)
			}
			failing = true
			_ = retry.Sleep(ctx, pushPause) // it fails only when ctx ends, which also ends the loop
		default:
			f.end(live.Ended{Reason: live.Failed, Err: err})
		}
	}
}

// enqueue queues messages as changes, and blocks until Poll has emptied the queue.
func (f *consumer) enqueue(ctx context.Context, list []topics.Message) {
	if len(list) == 0 {
		return
	}
	if f.checkAccess() != nil {
		f.end(live.Ended{Reason: live.Revoked})
		return
	}
	f.mu.Lock()
	// Assign seqs and append under one lock, so that the queue stays in seq order.
	for i := 0; i < len(list) && !f.ended; i++ {
		f.lastSeq = max(f.lastSeq+1, clock.SeqAt(time.Now()))
		f.queue = append(f.queue, live.Changed{Event: &live.Event{
			Type: live.Insert, Columns: topics.Columns(), Rows: [][]value.Value{list[i].Row()},
			Seq: f.lastSeq, Commit: true,
		}})
	}
	drained := f.drained
	f.mu.Unlock()
	f.notify()
	select {
	case <-drained:
	case <-ctx.Done():
	}
}

// end stops all partitions and queues last, unless the consumer has already ended.
// Queued messages are dropped, except after a failure.
func (f *consumer) end(last live.Ended) {
	f.cancel()
	f.mu.Lock()
	first := !f.ended
	if first {
		if last.Reason != live.Failed {
			f.queue = nil
		}
		f.ended, f.queue = true, append(f.queue, last)
	}
	f.mu.Unlock()
	if first {
		f.notify()
	}
}

func (f *consumer) Poll(ctx context.Context, most int) (msgs []live.Message, more bool, err error) {
	if ctx.Err() != nil {
		return nil, false, fault.From(ctx.Err())
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if !f.snapshotSent {
		f.snapshotSent = true
		key := []string{"partition_id", "offset"}
		return []live.Message{live.Ack{Columns: topics.Columns(), Key: key},
			live.Batch{Status: live.Ready, LastSeq: f.snapshotSeq}}, true, nil
	}
	n := min(most, len(f.queue))
	msgs, f.queue = f.queue[:n:n], f.queue[n:]
	if len(f.queue) == 0 {
		f.queue = nil
		close(f.drained)
		f.drained = make(chan struct{})
	}
	return msgs, len(f.queue) > 0, nil
}

func (f *consumer) Close(why live.EndReason) {
	f.end(live.Ended{Reason: why})
	f.wg.Wait()
}

// The remaining methods of live.Follower mostly do nothing: a subscription to a
// topic has no snapshot, shard or cursor, and is not listed as a live query.

func (f *consumer) Progress() (live.Progress, bool) { return live.Progress{}, false }

func (f *consumer) NextBatch() {}

func (f *consumer) LoadOlder(int) error {
	return fault.New(fault.Unsupported,
		"load_older is not supported for topics; use CONSUME with FROM and an offset")
}

func (f *consumer) ID() ident.LiveID { return "" }

func (f *consumer) Shard() ident.ShardID { return 0 }

func (f *consumer) Info() live.Info { return live.Info{} }

func (f *consumer) Known() live.Known { return live.Known{} }

func (f *consumer) Columns() []result.Column { return topics.Columns() }
