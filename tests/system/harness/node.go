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

	"github.com/kalamdb/kalamdb-go/internal/testhook/failpoint"
	"github.com/kalamdb/kalamdb-go/internal/testkit/blackbox"
	"github.com/kalamdb/kalamdb-go/internal/testkit/timelimit"
)

const diskBytes = 1 << 30 // of a node in a scenario with FullDisk

// Node is one server. Its methods and its Process, which is nil after Kill and Stop, are for the
// goroutine that causes the faults. The other exported fields never change.
type Node struct {
	*blackbox.Node
	URL     string
	MySQL   string // host and port
	DataDir string

	ip        string // for clients; Host may be a name that only the nodes know
	mysqlPort int
	disk      string // the folder that holds DataDir
	mounted   bool
	cluster   []string // settings; nil for a single server
	binary    string
	ahead     time.Duration
}

func (e *Env) newNode() (n *Node, err error) {
	n = &Node{binary: e.config.Binary}
	if !e.Upgraded() {
		n.binary = e.config.Former
	}
	id, host := len(e.created)+1, "127.0.0.1"
	if e.network != nil {
		host = e.network.host(id)
	}
	if n.ip = host; e.Has(NewAddress) {
		host = fmt.Sprintf("node%d.test", id)
	}
	if n.Node, err = blackbox.NewNode(id, host); err != nil {
		return nil, err
	}
	if n.mysqlPort, err = blackbox.FreePort(); err != nil {
		return nil, err
	}
	n.URL = "http://" + net.JoinHostPort(n.ip, strconv.Itoa(n.Port))
	n.MySQL = net.JoinHostPort(n.ip, strconv.Itoa(n.mysqlPort))
	n.disk = filepath.Join(e.Dir, fmt.Sprint("node", n.ID))
	n.DataDir = filepath.Join(n.disk, "data")
	e.created = append(e.created, n)
	if err = os.Mkdir(n.disk, 0o700); err == nil && e.Has(FullDisk) {
		err = smallDisk(n.disk, diskBytes)
		n.mounted = err == nil
	}
	if err == nil && e.Has(NewAddress) {
		err = e.assignAddress(n)
	}
	return n, err
}

func clusterOf(nodes []*Node) (c blackbox.Cluster) {
	for _, n := range nodes {
		c = append(c, n.Node)
	}
	return c
}

func (n *Node) logFile() string { return n.disk + ".log" }

// configure makes the node a member of a cluster from its next start. nodes includes n.
func (n *Node) configure(nodes []*Node, join bool) {
	n.cluster = append(clusterOf(nodes).Settings(n.ID), fmt.Sprint("KALAMDB_CLUSTER_JOIN=", join),
		"KALAMDB_CLUSTER_ADVERTISE_URL="+n.URL)
}

// launch starts a node's process, and does not wait until it serves.
func (e *Env) launch(n *Node, extra ...string) (err error) {
	n.Process, err = blackbox.Launch(e.options(n, extra...))
	return err
}

func (e *Env) options(n *Node, extra ...string) blackbox.Options {
	env := []string{
		"KALAMDB_SERVER_HOST=" + n.ip, fmt.Sprint("KALAMDB_MYSQL_PORT=", n.mysqlPort),
		"KALAMDB_STORAGE_ENGINE=" + cmp.Or(e.Engine, "pebble"),
		fmt.Sprint("FAILPOINT_CLOCK=", n.ahead+time.Duration(e.ahead.Load())),
	}
	// Faults must meet the default timeouts, but the duration of a clean stop is not under test.
	for _, limit := range timelimit.ServerEnv() {
		if strings.HasPrefix(limit, "KALAMDB_SERVER_SHUTDOWN_TIMEOUT=") {
			env = append(env, limit)
		}
	}
	if e.Has(At(failpoint.RetainPurged)) && n.binary != e.config.Former {
		env = append(env, "KALAMDB_RETENTION_CLOCK_HOLD=0") // ClockJump stands for time that has passed
	}
	if e.Has(ClockStep) {
		env = append(env, failpoint.StepVariable+"="+n.clockControl())
	}
	if e.Has(syncFaults...) {
		env = append(env, failpoint.DiskVariable+"="+n.syncControl())
	}
	if e.redis != nil {
		env = append(env, e.redis.Env()...)
	}
	command := []string{n.binary}
	if limit := e.config.memoryLimit; limit > 0 {
		command = []string{"sh", "-c", fmt.Sprintf(`ulimit -d %d && exec "$0"`, limit>>10), n.binary}
	}
	if e.Has(NewAddress) {
		command = append(e.withHosts(), command...)
	}
	if e.network != nil {
		command = append(e.network.inside(n.ID), command...)
	}
	return blackbox.Options{
		Binary: command[0], Args: command[1:], Host: n.ip, Port: n.Port, DataDir: n.DataDir,
		LogFile: n.logFile(), Env: slices.Concat(env, n.cluster, e.settings, extra),
		DefaultTimeouts: true,
	}
}

// Kill ends the process with SIGKILL, if it runs.
func (n *Node) Kill() {
	if n.Process != nil {
		n.Process.Kill()
		n.Process = nil
	}
}

// Stop shuts a running node down cleanly.
func (n *Node) Stop() error {
	defer n.Kill()
	if err := n.Process.Stop(); err != nil {
		return fmt.Errorf("stop node %d: %w\n%s", n.ID, err, n.Tail(25))
	}
	return nil
}

// exited reports whether the process has ended without Kill or Stop.
func (n *Node) exited() bool { return n.Process != nil && !n.Alive() }

// wasKilled reports whether the process has ended by SIGKILL, as it does at a failpoint.
func (n *Node) wasKilled(ctx context.Context) bool {
	if !n.exited() {
		return false
	}
	exit, ok := errors.AsType[*exec.ExitError](n.Wait(ctx))
	if !ok {
		return false
	}
	status, ok := exit.Sys().(syscall.WaitStatus)
	return ok && status.Signaled() && status.Signal() == syscall.SIGKILL
}
