package simulated_test

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kalamdb/kalamdb-go/internal/retry"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/internal/testkit/blackbox"
	"github.com/kalamdb/kalamdb-go/internal/testkit/timelimit"
	"github.com/kalamdb/kalamdb-go/internal/transport/nodenet"
	"github.com/kalamdb/kalamdb-go/server/app"
	"github.com/kalamdb/kalamdb-go/server/config"
	"github.com/kalamdb/kalamdb-go/tests/system/outage"
)

var (
	nodes  = flag.Int("nodes", 3, "the size of the cluster, at least 3")
	rounds = flag.Int("rounds", 1, "outages of each kind")
	only   = flag.String("kinds", "", "cause only the kinds of outages that contain this text")
	stall  = flag.Duration("stall", timelimit.Patience, "how long the simulated clock may stand still")
)

func TestOutages(t *testing.T) {
	kinds := slices.DeleteFunc(outage.Kinds(), func(k outage.Kind) bool { return !strings.Contains(string(k), *only) })
	if *nodes < 3 || *rounds < 1 || len(kinds) == 0 {
		t.Fatalf("use at least 3 nodes, 1 round and one of the kinds %v", outage.Kinds())
	}
	random := rand.New(rand.NewPCG(testkit.Seed(t), 0))
	simulate(t, func(t *testing.T) {
		c, settle := startCluster(t)
		for range *rounds {
			for _, kind := range kinds {
				length := time.Minute + time.Duration(random.IntN(30_000))*time.Millisecond
				if err := c.Run(t.Context(), c.Draw(kind, length, random)); err != nil {
					t.Errorf("%s: %v", kind, err)
				}
				settle()
			}
		}
	})
}

// simulate runs a test in simulated time, and crashes with all stacks if that stands still.
func simulate(t *testing.T, test func(*testing.T)) {
	var advanced atomic.Bool
	var watchdog sync.WaitGroup
	t.Cleanup(watchdog.Wait)
	watchdog.Go(func() {
		for retry.Sleep(t.Context(), *stall) == nil {
			if !advanced.Swap(false) {
				debug.SetTraceback("all")
				panic("the simulated clock stands still; look for a goroutine in sync.Mutex.Lock, " +
					"and see docs/adr/0118-simulated-time.md")
			}
		}
	})
	synctest.Test(t, func(t *testing.T) {
		// The clock starts in 2000, before the epoch of the servers' ids.
		<-time.After(time.Until(time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)))
		var ticker sync.WaitGroup
		t.Cleanup(ticker.Wait)
		ticker.Go(func() {
			for retry.Sleep(t.Context(), time.Second) == nil {
				advanced.Store(true)
			}
		})
		test(t)
	})
}

// startCluster returns a settled cluster, and a function that waits until it has settled again.
func startCluster(t *testing.T, settings ...string) (_ *outage.Cluster, settle func()) {
	life, end := context.WithCancel(context.Background())
	w := &network{life: life, listeners: map[netip.AddrPort]*listener{}}
	t.Cleanup(func() {
		end()
		w.wg.Wait()
	})
	var members blackbox.Cluster
	for id := 1; id <= *nodes; id++ {
		members = append(members, &blackbox.Node{ID: id, Host: addressOf(id, 0).Addr().String(),
			Port: 8080, Raft: 7001, API: 7002})
	}
	c := &outage.Cluster{Nodes: map[int]outage.Node{}, Network: w, Logf: func(format string, args ...any) {
		fmt.Fprintln(t.Output(), time.Now().Format("15:04:05.000"), fmt.Sprintf(format, args...))
	}}
	for _, n := range members {
		startServer(t, host{w, n.ID}, slices.Concat(members.Settings(n.ID), settings,
			[]string{"KALAMDB_SERVER_HOST=" + n.Host}))
		c.Nodes[n.ID] = connect(host{w, clients}, n)
	}
	settle = func() {
		root := func(id int) *blackbox.Client { return c.Nodes[id].Root }
		if err := members.Settle(t.Context(), timelimit.Patience, root); err != nil {
			t.Fatal(err)
		}
	}
	settle()
	// A token is cheaper to check than a password. It must be newer than the account.
	claims := blackbox.AccessClaims(blackbox.RootUser, time.Now().Add(time.Second))
	claims.Role, claims.ExpiresAt = "dba", time.Now().AddDate(1, 0, 0).Unix()
	for _, n := range c.Nodes {
		n.Root.Authorization = "Bearer " + blackbox.Sign(claims, blackbox.JWTSecret)
	}
	if _, err := c.Nodes[1].Root.SQL(t.Context(), outage.Schema); err != nil {
		t.Fatal(err)
	}
	return c, settle
}

// startServer runs a server with the default timeouts until the test ends. The flag -artifacts
// keeps its log.
func startServer(t *testing.T, h host, settings []string) {
	dir := t.TempDir()
	loaded, err := config.Load(config.Input{Home: dir, Dir: dir, Environ: append(settings,
		"KALAMDB_STORAGE_SHARDS=3", "KALAMDB_STORAGE_RESERVE=0",
		"KALAMDB_STORAGE_DATA_DIR="+filepath.Join(dir, "data"),
		"KALAMDB_AUTH_ROOT_PASSWORD="+blackbox.RootPassword, "KALAMDB_AUTH_JWT_SECRET="+blackbox.JWTSecret)})
	if err != nil {
		t.Fatal(err)
	}
	log, err := os.Create(filepath.Join(t.ArtifactDir(), fmt.Sprintf("node%d.log", h.id)))
	if err != nil {
		t.Fatal(err)
	}
	var wg sync.WaitGroup
	t.Cleanup(wg.Wait)
	wg.Go(func() {
		defer log.Close()
		if err := app.Run(nodenet.With(t.Context(), h), app.Options{Config: loaded, Stderr: log}); err != nil {
			t.Errorf("node %d: %v", h.id, err)
		}
	})
}

func connect(from host, n *blackbox.Node) outage.Node {
	address := addressOf(n.ID, n.Port).String()
	root := &blackbox.Client{URL: "http://" + address,
		Authorization: blackbox.Basic(blackbox.RootUser, blackbox.RootPassword),
		HTTP: &http.Client{Transport: &http.Transport{DisableKeepAlives: true,
			DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) { return from.Dial(ctx, address) }}}}
	return outage.Node{Root: root, Raft: n.Raft, API: n.API,
		Dial: func(ctx context.Context) (*blackbox.Socket, error) {
			c, err := from.Dial(ctx, address)
			if err != nil {
				return nil, err
			}
			return blackbox.Upgrade(ctx, c, address, root.Header())
		}}
}
