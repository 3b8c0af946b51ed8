package main

import (
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kalamdb/kalamdb-go/internal/retry"
)

func TestAtRate_countsAStallInTheStepsThatItDelays(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const ms = time.Millisecond
		took := []time.Duration{ms, 450 * ms, ms, ms, ms}
		got, err := atRate(t.Context(), time.Second, 5, 1, func(n int, _ time.Time) error {
			return retry.Sleep(t.Context(), took[n])
		})
		if want := []time.Duration{ms, 450 * ms, 251 * ms, 52 * ms, ms}; err != nil || !slices.Equal(got, want) {
			t.Errorf("got %v, %v; want %v", got, err, want)
		}
	})
}

func TestAtRate_failsUnderSaturation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for workers, want := range map[int]error{1: errRateNotKept, 2: nil} {
			_, err := atRate(t.Context(), 30*time.Second, 10, workers, func(int, time.Time) error {
				return retry.Sleep(t.Context(), 105*time.Millisecond)
			})
			if !errors.Is(err, want) {
				t.Errorf("%d workers: got %v, want %v", workers, err, want)
			}
		}
	})
}
