package main

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"time"
)

// outcome is what a load came to.
type outcome struct {
	perSecond float64
	latencies []time.Duration // sorted
	cpu       usage           // of all of it
}

// at returns the latency below which the given share of all lies.
func (o outcome) at(share float64) time.Duration {
	if len(o.latencies) == 0 {
		return 0
	}
	return o.latencies[min(int(float64(len(o.latencies))*share), len(o.latencies)-1)]
}

// client is one of the clients of a load.
type client struct {
	step  func(n int) error // does the n-th unit of work
	close func()            // lets go of its connections; may be nil
}

// drive runs clients at once for a duration, each doing one step after
// another, and stops at the first error. pid is the server that they load.
func drive(ctx context.Context, pid, clients int, d time.Duration,
	connect func(i int) (client, error),
) (outcome, error) {
	var running []client
	for i := range clients {
		c, err := connect(i)
		if err != nil {
			return outcome{}, err
		}
		if c.close != nil {
			defer c.close()
		}
		running = append(running, c)
	}
	ctx, cancel := context.WithTimeout(ctx, d)
	defer cancel()
	took := make([][]time.Duration, clients)
	before, err := cpuOf(pid)
	if err != nil {
		return outcome{}, err
	}
	start := time.Now()
	failed := together(clients, func(i int) (err error) {
		took[i], err = repeat(ctx, running[i].step)
		return err
	})
	elapsed := time.Since(start)
	after, err := cpuOf(pid)
	all := slices.Concat(took...)
	slices.Sort(all)
	return outcome{float64(len(all)) / elapsed.Seconds(), all, after.since(before)},
		errors.Join(failed, err)
}

// together calls f for 0 to n-1 at once, and returns one of the errors.
func together(n int, f func(i int) error) error { return inParallel(n, n, f) }

// inParallel is like together, with a limited number of workers. Each stops at its first error.
func inParallel(workers, n int, f func(i int) error) error {
	errs := make([]error, workers)
	var wg sync.WaitGroup
	for w := range workers {
		wg.Go(func() {
			for i := w; i < n && errs[w] == nil; i += workers {
				errs[w] = f(i)
			}
		})
	}
	wg.Wait()
	return cmp.Or(errs...)
}

func repeat(ctx context.Context, step func(n int) error) ([]time.Duration, error) {
	var took []time.Duration
	for n := 0; ctx.Err() == nil; n++ {
		from := time.Now()
		if err := step(n); err != nil {
			return took, err
		}
		took = append(took, time.Since(from))
	}
	return took, nil
}

// load drives the clients that f tells of and reports its rate, its latencies
// and what a step of it took of the processors.
func (b *bench) load(
	ctx context.Context, f Figure, pid int, connect func(i int) (client, error),
) error {
	if !b.loads.MatchString(f.Name) {
		return nil
	}
	o, err := drive(ctx, pid, f.Clients, b.duration, connect)
	if err != nil {
		return err
	}
	return b.reportLoad(f, o)
}

func (b *bench) reportLoad(f Figure, o outcome) error {
	steps := float64(max(len(o.latencies), 1))
	return b.reportVariants(f, []variant{
		{"", "per second", o.perSecond},
		{"_p50", "ms", millis(o.at(0.5))},
		{"_p99", "ms", millis(o.at(0.99))},
		{"_cpu_server", "µs each", float64(o.cpu.server.Microseconds()) / steps},
		{"_cpu_client", "µs each", float64(o.cpu.client.Microseconds()) / steps},
	})
}

// variant is one of several figures with the same conditions.
type variant struct {
	suffix, unit string
	value        float64
}

// reportVariants reports f once for each variant, with the variant's suffix after its name.
func (b *bench) reportVariants(f Figure, variants []variant) error {
	name := f.Name
	for _, v := range variants {
		f.Name, f.Unit, f.Value = name+v.suffix, v.unit, v.value
		if err := b.report(f); err != nil {
			return err
		}
	}
	return nil
}
