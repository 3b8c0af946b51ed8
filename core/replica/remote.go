package replica

import (
	"context"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/apply"
	"github.com/kalamdb/kalamdb-go/core/command"
)

// Remote forwards work to other nodes, for shards of which this node has no replica.
type Remote interface {
	// Enabled reports whether the other methods can be used.
	Enabled() bool
	// Propose runs Log.Propose for c on another node, which has a replica of c's shard.
	Propose(ctx context.Context, c *command.Command) (apply.Outcome, error)
	// ValidateReads has another node check that the rows which the transaction own has read, listed
	// in c, are unchanged. That node first catches up with all acknowledged writes.
	ValidateReads(ctx context.Context, c *command.Command, own command.Tx) (apply.Outcome, error)
}

func isEnabled(r Remote) bool { return r != nil && r.Enabled() }

// UseRemote lets the coordinator reach the shards of other nodes. Call it before the first use.
func (c *Coordinator) UseRemote(r Remote) { c.remote = r }

// proposeAnywhere proposes a command on this node, or else on one that holds its shard.
func (c *Coordinator) proposeAnywhere(ctx context.Context, part *command.Command) (
	apply.Outcome, error,
) {
	out, err := c.log.Propose(ctx, part)
	if IsElsewhere(err) && isEnabled(c.remote) {
		return c.remote.Propose(ctx, part)
	}
	return out, err
}

// decisionRelay is a Remote that has another node propose a command.Decide.
type decisionRelay interface {
	RelayDecision(ctx context.Context, c *command.Command) (_ apply.Outcome, ok bool)
}

// proposeDecision proposes d, a transaction's commit or abort, to the system shard. If relay is
// set, it first asks other nodes to do so, because this node's own link to the shard's leader may
// be down. A decision may safely be repeated.
func (c *Coordinator) proposeDecision(ctx context.Context, d *command.Decide, relay bool) (
	apply.Outcome, error,
) {
	cmd := &command.Command{Shard: ident.SystemShard, Clock: c.clock.Now(), Decide: d}
	if r, ok := c.remote.(decisionRelay); ok && relay && !Leads(c.log, ident.SystemShard) {
		if out, ok := r.RelayDecision(ctx, cmd); ok {
			return out, nil
		}
	}
	return c.log.Propose(ctx, cmd)
}
