// Command cluster measures a cluster that it starts: its idle cost, its inserts beside those of the
// bare Raft library, a failover, and how fast a node catches up.
// Run it with make bench-replication.
package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"regexp"
	"syscall"
	"time"

	"github.com/kalamdb/kalamdb-go/tests/system/harness"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := start(ctx)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "cluster:", err)
		os.Exit(1)
	}
}

func start(ctx context.Context) error {
	var r run
	flag.StringVar(&r.binary, "bin", "bin/kalamdb-server", "server to start")
	flag.IntVar(&r.size, "nodes", 3, "number of servers, at least 3")
	flag.DurationVar(&r.duration, "duration", 10*time.Second, "duration of each part")
	only := flag.String("only", "", "regular expression that selects from the parts "+
		"bare, idle, inserts, bulk, failover, comeback and bulk-comeback")
	bare := flag.String("bare", "", "internal: run one node of the part bare")
	flag.Parse()
	if *bare != "" {
		return runBareNode(*bare, os.Stdin, os.Stdout)
	}
	if r.size < harness.Replicas {
		return fmt.Errorf("-nodes must be at least %d", harness.Replicas)
	}
	parts, err := regexp.Compile(*only)
	if err != nil {
		return err
	}
	return r.measure(ctx, parts, os.Stdout)
}
