package raft

import (
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestRaftLogger_repeats(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out strings.Builder
		useLogger(slog.New(slog.NewTextHandler(&out, nil)))
		defer useLogger(slog.New(slog.DiscardHandler))
		for range 2 {
			for shard := range 640 {
				raftLogger("raft").Warningf("%d has no leader", shard)
				raftLogger("dragonboat").Warningf("%d is late", shard)
				raftLogger("transport").Errorf("%d can't connect", shard)
			}
			<-time.After(repeatInterval)
		}
		if lines := strings.Count(out.String(), "\n"); lines != 4 {
			t.Errorf("got %d lines, want 2 in each interval", lines)
		}
	})
}
