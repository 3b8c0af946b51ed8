package pebblekv

import (
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/kalamdb/kalamdb-go/internal/disk/diskhealth"
)

// A disk can hang while Pebble starts a new log, when no write or sync is running.
func TestRoomFS_creationThatHangsIsAStall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fs := &roomFS{health: diskhealth.New(slog.New(slog.DiscardHandler))}
		created := make(chan error)
		defer close(created)
		go func() { _, _ = fs.open("7.log", logCategory, func() (vfs.File, error) { return nil, <-created }) }()
		<-time.After(time.Minute)
		if a := fs.health.Alarm(); a == nil || !strings.Contains(a.Message, "7.log") {
			t.Errorf("got the alarm %v", a)
		}
	})
}
