package main

import "testing"

func TestGCPercentFor(t *testing.T) {
	for liveMiB, want := range map[uint64]int{0: 400, 16: 400, 32: 200, 60: 100, 128: 50, 4000: 50} {
		if got := gcPercentFor(liveMiB << 20); got != want {
			t.Errorf("%d MiB: got %d, want %d", liveMiB, got, want)
		}
	}
}
