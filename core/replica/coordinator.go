package replica

import (
	"cmp"
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/apply"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/internal/retry"
	"github.com/kalamdb/kalamdb-go/store"
)

// Coordinator commits commands on several shards atomically, by two-phase commit,
// for a log whose shards are independent Raft groups:
//
//  1. Prepare: each shard checks its command and stores it as an intent, which locks its rows.
//  2. Decide: the system shard records the decision. This is the commit point.
//  3. Resolve: each shard applies or discards its intent.
//
// The coordinator may crash between any two steps. Recover, on this or another node,
// then finishes the transaction. See core/apply for the shards' side of each step.
//
// Coordinator is safe for concurrent use. No goroutine outlives its calls.
type Coordinator struct {
	db      *store.DB
	machine *apply.Machine
	clock   *clock.Clock
	log     Log
	remote  Remote // reaches the shards of other nodes; nil if there are none

	mu       sync.Mutex
	resolved []command.Tx // finished transactions, whose records the next Decide deletes

	ages recordAges // when unfinished transactions were first seen; only Recover uses it
}

// NewCoordinator returns a Coordinator that proposes its steps with log.Propose. m
// is the Machine of db, in which Recover looks for unfinished transactions.
func NewCoordinator(
	db *store.DB, m *apply.Machine, ck *clock.Clock, log Log,
) *Coordinator {
	return &Coordinator{db: db, machine: m, clock: ck, log: log, ages: recordAges{now: time.Now}}
}

const (
	// finishTimeout bounds the steps after the prepare, which ignore the caller's context.
	finishTimeout = 5 * time.Second
	// maxResolved bounds the finished transactions whose decision records are queued for deletion.
	// Recover deletes the records of any others.
	maxResolved = 1024
)

// Commit implements Log.ProposeAll by two-phase commit. If it fails with NO_QUORUM,
// SHUTTING_DOWN or ctx's error, the transaction may still commit, but never in
// part. It is then safe to send again only with a request id.
//
// Conditions on reads are not prepared, since readers would then block writers. They
// are validated once all writes are locked; see docs/adr/0065-validated-reads.md.
func (c *Coordinator) Commit(ctx context.Context, all []*command.Command) (
	[]apply.Outcome, error,
) {
	return c.commitWith(ctx, c.log.Propose, all)
}

// CommitAnywhere is like Commit, but also reaches shards that have no replica on this node.
func (c *Coordinator) CommitAnywhere(ctx context.Context, all []*command.Command) (
	[]apply.Outcome, error,
) {
	return c.commitWith(ctx, c.proposeAnywhere, all)
}

type proposeFunc func(context.Context, *command.Command) (apply.Outcome, error)

func (c *Coordinator) commitWith(ctx context.Context, prepare proposeFunc, all []*command.Command) (
	[]apply.Outcome, error,
) {
	outs, err := c.commit(ctx, prepare, withoutReads(all), all)
	if err != nil {
		return nil, err
	}
	return append(outs, make([]apply.Outcome, len(all)-len(outs))...), nil
}

func (c *Coordinator) commit(
	ctx context.Context, prepare proposeFunc, cs, withReads []*command.Command,
) ([]apply.Outcome, error) {
	tx := command.Tx{Began: c.clock.Now(), Salt: rand.Uint64()}
	prepared, errs := c.proposeEach(cs, func(_ int, part *command.Command) (apply.Outcome, error) {
		p := *part
		p.Prepare = &command.Prepare{Tx: tx}
		return prepare(ctx, &p)
	})
	outs, err := prepareResult(prepared, errs)
	if err == nil {
		outs, err = ValidateReads(ctx, c.db, c.machine, c.log, c.remote, withReads, tx)
		if outs != nil {
			err = errRefused
		}
	}
	finish, cancel := context.WithTimeout(context.WithoutCancel(ctx), finishTimeout)
	defer cancel()
	if err != nil {
		c.abort(finish, tx, cs, prepared, errs)
		if errors.Is(err, errRefused) {
			return outs, nil
		}
		return nil, fault.Wrap(fault.NoQuorum, err, "this attempt did not commit the transaction")
	}
	parts := make([]command.Part, len(cs))
	for i := range cs {
		parts[i] = command.Part{Shard: cs[i].Shard, Seq: prepared[i].Seq}
	}
	d, err := c.decide(finish, command.Decide{Tx: tx, Commit: true, Parts: parts})
	// The decision may have been recorded, so hide the Elsewhere error, on which the caller would
	// run the transaction again on another node. A timeout would suggest a rollback.
	if IsElsewhere(err) || fault.Is(err, fault.StatementTimeout) {
		err = fault.New(fault.NoQuorum, "%v", err)
	}
	if err != nil {
		return nil, fault.Wrap(fault.NoQuorum, err, "the outcome of the transaction is unknown; "+
			"it will either commit or roll back as a whole")
	}
	outs, errs = c.resolve(finish, d, parts)
	if !d.Commit {
		outs = make([]apply.Outcome, len(cs))
		outs[0] = abortedByRecovery
		return outs, nil
	}
	for i, err := range errs {
		if err != nil { // the transaction has committed anyway; Recover resolves this part
			outs[i] = apply.Outcome{Seq: parts[i].Seq}
		}
		outs[i].Repeat = false // a repeated Resolve does not mean a repeated request
	}
	return outs, nil
}

// abortedByRecovery is the outcome of a transaction that Recover aborted before its coordinator
// could decide. It sets Locked, as a lock conflict does, so that the commands are retried.
var abortedByRecovery = apply.Outcome{Locked: true, Err: fault.New(fault.TransactionConflict,
	"the transaction took too long to commit and was rolled back; run it again")}

// proposeEach calls propose for all commands concurrently, and returns the results
// in their order. It advances the clock past the seqs in the outcomes.
func (c *Coordinator) proposeEach(cs []*command.Command,
	propose func(i int, part *command.Command) (apply.Outcome, error),
) ([]apply.Outcome, []error) {
	outs, errs := make([]apply.Outcome, len(cs)), make([]error, len(cs))
	var wg sync.WaitGroup
	for i, part := range cs {
		wg.Go(func() { outs[i], errs[i] = propose(i, part) })
	}
	wg.Wait()
	for _, out := range outs {
		c.clock.Observe(out.Seq)
	}
	return outs, errs
}

// errRefused means that a shard rejected its part. Commit then aborts, and returns that outcome.
var errRefused = errors.New("replica: a shard refused the transaction")

// prepareResult returns no error if every shard has prepared its command. If one has
// refused, it returns errRefused and outcomes with that refusal, preferring a repeated
// request. Otherwise it returns the first error.
func prepareResult(prepared []apply.Outcome, errs []error) ([]apply.Outcome, error) {
	at := slices.IndexFunc(prepared, func(o apply.Outcome) bool { return o.Repeat })
	if at < 0 {
		at = slices.IndexFunc(prepared, func(o apply.Outcome) bool { return o.Err != nil })
	}
	if at < 0 {
		return nil, cmp.Or(errs...)
	}
	outs := make([]apply.Outcome, len(prepared))
	outs[at] = prepared[at]
	return outs, errRefused
}

// abort discards the writes that shards may have prepared. It records no decision, because only
// this coordinator could decide to commit. Recover cleans up the shards that abort can't reach.
func (c *Coordinator) abort(ctx context.Context, tx command.Tx, cs []*command.Command,
	prepared []apply.Outcome, errs []error,
) {
	var parts []command.Part
	for i := range cs {
		if errs[i] != nil || prepared[i].Err == nil && !prepared[i].Repeat {
			parts = append(parts, command.Part{Shard: cs[i].Shard})
		}
	}
	c.resolveParts(ctx, &apply.Decision{Tx: tx}, parts, false)
}

// stepRetryDelay is the pause before a failed Decide or Resolve is proposed again.
const stepRetryDelay = 20 * time.Millisecond

// decide proposes d until ctx ends, and returns the recorded decision. The first
// decision for a transaction wins, so the result may differ from d.
func (c *Coordinator) decide(ctx context.Context, d command.Decide) (*apply.Decision, error) {
	d.Resolved = c.takeResolved()
	for again := false; ; again = true {
		leader, _ := c.log.Leader(ident.SystemShard)
		// On a retry, without a known leader, or for an abort (which only Recover proposes), let
		// another node propose the decision, in case this one can't reach the leader.
		relay := again || leader == 0 || !d.Commit
		out, err := c.proposeDecision(ctx, &d, relay)
		if err == nil && out.Err == nil {
			c.clock.Observe(out.Seq)
			if relay && d.Commit && out.Decision.Forgotten {
				return nil, fault.New(fault.NoQuorum,
					"the record of the transaction's outcome is no longer available")
			}
			return out.Decision, nil
		}
		if err == nil || fault.Is(err, fault.ShuttingDown) || retry.Sleep(ctx, stepRetryDelay) != nil {
			return nil, cmp.Or(err, out.Err)
		}
	}
}

// resolve applies decision d on all shards of the transaction, with retries. If a
// commit is then resolved everywhere, it queues the decision record for deletion.
func (c *Coordinator) resolve(ctx context.Context, d *apply.Decision, parts []command.Part) (
	[]apply.Outcome, []error,
) {
	outs, errs := c.resolveParts(ctx, d, parts, true)
	if d.Commit && cmp.Or(errs...) == nil {
		c.mu.Lock()
		defer c.mu.Unlock()
		if len(c.resolved) < maxResolved {
			c.resolved = append(c.resolved, d.Tx)
		}
	}
	return outs, errs
}

// resolveParts proposes a Resolve to each part's shard, concurrently. With
// withRetries, it repeats a failed proposal until ctx ends.
func (c *Coordinator) resolveParts(
	ctx context.Context, d *apply.Decision, parts []command.Part, withRetries bool,
) ([]apply.Outcome, []error) {
	cs := make([]*command.Command, len(parts))
	for i, p := range parts {
		cs[i] = &command.Command{Shard: p.Shard, Clock: c.clock.Now(),
			Resolve: &command.Resolve{Tx: d.Tx, Commit: d.Commit, Parts: d.Parts}}
	}
	return c.proposeEach(cs, func(_ int, part *command.Command) (out apply.Outcome, err error) {
		for {
			if out, err = c.proposeAnywhere(ctx, part); err == nil {
				return out, out.Err
			}
			if !withRetries || fault.Is(err, fault.ShuttingDown) || retry.Sleep(ctx, stepRetryDelay) != nil {
				return out, err
			}
		}
	})
}

func (c *Coordinator) takeResolved() []command.Tx {
	c.mu.Lock()
	defer c.mu.Unlock()
	list := c.resolved
	c.resolved = nil
	return list
}
