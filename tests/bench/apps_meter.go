package main

import (
	"context"
	"errors"
	"time"

	"github.com/kalamdb/kalamdb-go/internal/retry"
	"github.com/kalamdb/kalamdb-go/tests/system/harness"
)

// cpuMeter measures the processor time of some servers, in microseconds.
type cpuMeter struct {
	pids []int
	idle float64 // per second; it is subtracted from every cost
}

// during returns the time that the servers use while f runs.
func (m *cpuMeter) during(f func() error) (float64, error) {
	u, err := observeProcesses(m.pids, f)
	used := -m.idle * u.elapsed.Seconds()
	for _, d := range u.nodes {
		used += float64(d.Microseconds())
	}
	return used, err
}

// measureIdle sets m.idle. An idle cluster's heartbeats would otherwise hide the cost of a load.
func (m *cpuMeter) measureIdle(ctx context.Context, d time.Duration) error {
	const samples = 5
	rates := make([]float64, samples)
	m.idle = 0
	for i := range rates {
		began := time.Now()
		used, err := m.during(func() error { return retry.Sleep(ctx, d/samples) })
		if err != nil {
			return err
		}
		rates[i] = used / time.Since(began).Seconds()
	}
	m.idle = median(rates, identity)
	return nil
}

// settle waits until the servers use less than 2% of a core beyond their idle time.
func (m *cpuMeter) settle(ctx context.Context) error {
	const step = 100 * time.Millisecond
	for range harness.Patience / step {
		used, err := m.during(func() error { return retry.Sleep(ctx, step) })
		if err != nil || used < 0.02*float64(step.Microseconds()) {
			return err
		}
	}
	return errors.New("the servers stay busy without a load")
}

// cost returns the time for one call of f, including the background work that it causes. The calls
// run in bursts, each after the previous one has ended, which fixes how much can be batched.
func (m *cpuMeter) cost(ctx context.Context, bursts, size int, f func(i int) error) (
	float64, error,
) {
	if err := m.settle(ctx); err != nil {
		return 0, err
	}
	used, err := m.during(func() error {
		for range bursts {
			if err := together(size, f); err != nil {
				return err
			}
		}
		return m.settle(ctx)
	})
	return used / float64(bursts*size), err
}

// medianCost is the median of several rounds of cost, so that warming up does not count.
func (m *cpuMeter) medianCost(ctx context.Context, bursts, size int, f func(i int) error) (
	_ float64, err error,
) {
	rounds := make([]float64, 5)
	for i := range rounds {
		if rounds[i], err = m.cost(ctx, bursts, size, f); err != nil {
			return 0, err
		}
	}
	return median(rounds, identity), nil
}

func identity(f float64) float64 { return f }
