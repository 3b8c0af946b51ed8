package member

import (
	"context"
	"errors"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/core/replica"
)

// Duty has one node at a time do what belongs to the leader of the system tables: it finishes
// what changes of the catalogue another one has left half done, and has the jobs. This work
// carries the term it began under, so that it changes nothing any more once a later leader
// has begun.
//
// A Duty has no goroutine of its own; its owner runs Serve.
type Duty struct {
	Log     replica.Log
	Jobs    Jobs
	Recover func(context.Context) error // finishes changes of the catalogue
	Logger  *slog.Logger

	clock *clock.Clock
	turns chan struct{} // has a token when another node may lead
	term  atomic.Uint64 // in which this node has taken up its duties last
}

// Jobs are begun by the node that takes up the duties; see job.Manager.
type Jobs interface {
	TakeUp(context.Context) error
	Begin()
	Rest() error
}

// Term returns the term in which this node has taken up the duties last, 0 for never.
func (d *Duty) Term() uint64 { return d.term.Load() }

// retakeEvery is how often a node tries to take up its duties when that failed, and
// looks whether it still has them.
const retakeEvery = time.Second

// led is told when another node leads a shard.
func (d *Duty) led(s ident.ShardID, _ ident.NodeID, _ uint64) {
	if s != ident.SystemShard {
		return
	}
	select {
	case d.turns <- struct{}{}:
	default:
	}
}

// Serve takes up and lays down the duties of the leader, until ctx ends.
func (d *Duty) Serve(ctx context.Context) {
	tick := time.NewTicker(retakeEvery)
	defer tick.Stop()
	var since uint64 // term in which this node has the duties; 0 for none
	for {
		node, term := d.Log.Leader(ident.SystemShard)
		if node != d.Log.Node() {
			term = 0
		}
		var err error
		if since != 0 && since != term {
			err, since = d.Jobs.Rest(), 0
		}
		if err == nil && term != 0 && since == 0 {
			if err = d.takeUp(ctx, term); err == nil {
				since = term
			}
		}
		if err != nil && ctx.Err() == nil {
			d.Logger.Warn("failed to start or stop the leader's background work; will retry",
				"term", term, "error", err)
		}
		select {
		case <-d.turns:
		case <-tick.C:
		case <-ctx.Done():
			return
		}
	}
}

func (d *Duty) takeUp(ctx context.Context, term uint64) error {
	d.term.Store(term)
	// The previous leader can store jobs until the shard has seen this term. Nobody would run one
	// that it stored after TakeUp.
	fence := &command.Command{Shard: ident.SystemShard}
	if d.clock != nil {
		fence.Clock = d.clock.Now()
	}
	out, err := replica.Propose(ctx, replica.As(d.Log, term), fence)
	if err := errors.Join(err, out.Err); err != nil {
		return err
	}
	if err := d.Jobs.TakeUp(ctx); err != nil {
		return err
	}
	if err := d.Recover(ctx); err != nil { // which may ask for jobs
		return errors.Join(err, d.Jobs.Rest())
	}
	d.Jobs.Begin()
	return nil
}
