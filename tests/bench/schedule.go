package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/kalamdb/kalamdb-go/internal/retry"
	"github.com/kalamdb/kalamdb-go/internal/testkit/blackbox"
)

// maxLag is how long after the end of its schedule a load may finish. It is 3% of a recorded run.
const maxLag = time.Second

var errRateNotKept = errors.New("the machine did not keep the rate, so no latency is valid; " +
	"stop other programs, and measure again")

// checkRate returns an error if a load that was scheduled to take d has taken too long.
func checkRate(d, elapsed time.Duration) error {
	if elapsed > d+maxLag {
		return fmt.Errorf("a load of %v took at least %v: %w", d, elapsed.Round(time.Millisecond),
			errRateNotKept)
	}
	return nil
}

// atRate calls step at evenly spaced times for d, and returns each step's latency. Step n runs on
// worker n%workers. No step is dropped, and its latency counts from the time when it was due, so a
// stall shows in all the steps that it delays.
func atRate(ctx context.Context, d time.Duration, perSecond, workers int,
	step func(n int, due time.Time) error,
) ([]time.Duration, error) {
	interval, start := time.Second/time.Duration(perSecond), time.Now()
	latencies := make([]time.Duration, max(d/interval, 1))
	return latencies, inParallel(workers, len(latencies), func(n int) error {
		due := start.Add(time.Duration(n) * interval)
		if err := retry.Sleep(ctx, time.Until(due)); err != nil {
			return err
		}
		if err := step(n, due); err != nil {
			return err
		}
		latencies[n] = time.Since(due)
		return checkRate(d, time.Since(start))
	})
}

// sendAtRate is atRate for root's requests on one connection. It returns their number.
func (s *server) sendAtRate(ctx context.Context, d time.Duration, perSecond int,
	request func(n int, due time.Time) []byte,
) (int, error) {
	c, err := blackbox.DialWire(s.host(), s.root().Authorization, "")
	if err != nil {
		return 0, err
	}
	defer c.Close()
	sent, err := atRate(ctx, d, perSecond, 1, func(n int, due time.Time) error {
		_, err := c.Do(request(n, due))
		return err
	})
	return len(sent), err
}
