package harness

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/kalamdb/kalamdb-go/internal/testkit/blackbox"
	"github.com/kalamdb/kalamdb-go/internal/testkit/timelimit"
)

const (
	clusterSecret = "a-secret-of-the-nodes-of-a-test!"
	diskBytes     = 1 << 30 // of a node in a scenario with FullDisk
)

// Node is one server. Its exported fields never change; its methods are for the goroutine that
// causes the faults.
type Node struct {
	ID      int
	URL     string
	MySQL   string // host and port
	DataDir string

	host                        string
	port, mysqlPort, raft, peer int
	disk                        string // the folder that holds DataDir
	mounted                     bool
	cluster                     []string // settings; nil for a single server
	binary                      string
	ahead                       time.Duration
	process                     *blackbox.Process // nil after Kill and Stop
}

func (e *Env) newNode() (n *Node, err error) {
	n = &Node{ID: len(e.created) + 1, host: "127.0.0.1", binary: e.config.Binary}
	if !e.Upgraded() {
		n.binary = e.config.Former
	}
	if e.network != nil {
		n.host = e.network.host(n.ID)
	}
	for _, port := range []*int{&n.port, &n.mysqlPort, &n.raft, &n.peer} {
		if *port, err = blackbox.FreePort(); err != nil {
			return nil, err
		}
	}
	n.URL = "http://" + net.JoinHostPort(n.host, strconv.Itoa(n.port))
	n.MySQL = net.JoinHostPort(n.host, strconv.Itoa(n.mysqlPort))
	n.disk = filepath.Join(e.Dir, fmt.Sprint("node", n.ID))
	n.DataDir = filepath.Join(n.disk, "data")
	e.created = append(e.created, n)
	if err = os.Mkdir(n.disk, 0o700); err == nil && e.Has(FullDisk) {
		err = smallDisk(n.disk, diskBytes)
		n.mounted = err == nil
	}
	return n, err
}

func (n *Node) address() string { return fmt.Sprintf("%d=%s:%d/%d", n.ID, n.host, n.raft, n.peer) }

func (n *Node) logFile() string { return n.disk + ".log" }

// configure makes the node a member of a cluster from its next start. nodes includes n.
func (n *Node) configure(nodes []*Node, join bool) {
	var addresses []string
	for _, other := range nodes {
		addresses = append(addresses, other.address())
	}
	n.cluster = []string{
		fmt.Sprint("KALAMDB_CLUSTER_NODE=", n.ID), fmt.Sprint("KALAMDB_CLUSTER_JOIN=", join),
		"KALAMDB_CLUSTER_NODES=" + strings.Join(addresses, ","),
		"KALAMDB_CLUSTER_SECRET=" + clusterSecret,
	}
}

// launch starts a node's process, and does not wait until it serves.
func (e *Env) launch(n *Node, extra ...string) (err error) {
	env := []string{
		"KALAMDB_SERVER_HOST=" + n.host, fmt.Sprint("KALAMDB_MYSQL_PORT=", n.mysqlPort),
		"KALAMDB_STORAGE_ENGINE=" + cmp.Or(e.Engine, "pebble"),
		fmt.Sprint("FAILPOINT_CLOCK=", n.ahead+time.Duration(e.ahead.Load())),
	}
	// Faults must meet the default timeouts, but the duration of a clean stop is not under test.
	for _, limit := range timelimit.ServerEnv() {
		if strings.HasPrefix(limit, "KALAMDB_SERVER_SHUTDOWN_TIMEOUT=") {
			env = append(env, limit)
		}
	}
	if e.redis != nil {
		env = append(env, e.redis.Env()...)
	}
	command := []string{n.binary}
	if e.network != nil {
		command = append(e.network.inside(n.ID), n.binary)
	}
	n.process, err = blackbox.Launch(blackbox.Options{
		Binary: command[0], Args: command[1:], Host: n.host, Port: n.port, DataDir: n.DataDir,
		LogFile: n.logFile(), Env: slices.Concat(env, n.cluster, e.settings, extra),
		DefaultTimeouts: true,
	})
	return err
}

// PID returns the process id of a running node.
func (n *Node) PID() int { return n.process.PID() }

// Kill ends the process with SIGKILL, if it runs.
func (n *Node) Kill() {
	if n.process != nil {
		n.process.Kill()
		n.process = nil
	}
}

// Stop shuts a running node down cleanly.
func (n *Node) Stop() error {
	defer n.Kill()
	if err := n.process.Stop(); err != nil {
		return fmt.Errorf("stop node %d: %w\n%s", n.ID, err, n.process.Tail(25))
	}
	return nil
}

// exited reports whether the process has ended without Kill or Stop.
func (n *Node) exited() bool { return n.process != nil && !n.process.Alive() }

// wasKilled reports whether the process has ended by SIGKILL, as it does at a failpoint.
func (n *Node) wasKilled(ctx context.Context) bool {
	if !n.exited() {
		return false
	}
	exit, ok := errors.AsType[*exec.ExitError](n.process.Wait(ctx))
	if !ok {
		return false
	}
	status, ok := exit.Sys().(syscall.WaitStatus)
	return ok && status.Signaled() && status.Signal() == syscall.SIGKILL
}
