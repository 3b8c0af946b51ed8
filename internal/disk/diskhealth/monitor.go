// Package diskhealth decides whether a data directory's disk is broken or hangs.
//
// The storage engine and the Raft log report to the same [Monitor]:
//
//   - A failed write or sync of a log is final. Linux may have dropped the data, and a later sync
//     then succeeds without it, so only a restart finds out what is on disk.
//   - A failed flush or compaction is retried into a new file, and is final only if it persists.
//   - A write or sync that does not return is a stall, which ends when it returns.
//
// A full disk is none of these; see store.Disk. The package never ends the process and starts no
// goroutines. See docs/adr/0138-broken-store.md.
package diskhealth

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"syscall"
	"time"

	"github.com/kalamdb/kalamdb-go/internal/testhook/failpoint"
)

// The codes of the alarms.
const (
	AlarmStalled = "DISK_STALLED"
	AlarmFailed  = "STORE_FAILED"
)

const (
	retryPause = time.Second // between attempts of background work
	watchEvery = time.Second
)

// Monitor records the failure and the running operations of one disk. It is safe for concurrent
// use. Create one with [New].
type Monitor struct {
	// StallAfter is how long an operation may take before it is a stall, and RetryFor is how long
	// background errors may continue. Change them only before the Monitor is used.
	StallAfter, RetryFor time.Duration

	log *slog.Logger

	failOnce sync.Once
	failed   chan struct{} // closed after err and failedAt are set
	err      error
	failedAt time.Time

	mu      sync.Mutex
	running []operation // a slot with an empty verb is free

	firstError, lastError time.Time // of the last series of background errors
}

type operation struct {
	verb, file string
	began      time.Time
}

// New returns a Monitor of a healthy disk.
func New(log *slog.Logger) *Monitor {
	return &Monitor{StallAfter: 10 * time.Second, RetryFor: 30 * time.Second, log: log,
		failed: make(chan struct{})}
}

// Fail records and logs why the store is broken. Only the first call counts.
func (m *Monitor) Fail(err error) {
	first := false
	m.failOnce.Do(func() {
		m.err, m.failedAt, first = err, time.Now(), true
		close(m.failed)
	})
	if first {
		m.log.Error("the store has failed and accepts no more writes; check the disk, then restart",
			"error", err)
	}
}

// Failed returns a channel that is closed by the first call of Fail.
func (m *Monitor) Failed() <-chan struct{} { return m.failed }

// Err returns the error of the first call of Fail, or nil.
func (m *Monitor) Err() error {
	select {
	case <-m.failed:
		return m.err
	default:
		return nil
	}
}

// IsFull reports whether err is that of a full disk or an exhausted quota.
func IsFull(err error) bool {
	return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT)
}

// Background logs an error of work that the engine retries, and fails the store if such errors have
// continued for RetryFor. A pause of half that time ends a series. Errors of a full disk are
// ignored: it has its own alarm, and the server must stay up to make room.
func (m *Monitor) Background(err error) {
	if IsFull(err) || m.Err() != nil {
		return
	}
	m.mu.Lock()
	now := time.Now()
	first := now.Sub(m.lastError) > m.RetryFor/2
	if m.lastError = now; first {
		m.firstError = now
	}
	persists := now.Sub(m.firstError) >= m.RetryFor
	m.mu.Unlock()
	if persists {
		m.Fail(fmt.Errorf("flushes or compactions have failed for %v: %w", m.RetryFor, err))
	} else if first {
		m.log.Error("a flush or compaction of the store failed; will retry", "error", err)
	}
}

// Backoff sleeps if background work has just failed. Pebble would retry it without a pause.
func (m *Monitor) Backoff() {
	m.mu.Lock()
	last := m.lastError
	m.mu.Unlock()
	if pause := min(retryPause, m.RetryFor/10); time.Since(last) < pause {
		time.Sleep(pause)
	}
}

// Write runs f, which writes to a file, and counts it as a stall if it takes too long.
func (m *Monitor) Write(file string, f func() (int, error)) (int, error) {
	defer m.end(m.begin("write", file))
	return f()
}

// Sync is like Write for a sync.
func (m *Monitor) Sync(file string, f func() error) error {
	defer m.end(m.begin("sync", file))
	return failpoint.Sync(file, f)
}

// Begin starts another operation that is a stall if it takes too long. A nil Monitor ignores it.
func (m *Monitor) Begin(verb, file string) (end func()) {
	if m == nil {
		return func() {}
	}
	slot := m.begin(verb, file)
	return func() { m.end(slot) }
}

func (m *Monitor) begin(verb, file string) (slot int) {
	op := operation{verb, file, time.Now()}
	m.mu.Lock()
	defer m.mu.Unlock()
	for slot = range m.running {
		if m.running[slot].verb == "" {
			m.running[slot] = op
			return slot
		}
	}
	m.running = append(m.running, op)
	return len(m.running) - 1
}

func (m *Monitor) end(slot int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.running[slot] = operation{}
}

// Alarm describes a failure or a stall.
type Alarm struct {
	Code, Message string
	Since         time.Time
}

// Alarm returns the failure, or else the oldest stall, or nil. It does not touch the disk.
func (m *Monitor) Alarm() *Alarm {
	if err := m.Err(); err != nil {
		return &Alarm{AlarmFailed, "the store has failed and accepts no more writes (" +
			err.Error() + "); check the disk, then restart", m.failedAt}
	}
	m.mu.Lock()
	var oldest operation
	for _, op := range m.running {
		if op.verb != "" && (oldest.verb == "" || op.began.Before(oldest.began)) {
			oldest = op
		}
	}
	m.mu.Unlock()
	waited := time.Since(oldest.began)
	if oldest.verb == "" || waited < m.StallAfter {
		return nil
	}
	return &Alarm{AlarmStalled, fmt.Sprintf("the disk of the data directory is not responding: "+
		"a %s of %s has been waiting for %v", oldest.verb, oldest.file,
		waited.Round(time.Second)), oldest.began}
}

// Watch logs when a stall begins and ends. It returns the failure, or nil when ctx is done.
func (m *Monitor) Watch(ctx context.Context) error {
	tick := time.NewTicker(watchEvery)
	defer tick.Stop()
	var stall *Alarm
	for {
		select {
		case <-m.failed:
			return m.err
		case <-ctx.Done():
			return nil
		case <-tick.C:
		}
		switch now := m.Alarm(); {
		case stall == nil && now != nil && now.Code == AlarmStalled:
			stall = now
			m.log.Error(stall.Message + "; check the device and the kernel's log")
		case stall != nil && now == nil:
			m.log.Info("the disk of the data directory is responding again",
				"after", time.Since(stall.Since).Round(time.Second).String())
			stall = nil
		}
	}
}
