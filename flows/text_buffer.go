package flows

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"sync"
	"time"
)

// textBuffer passes a growing text from the goroutine that reads a response to a textWriter.
type textBuffer struct {
	arrived chan struct{} // has a token when there is new text
	ended   chan struct{} // is closed when err is set
	err     error

	mu   sync.Mutex
	text strings.Builder
}

func newTextBuffer(text string) *textBuffer {
	b := &textBuffer{arrived: make(chan struct{}, 1), ended: make(chan struct{})}
	b.text.WriteString(text)
	return b
}

func (b *textBuffer) textSoFar() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.String()
}

func (b *textBuffer) publish(piece string) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.text.Len()+len(piece) > mostAnswer {
		return errStuck(fmt.Sprintf("the text is longer than the limit of %d bytes; ask the service "+
			"for a shorter one", mostAnswer))
	}
	b.text.WriteString(piece)
	select {
	case b.arrived <- struct{}{}:
	default:
	}
	return nil
}

// silenceTimer ends the context of a stream unless it is restarted in time.
type silenceTimer struct {
	timer   *time.Timer
	timeout time.Duration
}

func (s silenceTimer) restart() { s.timer.Reset(s.timeout) }

// watchSilence returns a context for reading a stream, given the flow's timeout. The caller calls
// stop when the stream has ended.
func watchSilence(ctx context.Context, timeout time.Duration) (
	_ context.Context, _ silenceTimer, stop func(),
) {
	limit := max(maxStreamTime, timeout)
	ctx, cancel := context.WithTimeoutCause(ctx, limit,
		fmt.Errorf("the stream has not ended after %s", limit))
	ctx, abort := context.WithCancelCause(ctx)
	silence := silenceTimer{timeout: cmp.Or(timeout, limit)}
	silence.timer = time.AfterFunc(silence.timeout, func() {
		abort(fmt.Errorf("nothing arrived within the flow's timeout of %s", timeout))
	})
	return ctx, silence, func() {
		silence.timer.Stop()
		abort(nil)
		cancel()
	}
}
