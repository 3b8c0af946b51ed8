package diskhealth_test

import (
	"bytes"
	"errors"
	"log/slog"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kalamdb/kalamdb-go/internal/disk/diskhealth"
)

func TestMonitor_Background(t *testing.T) {
	for _, tt := range []struct {
		name          string
		err           error
		every, during time.Duration
		fails         bool
	}{
		{"errors that persist fail the store", syscall.EIO, time.Second, 35 * time.Second, true},
		{"errors that end in time do not", syscall.EIO, time.Second, 25 * time.Second, false},
		{"rare errors do not", syscall.EIO, time.Minute, time.Hour, false},
		{"a full disk does not", syscall.ENOSPC, time.Second, time.Hour, false},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				m := diskhealth.New(slog.New(slog.DiscardHandler))
				for began := time.Now(); time.Since(began) < tt.during; <-time.After(tt.every) {
					m.Background(tt.err)
				}
				if errors.Is(m.Err(), tt.err) != tt.fails || (m.Alarm() != nil) != tt.fails {
					t.Errorf("got the error %v and the alarm %v", m.Err(), m.Alarm())
				}
			})
		})
	}
}

func TestMonitor_Watch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log bytes.Buffer
		m := diskhealth.New(slog.New(slog.NewTextHandler(&log, nil)))
		watched, release := make(chan error), make(chan error)
		go func() { watched <- m.Watch(t.Context()) }()
		go func() { _ = m.Sync("7.log", func() error { return <-release }) }()
		<-time.After(9 * time.Second)
		if a := m.Alarm(); a != nil {
			t.Errorf("an alarm for a slow sync: %v", a)
		}
		<-time.After(3 * time.Second)
		_, _ = m.Write("8.sst", func() (int, error) { return 0, nil }) // it must not hide the stall
		if a := m.Alarm(); a == nil || a.Code != diskhealth.AlarmStalled || !strings.Contains(a.Message, "7.log") {
			t.Errorf("the alarm of a stall: %v", a)
		}
		close(release)
		<-time.After(2 * time.Second)
		if a := m.Alarm(); a != nil {
			t.Errorf("an alarm after the stall: %v", a)
		}
		m.Fail(syscall.EIO)
		m.Fail(syscall.EBADF)
		if err := <-watched; !errors.Is(err, syscall.EIO) {
			t.Errorf("Watch returned %v, want the first failure", err)
		}
		for _, want := range []string{"is not responding", "is responding again", "the store has failed"} {
			if strings.Count(log.String(), want) != 1 {
				t.Errorf("the log must have %q once:\n%s", want, &log)
			}
		}
	})
}
