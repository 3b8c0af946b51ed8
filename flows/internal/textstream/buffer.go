// Package textstream has the parts that STREAM and GENERATE steps share to write a
// growing text into a row. These are a buffer between the reader and the writer, a
// timer for silence, the pace of the writes, and the SQL names of the target.
//
// It executes no SQL and starts no goroutines.
package textstream

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kalamdb/kalamdb-go/internal/records/flowrun"
)

// MaxBytes limits the text of a Buffer.
const MaxBytes = 1 << 20

// maxStreamTime limits a whole stream, unless the flow's timeout is longer.
const maxStreamTime = time.Hour

// Buffer passes a growing text from the goroutine that reads a response to the
// one that writes the row.
type Buffer struct {
	Arrived chan struct{} // has a token when there is new text

	mu   sync.Mutex
	text strings.Builder
}

// NewBuffer returns a buffer that begins with a text.
func NewBuffer(text string) *Buffer {
	b := &Buffer{Arrived: make(chan struct{}, 1)}
	b.text.WriteString(text)
	return b
}

// Text returns the text so far.
func (b *Buffer) Text() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.String()
}

// Append adds a piece without blocking. It fails if the text would exceed MaxBytes.
func (b *Buffer) Append(piece string) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.text.Len()+len(piece) > MaxBytes {
		return flowrun.StuckError(fmt.Sprintf("the text is longer than the limit of %d bytes; ask "+
			"the service for a shorter one", MaxBytes))
	}
	b.text.WriteString(piece)
	select {
	case b.Arrived <- struct{}{}:
	default:
	}
	return nil
}

// SilenceTimer ends the context of a stream unless it is restarted in time.
type SilenceTimer struct {
	timer    *time.Timer
	timeout  time.Duration
	extended *atomic.Bool
}

// ErrExtensionEnded is the cause that ends a stream which has stayed silent after Extend.
var ErrExtensionEnded = errors.New("nothing arrived within the extended timeout")

// Restart is called whenever data arrives.
func (s SilenceTimer) Restart() {
	s.extended.Store(false)
	s.timer.Reset(s.timeout)
}

// Extend allows a silence of d until the next restart, unless the timeout is longer.
func (s SilenceTimer) Extend(d time.Duration) {
	if d > s.timeout {
		s.extended.Store(true)
		s.timer.Reset(d)
	}
}

// Shorten ends the stream after d, unless the timer is restarted.
func (s SilenceTimer) Shorten(d time.Duration) { s.timer.Reset(d) }

// WatchSilence returns a context for reading a stream, given the flow's timeout. The caller calls
// stop when the stream has ended.
func WatchSilence(ctx context.Context, timeout time.Duration) (
	_ context.Context, _ SilenceTimer, stop func(),
) {
	limit := max(maxStreamTime, timeout)
	ctx, cancel := context.WithTimeoutCause(ctx, limit,
		fmt.Errorf("the stream has not ended after %s", limit))
	ctx, abort := context.WithCancelCause(ctx)
	silence := SilenceTimer{timeout: cmp.Or(timeout, limit), extended: new(atomic.Bool)}
	silence.timer = time.AfterFunc(silence.timeout, func() {
		if silence.extended.Load() {
			abort(ErrExtensionEnded)
			return
		}
		abort(fmt.Errorf("nothing arrived within the flow's timeout of %s", timeout))
	})
	return ctx, silence, func() {
		silence.timer.Stop()
		abort(nil)
		cancel()
	}
}
