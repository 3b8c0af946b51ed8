package app

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/engine"
)

// RecoverAlone takes the data directory of a configured node out of a cluster that has lost its
// majority for good, and tells out what to do next. The server must not run.
func RecoverAlone(ctx context.Context, opts Options, out io.Writer) (err error) {
	return Recover(ctx, opts, Recovery{Alone: true}, out)
}

// Recovery holds the flags of "kalamdb-server recover". At least one must be set.
type Recovery struct {
	Alone             bool // see [engine.RecoverAlone]
	DiscardDamagedLog bool // see [engine.DiscardDamagedLog]
}

// Recover makes the data directory of a stopped server usable, and writes the next steps to out.
func Recover(ctx context.Context, opts Options, r Recovery, out io.Writer) (err error) {
	c := &opts.Config.Config
	if c.Cluster.On() && !r.Alone {
		return fault.New(fault.InvalidParameter, "a node that discards writes can't return to its "+
			"cluster; replace it with CLUSTER REPLACE, which loses nothing. If no other node has the "+
			"data, add --alone to make this one a single server")
	}
	if !c.Cluster.On() && r.Alone {
		return fault.New(fault.InvalidParameter, "recover requires the node's original [cluster] "+
			"settings: cluster.node, cluster.nodes and cluster.secret")
	}
	log, err := newLogger(c, opts.Stderr)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, log.close()) }()
	n := new(node)
	options := engineOptions(opts.Config, log.Logger)
	if r.Alone {
		if err := n.identify(&c.Cluster); err != nil {
			return err
		}
		options.Cluster = &engine.Cluster{
			Node: n.self.ID, Nodes: n.nodes, Sealer: n.sealer, QuorumTimeout: c.Cluster.QuorumTimeout,
		}
	}
	run := engine.RecoverAlone
	if r.DiscardDamagedLog {
		run = engine.DiscardDamagedLog
	}
	done, err := run(ctx, c.Storage.DataDir, options)
	if err != nil {
		return err
	}
	if done.Discarded {
		_, err = fmt.Fprintln(out, "The damaged log was discarded, so the latest writes may be lost. "+
			"After the next start,\nrun CHECK TABLE on your tables, end all logins and take a full backup.")
	} else if r.DiscardDamagedLog {
		_, err = fmt.Fprintln(out, "No log is damaged, so nothing was discarded.")
	}
	if err != nil || !r.Alone {
		return err
	}
	if len(done.Without) > 0 {
		fmt.Fprintf(out, "Node %d had no complete replica of shards %v, so their rows are "+
			"missing.\nBefore you create a new cluster from it, start it once as a single server "+
			"to create the tables in these shards.\n", n.self.ID, done.Without)
	}
	_, err = fmt.Fprintf(out, `%s has left cluster %s, and keeps all the data that node %d had.
Start the server without the [cluster] settings, or as the only node of the new cluster
%s, with cluster.nodes = ["%[3]d=HOST:PORT"]. Never start the other nodes of the
old cluster again with their existing data.
`, c.Storage.DataDir, done.Old, n.self.ID, done.New)
	return err
}
