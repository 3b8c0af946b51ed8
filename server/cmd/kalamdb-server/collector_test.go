package main

import "testing"

func TestGCPercentFor(t *testing.T) {
	for mib, want := range map[[2]uint64]int{
		{0, 0}: 400, {32, 20}: 200, {128, 100}: 50, {4000, 3000}: 50, {4000, 100}: 15,
	} {
		if got := gcPercentFor(mib[0]<<20, mib[1]<<20); got != want {
			t.Errorf("%v MiB: got %d, want %d", mib, got, want)
		}
	}
}
