package app

import (
	"cmp"
	"log/slog"
	"math"
	"os"
	"runtime/debug"

	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/server/config"
)

// heapShare is the part of the memory, or of a cap on it, that Go's heap aims at. The rest is
// for the program's own pages, and for bursts.
const heapShare = 0.8

// assumedMemory is used where the size of the machine's memory is unknown.
const assumedMemory = 8 << 30

// The caches of a small server. A larger one adds to them; see cacheSizes.
const (
	leastStoreCache = 64 << 20
	leastColdCache  = 32 << 20
	// smallBudget is the memory budget of a server with 1 GiB, which has no room for more.
	smallBudget = 256 << 20
)

// planMemory sets the garbage collector's target, and the engine's memory budget and caches.
func planMemory(c *config.Config, o *engine.Options, log *slog.Logger) {
	machine, dataLimit := systemMemory()
	limit := smallestLimit(groupMemory("/sys/fs/cgroup", "/proc/self/cgroup"), dataLimit)
	var target int64
	if os.Getenv("GOMEMLIMIT") != "" {
		if target = debug.SetMemoryLimit(-1); target == math.MaxInt64 { // "off"
			target = 0
		}
	} else if heap := heapTarget(machine, limit); heap > 0 {
		debug.SetMemoryLimit(heap)
	}
	available := smallestLimit(cmp.Or(machine, assumedMemory), limit, target)
	limits := memoryLimits(c, available)
	o.MemoryLimits = limits
	o.CacheBytes, o.Cold.CacheBytes, o.Cold.FileBytes = cacheSizes(c, available, limits.Total)
	log.Info("memory", "available", readable(available), "budget", readable(limits.Total),
		"per_user", readable(limits.User), "live_per_user", readable(limits.UserLive),
		"store_cache", readable(o.CacheBytes), "cold_cache", readable(o.Cold.CacheBytes),
		"cold_files", readable(o.Cold.FileBytes))
	if caches := o.CacheBytes + o.Cold.CacheBytes + o.Cold.FileBytes; caches+limits.Total > available {
		log.Warn("the caches and limits.memory together exceed the available memory, so the server "+
			"may be killed; lower them", "caches", readable(caches))
	}
}

// heapTarget returns the size that the heap should stay below, given the machine's memory and the
// process's limit. Each is 0 if it is unknown. Without a target, garbage could fill the machine.
func heapTarget(machine, limit int64) int64 {
	return int64(float64(smallestLimit(machine, limit)) * heapShare)
}

// cacheSizes returns the configured sizes, with defaults that grow with the memory budget. The
// budget and the growth share half of the available memory, and caches that are set to more than
// their least size take from the others. The growth is divided into sixteenths, of which the
// store's cache of rows by key gets the one that is left.
func cacheSizes(c *config.Config, available, budget int64) (store, coldRows, coldFiles int64) {
	caches := []struct{ set, least, sixteenths int64 }{
		{int64(c.Storage.CacheSize()), leastStoreCache, 10},
		{int64(c.Storage.ColdCacheSize), leastColdCache, 4},
		{int64(c.Storage.ColdFilesSize), leastColdCache, 1},
	}
	growth := min(budget, available/2-budget) - smallBudget
	for _, cache := range caches {
		growth -= max(cache.set-cache.least, 0)
	}
	size := func(i int) int64 {
		sixteenth := max(growth, 0) / 16 >> 20 << 20 // in whole MiB
		return cmp.Or(caches[i].set, caches[i].least+sixteenth*caches[i].sixteenths)
	}
	return size(0), size(1), size(2)
}

// memoryLimits returns the configured limits, with defaults for a server that has the given bytes
// of memory. The budget is only a quarter, because the caches take as much, and the heap needs
// room for garbage.
func memoryLimits(c *config.Config, available int64) engine.MemoryLimits {
	total := cmp.Or(int64(c.Limits.Memory), available/4)
	user := cmp.Or(int64(c.UserLimits.Memory), total/2)
	return engine.MemoryLimits{
		Total: total, User: user, UserLive: cmp.Or(int64(c.UserLimits.LiveMemory), user/2),
	}
}

// smallestLimit returns the smallest of some limits, of which 0 means none.
func smallestLimit(limits ...int64) (least int64) {
	for _, n := range limits {
		if n > 0 && (least == 0 || n < least) {
			least = n
		}
	}
	return least
}
