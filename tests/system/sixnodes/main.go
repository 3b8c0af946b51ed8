// Command sixnodes stands in for kalamdb-server, so that tests which were written for one server
// run unchanged on a cluster. It starts six nodes, and a proxy that sends each request to the next
// one.
//
// It reads KALAMDB_SERVER_PORT and KALAMDB_STORAGE_DATA_DIR, and passes its arguments and all other
// settings to the nodes. Their program is kalamdb-server in the folder above its own.
//
//	bin/six/kalamdb-server --config kalamdb.toml
//	bin/six/kalamdb-server -- go test ./tests/e2e
//
// The second form runs a command with KALAM_TEST_URL and KALAM_PASSWORD, on a temporary cluster.
package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"sync/atomic"
	"syscall"

	"github.com/kalamdb/kalamdb-go/internal/testkit/blackbox"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := run(ctx, os.Args[1:])
	if stop(); err != nil {
		fmt.Fprintln(os.Stderr, "sixnodes:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, args []string) (err error) {
	if os.Getenv("KALAM_STOP_WITH_STDIN") != "" { // kalam wants a temporary server of its own
		self, err := os.Executable()
		if err != nil {
			return err
		}
		return syscall.Exec(filepath.Join(self, "../../kalamdb-server"), os.Args, os.Environ())
	}
	var command []string
	dir := os.Getenv("KALAMDB_STORAGE_DATA_DIR")
	if len(args) > 1 && args[0] == "--" {
		command, args = args[1:], nil
		if dir, err = os.MkdirTemp("", "kalamdb-six-"); err != nil {
			return err
		}
		defer func() {
			if err != nil {
				err = fmt.Errorf("%w; the nodes' logs are in %s", err, dir)
			} else {
				err = os.RemoveAll(dir)
			}
		}()
	}
	if dir == "" {
		return errors.New("set KALAMDB_STORAGE_DATA_DIR, or give a command after --")
	}
	c, err := prepare(dir)
	if err != nil {
		return err
	}
	// The last nodes of a previous run may take seconds to stop, and still hold their ports.
	lock, err := os.Open(dir)
	if err != nil {
		return err
	}
	defer lock.Close()
	if err := syscall.Flock(int(lock.Fd()), syscall.LOCK_EX); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, c.Stop()) }()
	if err := startNodes(ctx, c, dir, args); err != nil {
		return err
	}
	listener, err := net.Listen("tcp", "127.0.0.1:"+cmp.Or(os.Getenv("KALAMDB_SERVER_PORT"), "0"))
	if err != nil {
		return err
	}
	proxy := &http.Server{Handler: roundRobin(c)}
	served := make(chan error, 1)
	go func() { served <- proxy.Serve(listener) }()
	defer proxy.Close()
	if command != nil {
		cmd := exec.CommandContext(ctx, command[0], command[1:]...)
		cmd.Stdout, cmd.Stderr = os.Stdout, os.Stderr
		cmd.Env = append(os.Environ(), "KALAM_TEST_URL=http://"+listener.Addr().String(),
			"KALAM_PASSWORD="+blackbox.RootPassword)
		return cmd.Run()
	}
	select {
	case <-ctx.Done():
		return nil
	case err := <-served:
		return err
	}
}

func roundRobin(nodes blackbox.Cluster) http.Handler {
	var requests atomic.Uint64
	return &httputil.ReverseProxy{
		FlushInterval: -1,
		Transport:     &http.Transport{DisableCompression: true, MaxIdleConnsPerHost: 64},
		Rewrite: func(r *httputil.ProxyRequest) {
			n := nodes[requests.Add(1)%uint64(len(nodes))]
			r.SetURL(&url.URL{Scheme: "http", Host: fmt.Sprint(n.Host, ":", n.Port)})
			r.Out.Host = r.In.Host
			blackbox.LimitBody(r.Out)
		},
	}
}
