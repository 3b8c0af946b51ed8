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

// heapShare is the part of a memory cap that Go's heap aims at. The rest is for the program's own
// pages, and for bursts.
const heapShare = 0.8

// assumedMemory is used where the size of the machine's memory is unknown.
const assumedMemory = 8 << 30

// planMemory sets the garbage collector's target, and returns the limits of the memory budget.
func planMemory(c *config.Config, log *slog.Logger) engine.MemoryLimits {
	machine, dataLimit := systemMemory()
	limit := smallestLimit(groupMemory("/sys/fs/cgroup", "/proc/self/cgroup"), dataLimit)
	var target int64
	if os.Getenv("GOMEMLIMIT") != "" {
		if target = debug.SetMemoryLimit(-1); target == math.MaxInt64 { // "off"
			target = 0
		}
	} else if limit > 0 {
		debug.SetMemoryLimit(int64(float64(limit) * heapShare))
	}
	available := smallestLimit(cmp.Or(machine, assumedMemory), limit, target)
	limits := memoryLimits(c, available)
	log.Info("memory", "available", readable(available), "budget", readable(limits.Total),
		"per_user", readable(limits.User), "live_per_user", readable(limits.UserLive))
	return limits
}

// memoryLimits returns the configured limits, with defaults for a server that has the given bytes
// of memory. The budget is only a quarter, because the caches and queues take about 300 MiB, and
// the heap needs as much room for garbage as for the memory in use.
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
