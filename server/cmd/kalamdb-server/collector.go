package main

import (
	"runtime"
	"runtime/debug"
	"runtime/metrics"
)

const (
	// minGarbage is the least garbage between two collections. A busy server would otherwise
	// collect a small heap dozens of times a second. A memory limit still applies.
	minGarbage = 64 << 20
	// smallestHeap bounds GOGC while the server starts.
	smallestHeap = 16 << 20
)

// paceCollector sets GOGC for the present heap, and runs again after each collection. current is
// the value that it set last. Small changes are left out, since each stops all goroutines.
func paceCollector(current int) {
	heap := []metrics.Sample{{Name: "/gc/heap/live:bytes"}, {Name: "/gc/scan/heap:bytes"}}
	metrics.Read(heap)
	wanted := gcPercentFor(heap[0].Value.Uint64(), heap[1].Value.Uint64())
	if max(wanted-current, current-wanted) > current/8 {
		debug.SetGCPercent(wanted)
		current = wanted
	}
	runtime.AddCleanup(new([4]*int), paceCollector, current) // too large to share an allocation
}

// gcPercentFor allows garbage of up to half the heap, by what a collection costs. That depends
// mostly on the bytes with pointers, and a large heap is mostly cached blocks without any.
func gcPercentFor(live, withPointers uint64) int {
	garbage := max(minGarbage, min(live/2, withPointers+live/8))
	return int(100 * garbage / max(live, smallestHeap))
}
