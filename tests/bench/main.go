// Command bench measures servers and clusters from outside, beside PostgreSQL and MariaDB if they
// are installed. It prints one line of JSON for each figure, with the durability that was in force.
//
// The part requests uses the clients that programs use. In the other parts the
// load generator is kept cheap, because it shares the machine with the server:
// its own HTTP over kept connections, one goroutine for each client.
//
// With -record it also saves the figures from which tests/tools/docgen writes the docs.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"math"
	"os"
	"os/signal"
	"regexp"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// Figure is one line of the output.
type Figure struct {
	Name       string  `json:"name"`
	Value      float64 `json:"value"`
	Unit       string  `json:"unit"`
	Durability string  `json:"durability"` // "sync", or "none" where nothing is written
	Clients    int     `json:"clients"`
	Cores      int     `json:"cores"`
	Conditions string  `json:"conditions"`
}

// bench is one run: what to measure, for how long, and where figures go.
type bench struct {
	binary   string
	duration time.Duration  // of each measured load
	only     *regexp.Regexp // parts
	loads    *regexp.Regexp // of a part
	print    func(Figure) error
	million  int       // size of what is large
	messages int       // rows of the parts sql and ageing
	notes    io.Writer // what was skipped, for people

	largeRows  []int  // the sizes of the part large
	vectorRows []int  // the sizes of the part vectors
	python     string // the interpreter for the parts retrieval and recovery
	nodes      []int  // the cluster sizes of the parts capacity and replication

	former string // another release's server, for the parts capacity and apps

	capacityOptions capacityOptions
	appsOptions     appsOptions
	ageingOptions   ageingOptions

	recordings []func(context.Context) error // one for each -record flag
}

func main() {
	var err error
	switch args := os.Args[1:]; {
	case len(args) == 2 && args[0] == crowdArg:
		err = serveCrowd(args[1], os.Stdin, os.Stdout)
	case len(args) == 2 && args[0] == bareArg:
		err = runBareNode(args[1], os.Stdin, os.Stdout)
	case len(args) == 2 && args[0] == relayArg:
		err = runRelay(args[1], os.Stdout)
	case len(args) >= 3 && args[0] == recoveryArg:
		err = runRecoveryClient(context.Background(), args[1:], os.Stdin, os.Stdout)
	default:
		ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
		err = run(ctx, args, os.Stdout)
		stop()
	}
	if err != nil && !errors.Is(err, flag.ErrHelp) {
		fmt.Fprintln(os.Stderr, "bench:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, args []string, out io.Writer) error {
	b, err := parseFlags(args, out, os.Stderr)
	switch {
	case err != nil:
		return err
	case len(b.recordings) > 0:
		return b.recordings[0](ctx)
	}
	return b.run(ctx)
}

func parseFlags(args []string, out, notes io.Writer) (*bench, error) {
	b := &bench{notes: notes, only: new(regexp.Regexp), loads: new(regexp.Regexp),
		largeRows: []int{600_000, 6_000_000}, vectorRows: []int{20_000, 200_000}, nodes: []int{3}}
	b.print = func(f Figure) error { return json.NewEncoder(out).Encode(f) }
	flags, all := flag.NewFlagSet("bench", flag.ContinueOnError), regexp.MustCompile("")
	flags.SetOutput(notes)
	flags.StringVar(&b.binary, "bin", "bin/kalamdb-server", "the server to measure")
	flags.TextVar(b.only, "only", all, "run only the parts that match this expression")
	flags.TextVar(b.loads, "load", all, "of them, run only the loads that match this expression")
	flags.DurationVar(&b.duration, "time", 5*time.Second, "how long each load runs")
	flags.IntVar(&b.million, "million", 1_000_000, "how many users, or rows, the large parts have")
	flags.IntVar(&b.messages, "messages", 10_000, "how many messages the parts sql and ageing have")
	flags.Func("vectors", "how many rows the part vectors has, in turn (default 20000,200000)",
		sizesFlag(&b.vectorRows, 10))
	flags.Func("nodes", "cluster sizes for the parts capacity and replication, in turn (default 3)",
		sizesFlag(&b.nodes, 2))
	flags.Func("rows", "how many rows the part large has, in turn (default 600000,6000000)",
		sizesFlag(&b.largeRows, 50*largeRooms))
	for name, record := range map[string]func(context.Context, string) error{
		"": b.record, "-retrieval": b.recordRetrieval, "-history": b.recordHistory,
		"-apps": b.recordApps, "-plans": b.recordPlans, "-recovery": b.recordRecovery,
		"-large": b.recordLarge, "-small": b.recordSmall,
	} {
		flags.Func("record"+name, "measure the figures of benchmarks"+name+".json into this file",
			func(path string) error {
				b.recordings = append(b.recordings,
					func(ctx context.Context) error { return record(ctx, path) })
				return nil
			})
	}
	flags.StringVar(&b.former, "former", "", "capacity, apps: another release's server to compare")
	flags.StringVar(&b.python, "python", "python3", "a Python with the packages of sdk/python")
	b.appsOptions.register(flags)
	b.ageingOptions.register(flags)
	o := &b.capacityOptions
	o.register(flags)
	if err := flags.Parse(args); err != nil {
		return nil, err
	}
	switch {
	case len(b.recordings) > 0 && b.only.String()+b.loads.String() != "":
		return nil, errors.New("-record chooses the parts and loads itself; remove -only and -load")
	case len(b.recordings) > 1:
		return nil, errors.New("use each of the -record flags in a separate run")
	case b.appsOptions.members < 2:
		return nil, errors.New("-members must be at least 2")
	case o.record != "" && (b.only.String() == "" || !b.only.MatchString("capacity")):
		return nil, errors.New("-record-capacity needs -only capacity")
	case min(o.shards+1, o.users/roomSize, o.rate, o.burst, o.rounds) < 1 || b.duration <= 0:
		return nil, fmt.Errorf("all numbers must be positive, and -users at least %d", roomSize)
	}
	return b, nil
}

// sizesFlag parses a list such as "3,6,9".
func sizesFlag(sizes *[]int, least int) func(string) error {
	return func(list string) error {
		*sizes = nil
		for text := range strings.SplitSeq(list, ",") {
			n, err := strconv.Atoi(text)
			if err != nil || n < least {
				return fmt.Errorf("use numbers from %d, separated by commas", least)
			}
			*sizes = append(*sizes, n)
		}
		return nil
	}
}

// choicesFlag parses a list of known names, such as "random,hint".
func choicesFlag(chosen *[]string, known []string) func(string) error {
	return func(list string) error {
		*chosen = strings.Split(list, ",")
		for _, name := range *chosen {
			if !slices.Contains(known, name) {
				return fmt.Errorf("use any of %s", strings.Join(known, ","))
			}
		}
		return nil
	}
}

func (b *bench) run(ctx context.Context) error {
	parts := []struct {
		name  string
		run   func(context.Context) error
		large bool // takes minutes: runs only when it is asked for
	}{
		{"start", b.start, false},
		{"requests", b.requests, false},
		{"notify", b.notify, false},
		{"append", b.appended, false},
		{"stalled", b.stalled, false},
		{"subscriptions", b.subscriptions, false},
		{"reconnect", b.reconnect, false},
		{"rooms", b.rooms, false},
		{"fanout", b.fanout, false},
		{"room", b.room, false},
		{"groups", b.groups, false},
		{"own", b.own, false},
		{"calls", b.calls, true},
		{"users", b.users, true},
		{"small", b.small, true},
		{"large", b.large, true},
		{"points", b.points, true},
		{"shapes", b.shapes, true},
		{"flushing", b.flushing, true},
		{"backup", b.backup, true},
		{"uploads", b.uploads, true},
		{"rescue", b.rescue, true},
		{"flows", b.flows, true},
		{"sql", b.app, true},
		{"plans", b.plans, true},
		{"sysbench", b.sysbench, true},
		{"search", b.search, true},
		{"vectors", b.vectors, true},
		{"retrieval", b.retrieval, true},
		{"history", b.history, true},
		{"apps", b.apps, true},
		{"ageing", b.ageing, true},
		{"capacity", b.capacity, true},
		{"replication", b.replication, true},
		{"recovery", b.recovery, true},
	}
	for _, p := range parts {
		if !b.only.MatchString(p.name) || p.large && b.only.String() == "" {
			continue
		}
		if err := p.run(ctx); err != nil {
			return fmt.Errorf("%s: %w", p.name, err)
		}
	}
	return nil
}

// report prints a figure.
func (b *bench) report(f Figure) error {
	f.Cores = runtime.NumCPU()
	f.Value = math.Round(f.Value*1000) / 1000
	return b.print(f)
}
