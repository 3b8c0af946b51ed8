package app

import (
	"strings"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/server/config"
)

func TestMemoryLimits(t *testing.T) {
	var c config.Config
	check := func(total, user, live int64) {
		t.Helper()
		want := engine.MemoryLimits{Total: total << 20, User: user << 20, UserLive: live << 20}
		if got := memoryLimits(&c, smallestLimit(16<<30, 0, 1<<30)); got != want {
			t.Errorf("got %+v, want %+v", got, want)
		}
	}
	check(256, 128, 64)
	c.Limits.Memory = 400 * config.MiB
	check(400, 200, 100)
	c.UserLimits.Memory = 40 * config.MiB
	check(400, 40, 20)
	c.UserLimits.LiveMemory = 8 * config.MiB
	check(400, 40, 8)
}

func TestHeapTarget(t *testing.T) {
	for machineAndLimit, want := range map[[2]int64]int64{
		{500, 0}: 400, {500, 1000}: 400, {8000, 1000}: 800, {0, 1000}: 800, {0, 0}: 0,
	} {
		if got := heapTarget(machineAndLimit[0]<<20, machineAndLimit[1]<<20); got != want<<20 {
			t.Errorf("%v MiB: got %d MiB, want %d", machineAndLimit, got>>20, want)
		}
	}
}

func TestCacheSizes(t *testing.T) {
	for _, c := range []struct {
		available, budget, storeCache config.Size // in MiB, as is want
		want                          [3]int64
	}{
		{512, 0, 0, [3]int64{64, 32, 32}},
		{1024, 0, 0, [3]int64{64, 32, 32}},
		{2048, 0, 0, [3]int64{224, 96, 48}},
		{17408, 0, 0, [3]int64{2624, 1056, 288}},
		{17408, 256, 0, [3]int64{64, 32, 32}},
		{2048, 1024, 0, [3]int64{64, 32, 32}},
		{2048, 0, 8, [3]int64{8, 96, 48}},
		{2048, 0, 512, [3]int64{512, 32, 32}},
	} {
		var settings config.Config
		settings.Limits.Memory, settings.Storage.Engine = c.budget<<20, config.EnginePebble
		settings.Storage.Pebble.CacheSize = c.storeCache << 20
		available := int64(c.available << 20)
		store, rows, files := cacheSizes(&settings, available, memoryLimits(&settings, available).Total)
		if got := [3]int64{store >> 20, rows >> 20, files >> 20}; got != c.want {
			t.Errorf("%+v: got %v", c, got)
		}
	}
}

func TestFlushIdleTime(t *testing.T) {
	for environ, want := range map[string]time.Duration{
		"": -1, "KALAMDB_FLUSH_DEAD_PERCENT=20": -1, "KALAMDB_FLUSH_IDLE_TIME=0": 0,
		"KALAMDB_FLUSH_ROWS=100000": 0, "KALAMDB_FLUSH_MAX_AGE=1h": 0, "KALAMDB_STORAGE_ENGINE=memory": 0,
		"KALAMDB_FLUSH_ROWS=10 KALAMDB_FLUSH_IDLE_TIME=168h": 168 * time.Hour,
	} {
		c, err := config.Load(config.Input{Environ: strings.Fields(environ), Home: t.TempDir()})
		if err != nil {
			t.Fatal(err)
		}
		if got := flushIdleTime(c); got != want {
			t.Errorf("%q: got %v, want %v", environ, got, want)
		}
	}
}
