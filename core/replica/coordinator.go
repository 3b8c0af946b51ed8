package replica

import (
	"context"
	"crypto/rand"
	"encoding/binary"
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

// Coordinator commits commands of several shards together or not at all, on a log
// that can't do it by itself: it prepares each, has the system shard decide, and
// resolves each; see core/apply for the steps. It may die between any two of them:
// what it leaves is finished by Recover, here or on another node.
//
// Coordinator is safe for concurrent use. It keeps no goroutine beyond its calls.
type Coordinator struct {
	db      *store.DB
	machine *apply.Machine
	clock   *clock.Clock
	log     Log
	remote  Remote // nil without other nodes

	mu       sync.Mutex
	resolved []command.Tx // whose decisions may go; told with the next decision

	standing standing // used by Recover
}

// NewCoordinator returns a Coordinator that proposes to log, one command at a time,
// and recovers what stands in db, the store of m.
func NewCoordinator(
	db *store.DB, m *apply.Machine, ck *clock.Clock, log Log,
) *Coordinator {
	return &Coordinator{db: db, machine: m, clock: ck, log: log, standing: newStanding(time.Now)}
}

const (
	// finishWithin bounds how long a transaction is driven on that was begun,
	// whoever has gone away meanwhile.
	finishWithin = 5 * time.Second
	// keptResolved bounds the transactions that wait to be forgotten. Those above are
	// found by Recover.
	keptResolved = 1024
)

// Commit is Log.ProposeAll. When it fails with NO_QUORUM, SHUTTING_DOWN or the end of
// ctx, the transaction may happen still, whole or not at all. A request id makes it
// safe to send it again.
//
// Conditions on reads are not prepared, since readers would then keep writers out. They are
// validated once all writes are locked; see docs/adr/0065-validated-reads.md.
func (c *Coordinator) Commit(ctx context.Context, all []*command.Command) (
	[]apply.Outcome, error,
) {
	return c.commitWith(ctx, c.log.Propose, all)
}

// CommitAnywhere is Commit for commands whose shards may be on other nodes; see UseRemote.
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
	tx, err := c.begin()
	if err != nil {
		return nil, err
	}
	prepared, errs := c.each(cs, func(_ int, part *command.Command) (apply.Outcome, error) {
		p := *part
		p.Prepare = &command.Prepare{Tx: tx}
		return prepare(ctx, &p)
	})
	outs, err := refused(prepared, errs)
	if outs == nil && err == nil {
		outs, err = ValidateReads(ctx, c.db, c.machine, c.log, c.remote, withReads, tx)
		if err != nil {
			err = notCommitted(err)
		}
	}
	finish, cancel := context.WithTimeout(context.WithoutCancel(ctx), finishWithin)
	defer cancel()
	if outs != nil || err != nil {
		c.abort(finish, tx, cs, prepared, errs)
		return outs, err
	}
	parts := make([]command.Part, len(cs))
	for i := range cs {
		parts[i] = command.Part{Shard: cs[i].Shard, Seq: prepared[i].Seq}
	}
	d, err := c.decide(finish, command.Decide{Tx: tx, Commit: true, Parts: parts})
	if err != nil {
		return nil, fault.Wrap(fault.NoQuorum, err, "the outcome of the transaction is unknown; "+
			"it will either commit or roll back as a whole")
	}
	outs, errs = c.resolve(finish, d, parts)
	if !d.Commit {
		outs = make([]apply.Outcome, len(cs))
		outs[0] = tooLate
		return outs, nil
	}
	for i, err := range errs {
		if err != nil { // it is committed all the same, and Recover finishes it
			outs[i] = apply.Outcome{Seq: parts[i].Seq}
		}
		outs[i].Repeat = false // of the end of a part, not of the request
	}
	return outs, nil
}

// tooLate is the outcome of a transaction that somebody has given up before its
// coordinator came to decide.
var tooLate = apply.Outcome{Locked: true, Err: fault.New(fault.TransactionConflict,
	"the transaction took too long to commit and was rolled back; run it again")}

func (c *Coordinator) begin() (command.Tx, error) {
	var salt [8]byte
	if _, err := rand.Read(salt[:]); err != nil {
		return command.Tx{}, fault.Wrap(fault.Internal, err, "generate a transaction id")
	}
	return command.Tx{Began: c.clock.Now(), Salt: binary.BigEndian.Uint64(salt[:])}, nil
}

// each calls propose for all commands at once, and learns how far the shards are.
func (c *Coordinator) each(cs []*command.Command,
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

// refused returns what a transaction is answered with that could not be prepared
// everywhere, nothing when it was. A repeated request comes first.
func refused(prepared []apply.Outcome, errs []error) (outs []apply.Outcome, err error) {
	at := slices.IndexFunc(prepared, func(o apply.Outcome) bool { return o.Repeat })
	if at < 0 {
		at = slices.IndexFunc(prepared, func(o apply.Outcome) bool { return o.Err != nil })
	}
	if at >= 0 {
		outs = make([]apply.Outcome, len(prepared))
		outs[at] = prepared[at]
		return outs, nil
	}
	for _, err := range errs {
		if err != nil {
			return nil, notCommitted(err)
		}
	}
	return nil, nil
}

func notCommitted(err error) error {
	return fault.Wrap(fault.NoQuorum, err, "this attempt did not commit the transaction")
}

// abort forgets what was prepared. It needs no decision: nobody else could decide to
// commit. What it does not reach Recover finds, or refuses to be prepared later.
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

// retryDecide is how long after a failure a decision is asked for again.
const retryDecide = 20 * time.Millisecond

// decide proposes a decision until it knows what was decided.
func (c *Coordinator) decide(ctx context.Context, d command.Decide) (*apply.Decision, error) {
	d.Resolved = c.takeResolved()
	for again := false; ; again = true {
		leader, _ := c.log.Leader(ident.SystemShard)
		relay := again || leader == 0 || !d.Commit // only Recover decides to abort
		out, err := c.proposeDecision(ctx, &d, relay)
		if err == nil && out.Err == nil {
			c.clock.Observe(out.Seq)
			if relay && d.Commit && out.Decision.Forgotten {
				return nil, fault.New(fault.NoQuorum,
					"the record of the transaction's outcome is no longer available")
			}
			return out.Decision, nil
		}
		if err == nil || fault.Is(err, fault.ShuttingDown) || retry.Sleep(ctx, retryDecide) != nil {
			if err == nil {
				err = out.Err
			}
			return nil, err
		}
	}
}

// resolve ends all parts of a transaction, and has its decision forgotten once that is
// done.
func (c *Coordinator) resolve(ctx context.Context, d *apply.Decision, parts []command.Part) (
	[]apply.Outcome, []error,
) {
	outs, errs := c.resolveParts(ctx, d, parts, true)
	for _, err := range errs {
		if err != nil {
			return outs, errs
		}
	}
	if d.Commit {
		c.mu.Lock()
		defer c.mu.Unlock()
		if len(c.resolved) < keptResolved {
			c.resolved = append(c.resolved, d.Tx)
		}
	}
	return outs, errs
}

// resolveParts ends parts of a transaction, each again and again when it is to persist.
func (c *Coordinator) resolveParts(
	ctx context.Context, d *apply.Decision, parts []command.Part, persist bool,
) ([]apply.Outcome, []error) {
	cs := make([]*command.Command, len(parts))
	for i, p := range parts {
		cs[i] = &command.Command{Shard: p.Shard, Clock: c.clock.Now(),
			Resolve: &command.Resolve{Tx: d.Tx, Commit: d.Commit, Parts: d.Parts}}
	}
	return c.each(cs, func(_ int, part *command.Command) (out apply.Outcome, err error) {
		for {
			if out, err = c.proposeAnywhere(ctx, part); err == nil {
				return out, out.Err
			}
			if !persist || fault.Is(err, fault.ShuttingDown) || retry.Sleep(ctx, retryDecide) != nil {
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
