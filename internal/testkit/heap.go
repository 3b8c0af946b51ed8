package testkit

import "runtime"

// HeapGrowth returns by how many bytes the live heap grows during work. The caller must keep the
// structure under test alive, and must not run in parallel with other tests.
func HeapGrowth(work func()) int {
	before := liveHeap()
	work()
	return liveHeap() - before
}

func liveHeap() int {
	runtime.GC()
	runtime.GC() // a sync.Pool keeps its contents for one more cycle
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	return int(stats.HeapAlloc)
}
