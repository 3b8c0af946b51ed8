// Command capacity measures how much more a cluster can serve than one server. Run it with make
// bench-cluster. It needs Linux.
//
// It compares processor time, so all nodes may share one machine. A node's cost is its time under a
// fixed rate of requests, less its idle time, divided by the operations of the whole cluster. One
// server's cost divided by the busiest node's is the capacity on separate machines. The server and
// the cluster take turns, and the result is the median of the rounds.
//
// Requests are sent in bursts, each after the previous one has been answered. That fixes how much
// can be batched, which a queue on a busy machine would otherwise decide. If the rate reached is
// far below -rate, idle time is a large part of what was measured, and the figures are rough.
//
// Any wrong answer or missing delivery ends the run with an error.
package main

import (
	"context"
	"flag"
	"fmt"
	"io"
	"maps"
	"os"
	"os/signal"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/kalamdb/kalamdb-go/tests/bench/results"
)

type options struct {
	binary, former, record string
	nodes                  []int
	mixes, routes          []string
	shards, users          int
	rate, burst, rounds    int
	duration               time.Duration
}

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := run(ctx, os.Args[1:], os.Stdout)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "capacity:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, args []string, out io.Writer) error {
	o, err := parseOptions(args)
	if err != nil {
		return err
	}
	return measure(ctx, o, out)
}

func parseOptions(args []string) (*options, error) {
	o, names := new(options), strings.Join(slices.Sorted(maps.Keys(mixes)), ",")
	flags := flag.NewFlagSet("capacity", flag.ExitOnError)
	flags.StringVar(&o.binary, "bin", "bin/kalamdb-server", "server to start")
	flags.StringVar(&o.former, "former", "", "server of another release to compare with, run alone")
	flags.StringVar(&o.record, "record", "", "file to add the results to")
	nodes := flags.String("nodes", "3,6,9", "sizes of the clusters")
	mix := flags.String("mix", "chat", "any of "+names)
	route := flags.String("route", "random,hint", "random sends requests and live queries to any "+
		"node, and hint to the one that the last response for their owner has named")
	flags.IntVar(&o.shards, "shards", 10, "number of user shards")
	flags.IntVar(&o.users, "users", 400, "number of users, in rooms of four")
	flags.IntVar(&o.rate, "rate", 300, "operations per second")
	flags.IntVar(&o.burst, "burst", 48, "operations that are sent at once")
	flags.IntVar(&o.rounds, "rounds", 3, "number of rounds")
	flags.DurationVar(&o.duration, "duration", 5*time.Second, "duration of a round")
	if err := flags.Parse(args); err != nil {
		return nil, err
	}
	for text := range strings.SplitSeq(*nodes, ",") {
		n, err := strconv.Atoi(text)
		if err != nil || n < 2 {
			return nil, fmt.Errorf("-nodes has %q; use numbers from 2, as in 3,6,9", text)
		}
		o.nodes = append(o.nodes, n)
	}
	o.mixes, o.routes = strings.Split(*mix, ","), strings.Split(*route, ",")
	unknownRoute := func(r string) bool { return r != results.Random && r != results.Hint }
	switch {
	case slices.ContainsFunc(o.mixes, func(m string) bool { return mixes[m] == nil }):
		return nil, fmt.Errorf("-mix is %q; use any of %s", *mix, names)
	case slices.ContainsFunc(o.routes, unknownRoute):
		return nil, fmt.Errorf("-route is %q; use random, hint or both", *route)
	case min(o.shards, o.users/roomSize, o.rate, o.burst, o.rounds) < 1 || o.duration <= 0:
		return nil, fmt.Errorf("all numbers must be positive, and -users at least %d", roomSize)
	}
	return o, nil
}
