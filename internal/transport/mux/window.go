package mux

import (
	"context"
	"errors"
	"sync"
	"time"
)

// windowPieces is the number of pieces that may be on their way to a client.
const windowPieces = 16

var errSlowClient = errors.New("mux: the client reads too slowly")

// window keeps large responses from filling the network's buffers, where every small response
// would have to wait behind them. It is safe for concurrent use.
//
// While pieces are on their way, the client must confirm a whole window in each timeout. Otherwise
// a trickle could keep large responses in memory for days.
type window struct {
	timeout     time.Duration
	unconfirmed chan struct{} // has a token for each piece

	mu        sync.Mutex
	confirmed int       // since deadline was set
	deadline  time.Time // zero when a new one is due
}

func newWindow(timeout time.Duration) *window {
	return &window{timeout: timeout, unconfirmed: make(chan struct{}, windowPieces)}
}

// take waits until another piece may be sent.
func (w *window) take(ctx context.Context) error {
	for ctx.Err() == nil {
		left := w.timeLeft()
		if left <= 0 {
			return errSlowClient
		}
		select {
		case w.unconfirmed <- struct{}{}:
			return nil
		case <-ctx.Done():
		case <-time.After(left):
		}
	}
	return ctx.Err()
}

func (w *window) timeLeft() time.Duration {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.deadline.IsZero() || len(w.unconfirmed) == 0 {
		w.confirmed, w.deadline = 0, time.Now().Add(w.timeout)
	}
	return time.Until(w.deadline)
}

// release frees the place of a piece that has arrived, or was not sent after all.
func (w *window) release() {
	w.mu.Lock()
	defer w.mu.Unlock()
	select {
	case <-w.unconfirmed:
		if w.confirmed++; w.confirmed == windowPieces {
			w.deadline = time.Time{}
		}
	default:
	}
}
