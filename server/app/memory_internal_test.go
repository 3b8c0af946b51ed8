package app

import (
	"testing"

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
