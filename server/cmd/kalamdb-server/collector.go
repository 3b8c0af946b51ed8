package main

import (
	"runtime"
	"runtime/debug"
	"runtime/metrics"
)

const (
	// gcPercent is the garbage between two collections, as a share of a large heap. Most of such a
	// heap is caches without pointers, so half of Go's default costs about 1 % of processor time.
	gcPercent = 50
	// minGarbage is the same for a small heap, which a busy server would otherwise collect dozens
	// of times a second. It does not raise the peak of memory, and a memory limit still applies.
	minGarbage = 64 << 20
)

// paceCollector sets GOGC for the present heap, and runs again after each collection. current is
// the value that it set last.
func paceCollector(current int) {
	live := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
	metrics.Read(live)
	wanted := gcPercentFor(live[0].Value.Uint64())
	if wanted != current {
		debug.SetGCPercent(wanted)
	}
	runtime.AddCleanup(new([4]*int), paceCollector, wanted) // too large to share an allocation
}

// gcPercentFor returns a multiple of gcPercent, since each change stops all goroutines.
func gcPercentFor(liveBytes uint64) int {
	const smallestHeap = 16 << 20
	return max(int(100*minGarbage/max(liveBytes, smallestHeap))/gcPercent, 1) * gcPercent
}
