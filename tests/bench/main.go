// Command bench measures a server from outside and prints one line of JSON for
// each figure, with the durability that was in force. Where PostgreSQL is
// installed the same work is done on it in the same run.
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
	messages int       // rows of the part sql
	notes    io.Writer // what was skipped, for people

	vectorRows []int  // the sizes of the part vectors
	python     string // the interpreter for the part retrieval
}

func main() {
	if len(os.Args) == 3 && os.Args[1] == crowdArg {
		if err := serveCrowd(os.Args[2], os.Stdin, os.Stdout); err != nil {
			fmt.Fprintln(os.Stderr, "crowd:", err)
			os.Exit(1)
		}
		return
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	bin := flag.String("bin", "bin/kalamdb-server", "the server to measure")
	only := flag.String("only", "", "run only the parts that match this expression")
	loads := flag.String("load", "", "of them, run only the loads that match this expression")
	duration := flag.Duration("time", 5*time.Second, "how long each load runs")
	million := flag.Int("million", 1_000_000, "how many users, or rows, the large parts have")
	messages := flag.Int("messages", 10_000, "how many messages the part sql has")
	vectors := flag.String("vectors", "20000,200000", "how many rows the part vectors has, in turn")
	record := flag.String("record", "",
		"run the parts that the docs show, and save their figures in this file")
	recordRetrieval := flag.String("record-retrieval", "",
		"run the part retrieval, and save its figures in this file")
	recordHistory := flag.String("record-history", "",
		"run the part history, and save its figures in this file")
	python := flag.String("python", "python3", "a Python with the packages that sdk/python needs")
	flag.Parse()
	parts, err := regexp.Compile(*only)
	wanted, loadsErr := regexp.Compile(*loads)
	vectorRows, sizesErr := parseSizes(*vectors)
	if err := errors.Join(err, loadsErr, sizesErr); err != nil {
		fmt.Fprintln(os.Stderr, "bench:", err)
		os.Exit(2)
	}
	b := &bench{binary: *bin, duration: *duration, only: parts, loads: wanted, million: *million,
		messages: *messages, notes: os.Stderr, vectorRows: vectorRows, python: *python}
	b.print = func(f Figure) error { return json.NewEncoder(os.Stdout).Encode(f) }
	files := slices.DeleteFunc([]string{*record, *recordRetrieval, *recordHistory},
		func(path string) bool { return path == "" })
	switch {
	case len(files) == 0:
		err = b.run(ctx)
	case *only != "" || *loads != "":
		err = errors.New("-record chooses the parts and loads itself; remove -only and -load")
	case len(files) > 1:
		err = errors.New("use -record, -record-retrieval and -record-history in separate runs")
	case *recordRetrieval != "":
		err = b.recordRetrieval(ctx, *recordRetrieval)
	case *recordHistory != "":
		err = b.recordHistory(ctx, *recordHistory)
	default:
		err = b.record(ctx, *record)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "bench:", err)
		os.Exit(1)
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
		{"users", b.users, true},
		{"cold", b.cold, true},
		{"points", b.points, true},
		{"shapes", b.shapes, true},
		{"flushing", b.flushing, true},
		{"backup", b.backup, true},
		{"uploads", b.uploads, true},
		{"rescue", b.rescue, true},
		{"flows", b.flows, true},
		{"sql", b.app, true},
		{"sysbench", b.sysbench, true},
		{"search", b.search, true},
		{"vectors", b.vectors, true},
		{"retrieval", b.retrieval, true},
		{"history", b.history, true},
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
