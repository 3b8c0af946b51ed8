package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/kalamdb/kalamdb-go/internal/retry"
	"github.com/kalamdb/kalamdb-go/internal/testkit/blackbox"
	"github.com/kalamdb/kalamdb-go/internal/testkit/timelimit"
)

const size = 6

type cluster struct {
	nodes []*blackbox.Process
	urls  []*url.URL
}

// startCluster starts the nodes in dir, and waits until all shards are in place. The caller must
// stop the cluster even after an error.
func startCluster(ctx context.Context, dir string, args []string) (*cluster, error) {
	c := new(cluster)
	self, err := os.Executable()
	if err != nil {
		return c, err
	}
	ports, err := prepare(dir)
	if err != nil {
		return c, err
	}
	var list []string
	for i, p := range ports {
		list = append(list, fmt.Sprintf("%d=127.0.0.1:%d/%d", i+1, p[1], p[2]))
	}
	settings := slices.DeleteFunc(os.Environ(), func(v string) bool {
		return !strings.HasPrefix(v, "KALAMDB_") || strings.HasPrefix(v, "KALAMDB_SERVER_PORT=") ||
			strings.HasPrefix(v, "KALAMDB_STORAGE_DATA_DIR=")
	})
	for i, p := range ports {
		node, err := blackbox.Launch(blackbox.Options{
			Binary:  filepath.Join(filepath.Dir(self), "..", "kalamdb-server"),
			DataDir: filepath.Join(dir, fmt.Sprint("node", i+1)), Port: p[0], Args: args,
			Env: append(slices.Clone(settings), fmt.Sprint("KALAMDB_CLUSTER_NODE=", i+1),
				"KALAMDB_CLUSTER_NODES="+strings.Join(list, ","),
				"KALAMDB_CLUSTER_SECRET=a-secret-of-the-nodes-of-a-test"),
		})
		if err != nil {
			return c, err
		}
		c.nodes = append(c.nodes, node)
		c.urls = append(c.urls, &url.URL{Scheme: "http", Host: fmt.Sprint("127.0.0.1:", p[0])})
	}
	for _, node := range c.nodes {
		if err := node.AwaitStart(ctx); err != nil {
			return c, err
		}
	}
	return c, c.awaitPlacement(ctx)
}

// prepare returns each node's ports for clients, Raft and calls, which a restart keeps.
// It also writes root's password where a single server would.
func prepare(dir string) (ports [size][3]int, err error) {
	file := filepath.Join(dir, "ports.json")
	if data, err := os.ReadFile(file); !errors.Is(err, fs.ErrNotExist) {
		return ports, errors.Join(err, json.Unmarshal(data, &ports))
	}
	for i := range 3 * size {
		if ports[i/3][i%3], err = blackbox.FreePort(); err != nil {
			return ports, err
		}
	}
	data, err := json.Marshal(ports)
	return ports, errors.Join(err, os.MkdirAll(dir, 0o700), os.WriteFile(file, data, 0o600),
		os.WriteFile(filepath.Join(dir, "root_password"), []byte(blackbox.RootPassword), 0o600))
}

// awaitPlacement waits until no node holds all shards any more, as the founders do at first.
func (c *cluster) awaitPlacement(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, timelimit.Patience)
	defer cancel()
	root := &blackbox.Client{
		URL: c.nodes[0].URL, Authorization: blackbox.Basic(blackbox.RootUser, blackbox.RootPassword),
	}
	for {
		r, err := root.SQL(ctx, "SELECT COUNT(*) > 0 AND SUM(state <> 'ready') = 0 FROM system.shards")
		if err == nil && r.Strings()[0][0] == "true" {
			return nil
		}
		if ended := retry.Sleep(ctx, 200*time.Millisecond); ended != nil {
			return fmt.Errorf("wait for the shards to be placed: %w", errors.Join(ended, err))
		}
	}
}

func (c *cluster) stop() error {
	stopped := make(chan error)
	for _, node := range c.nodes {
		go func() { stopped <- node.Stop() }()
	}
	var err error
	for range c.nodes {
		err = errors.Join(err, <-stopped)
	}
	return err
}
