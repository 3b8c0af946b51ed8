package flows

import (
	"context"
	"errors"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/core/exec"
	"github.com/kalamdb/kalamdb-go/core/session"
	"github.com/kalamdb/kalamdb-go/flows/internal/recent"
	"github.com/kalamdb/kalamdb-go/internal/records/flowrun"
	"github.com/kalamdb/kalamdb-go/internal/records/readset"
	"github.com/kalamdb/kalamdb-go/internal/retry"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/writeset"
)

// The leader of a shard runs its flows, for one term. It begins by writing the shard's lease, and
// all that it writes about runs and cursors is conditional on that row. So the shard refuses a
// deposed leader, and a write of this node that was still on its way when it began anew.
//
// When such a write fails, nobody knows for certain what is stored. The leader does not guess: it
// drops what it has in memory and begins again from the store, as after a crash.

const (
	leadEvery = 500 * time.Millisecond
	tellAfter = 30 * time.Second
)

// lease says who runs the flows of a shard.
type lease struct {
	Node ident.NodeID `json:"node"`
	Term uint64       `json:"term"`
}

// watchAll calls watch for each shard, including those that splits add.
func (s *Service) watchAll(ctx context.Context) {
	for watched := 0; ; {
		changed := s.DB.SplitsChanged()
		for _, id := range s.allShards()[watched:] {
			s.wg.Go(func() { s.watch(ctx, id) })
			watched++
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return
		}
	}
}

// watch runs the flows in a shard whenever this node leads it.
func (s *Service) watch(ctx context.Context, id ident.ShardID) {
	var failing time.Time // since when; the first tries may meet a cluster that is just beginning
	for {
		from := time.Now()
		err := s.lead(ctx, id)
		if errors.Is(err, errCut) {
			continue
		}
		if err != nil && ctx.Err() == nil {
			switch {
			case failing.IsZero() || time.Since(from) > tellAfter:
				failing = time.Now()
			case time.Since(failing) > tellAfter:
				failing = time.Now()
				s.Logger.Warn("failed to run the flows of a shard; will retry",
					"shard", id, "error", err)
			}
		}
		if retry.Sleep(ctx, leadEvery) != nil {
			return
		}
	}
}

// lead runs the flows in a shard until this node's term ends, or a write fails.
func (s *Service) lead(ctx context.Context, id ident.ShardID) error {
	if !s.Leads(id) {
		return nil
	}
	if _, err := s.earliest(id); fault.Is(err, fault.Unsupported) {
		return s.BeginJournal(ctx, id) // once all nodes are known to read one
	}
	select {
	case <-s.needed:
	case <-ctx.Done():
		return nil
	}
	ctx, abort := context.WithCancelCause(ctx)
	sh := &shard{Service: s, id: id, ctx: ctx, abort: abort, streams: make(map[int]*stream),
		writingLarge: make(chan struct{}, 1), queue: recent.NewQueue(),
		conditions: make(map[int]cachedCondition)}
	defer sh.workers.Wait()
	defer abort(nil)
	if err := sh.claim(); err != nil || !sh.leads() {
		return err
	}
	if err := sh.loadSplit(); err != nil {
		return err
	}
	sh.workers.Go(sh.endAtCut)
	s.mu.Lock()
	s.shards[id] = sh
	s.mu.Unlock()
	defer func() {
		s.mu.Lock()
		delete(s.shards, id)
		s.mu.Unlock()
	}()
	s.queues.Store(id, sh.queue)
	defer s.queues.Delete(id)
	if err := sh.begin(); err != nil {
		return err
	}
	defer sh.feed.Close()
	sh.loaded.Store(true)
	return sh.follow()
}

// claim takes the lease if this node leads the shard. Afterwards the node has all that earlier
// leaders wrote, and knows all flows and topics.
func (sh *shard) claim() error {
	if sh.lease.Node, sh.lease.Term = sh.Log.Leader(sh.id); !sh.leads() {
		return nil
	}
	if err := sh.Log.Barrier(sh.ctx, sh.id, ident.SystemShard); err != nil {
		return err
	}
	seq, err := sh.On(sh.id).Get(catalog.KeptCursors, flowrun.LeaseName, new(lease))
	if err != nil || !sh.leads() {
		return err
	}
	w, err := catalog.KeptCursors.Put(flowrun.LeaseName, sh.lease, seq)
	if err != nil {
		return err
	}
	out, err := sh.On(sh.id).Commit(sh.ctx, nil, w)
	if err != nil {
		return err
	}
	sh.fence = writeset.Write{Table: w.Table, PK: w.PK, Op: command.Check, Expect: out.Seq}
	return sh.Follow()
}

// leads reports whether this node still leads the shard in the term of its lease.
func (sh *shard) leads() bool {
	node, term := sh.Log.Leader(sh.id)
	return node == sh.Log.Node() && sh.lease == lease{node, term}
}

// Run is Host.Run for the statements of steps. It ends the work on the shard if this node is no
// longer its leader, so the attempt does not count as a failure.
func (sh *shard) Run(ctx context.Context, id session.Identity, req exec.Request, sink exec.Sink,
) error {
	if sh.abort == nil { // a client's statement uses the step, and holds no lease; see waitingStep
		return sh.Service.Run(ctx, id, req, sink)
	}
	if err := sh.Wiring.Pauses.CheckLeader(ctx, sh.id, sh.lease.Term); err != nil {
		if ctx.Err() == nil {
			sh.abort(err)
		}
		return err
	}
	return sh.Service.Run(ctx, id, req, sink)
}

// withLease returns a context whose statements commit only while the lease is this one.
func (sh *shard) withLease(ctx context.Context) context.Context {
	t := sh.fence.Table
	if t == nil { // a client's statement, as in Run
		return ctx
	}
	return readset.WithLease(ctx, &readset.Lease{Key: sh.fence.PK, Seq: sh.fence.Expect,
		Target: readset.Target{Table: t.ID, Schema: t.Version, Shard: sh.id,
			Partition: t.Partition(sh.id)}})
}

// write commits writes under the lease, and returns the seq of the last one. An error ends the
// work on the shard, except for PAYLOAD_TOO_LARGE, after which it is certain that nothing was
// written.
func (sh *shard) write(writes ...writeset.Write) (clock.Seq, error) {
	return sh.writeOrRedo(writes, func() bool { return false })
}

// writeOrRedo is write, but returns errRedo for a conflict that resolve has dealt with.
func (sh *shard) writeOrRedo(writes []writeset.Write, resolve func() bool) (clock.Seq, error) {
	if err := sh.Wiring.Pauses.Wait(sh.ctx); err != nil {
		return 0, err
	}
	release, err := sh.admitWrite(writes)
	if err != nil {
		return 0, err
	}
	defer release()
	out, err := sh.On(sh.id).Commit(sh.ctx, nil, append(writes, sh.fence)...)
	if fault.Is(err, fault.TransactionConflict) && resolve() {
		return 0, errRedo
	}
	if err != nil && !fault.Is(err, fault.PayloadTooLarge) {
		sh.abort(err)
	}
	return out.Seq, err
}

// earliest returns the oldest cursor that the journal of a shard serves.
func (s *Service) earliest(id ident.ShardID) (clock.Seq, error) {
	j, err := s.Feed.Machine.Journal(id)
	if err != nil {
		return 0, err
	}
	v := s.DB.View()
	defer v.Release()
	return j.Earliest(v)
}

// journals is called before a flow or a topic is made. It waits until the shards of a new cluster
// have their journals, since nobody would see a change that comes before.
func (s *Service) journals(ctx context.Context) error {
	s.need()
	ctx, cancel := context.WithTimeout(ctx, tellAfter)
	defer cancel()
	for _, n := range s.allShards() {
		for s.Log.Holds(n) {
			_, err := s.earliest(n)
			if err == nil {
				break
			}
			if !fault.Is(err, fault.Unsupported) || retry.Sleep(ctx, keepAfter) != nil {
				return err
			}
		}
	}
	return nil
}
