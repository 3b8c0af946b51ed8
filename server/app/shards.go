package app

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/cluster"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/internal/retry"
	"github.com/kalamdb/kalamdb-go/server/config"
	"github.com/kalamdb/kalamdb-go/store"
)

const (
	shardsSetting = "storage.shards"
	// shardsPerNode is the number of user shards that each node of a new cluster leads.
	shardsPerNode = 4

	askShardsEvery   = 100 * time.Millisecond
	askShardsTimeout = 2 * time.Second // for one round
	askShardsLogged  = 50              // one in this many rounds is logged
)

// configuredShards returns storage.shards, or 0 if it is not set. A program may have changed the
// value after loading the configuration.
func configuredShards(c *config.Loaded) int {
	if c.Source(shardsSetting) == config.FromDefault && c.Storage.Shards == store.DefaultShards {
		return 0
	}
	return c.Storage.Shards
}

// chooseShards returns the number of shards for a node without storage.shards, or 0 if its data
// directory already has one. It waits for the other nodes; see ADR 0134.
func chooseShards(
	ctx context.Context, dir string, c *engine.Cluster, log *slog.Logger,
) (int, error) {
	if _, err := os.Stat(filepath.Join(dir, "KALAMDB")); !errors.Is(err, fs.ErrNotExist) {
		return 0, nil // engine.Open reports any other error
	}
	ctx, cancel := cluster.Starting(ctx, c.StartTimeout, c.Stop)
	defer cancel()
	for round := 0; ; round++ {
		shards, missing, err := askShards(ctx, c)
		if shards > 0 || err != nil {
			return shards, err
		}
		if round%askShardsLogged == 0 {
			log.Info("waiting for the other nodes of the cluster", "node", c.Node,
				"missing", missing)
		}
		if retry.Sleep(ctx, askShardsEvery) != nil {
			return 0, fault.New(fault.NoQuorum, "too few nodes are responding to start the "+
				"cluster: %s; start them, or increase cluster.start_timeout", missing)
		}
	}
}

// askShards asks all other nodes once. If the number of shards is still open, it returns 0 and a
// description of the nodes that it waits for.
func askShards(ctx context.Context, c *engine.Cluster) (shards int, missing string, err error) {
	ctx, cancel := context.WithTimeout(ctx, askShardsTimeout)
	defer cancel()
	// A greeting without a directory is only a question. Release 0.5 checks it like any other, and
	// so answers only if its cluster has the default number.
	question := cluster.Greeting{Node: c.Node, Shards: store.DefaultShards, Release: c.Release,
		Commands: int(command.MaxVersion())}
	answers, errs := make([]cluster.Greeting, len(c.Nodes)), make([]error, len(c.Nodes))
	var wg sync.WaitGroup
	for i, n := range c.Nodes {
		if n.ID != c.Node {
			wg.Go(func() { answers[i], errs[i] = c.Greet(ctx, n, question) })
		}
	}
	wg.Wait()
	founder, running := !c.Join && c.Nodes[0].ID == c.Node, 0
	var waitingFor []string
	for i, n := range c.Nodes {
		var refused *cluster.Refusal
		switch {
		case answers[i].Cluster != "":
			return answers[i].Shards, "", nil
		case errors.As(errs[i], &refused) && !fault.Is(refused.Err, fault.StorageUnavailable):
			f := fault.From(refused.Err)
			err = fault.New(f.Code, "node %d rejected this node: %s", n.ID, f.Message)
		case errs[i] != nil:
			waitingFor = append(waitingFor, fmt.Sprintf("node %d at %s: %v", n.ID, n.API, errs[i]))
			if refused == nil && fault.Is(errs[i], fault.StorageUnavailable) {
				running++ // it has not opened its directory yet
			}
		case n.ID == c.Node:
			running++
		case founder || i == 0 && !c.Join:
			shards = answers[i].Shards
		default:
			waitingFor = append(waitingFor, fmt.Sprintf("node %d is not in a cluster yet", n.ID))
		}
	}
	if err != nil {
		return 0, "", err
	}
	if shards == 0 && founder && 2*running > len(c.Nodes) {
		shards = min(max(store.DefaultShards, shardsPerNode*len(c.Nodes)), store.MaxShards)
	}
	return shards, strings.Join(waitingFor, "; "), nil
}
