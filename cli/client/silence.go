package client

import (
	"context"
	"net/http"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/wire"
	"github.com/kalamdb/kalamdb-go/internal/retry"
)

// A machine that vanishes closes no connections. Where another node could take over, the client
// looks for that silence instead of waiting for its timeouts.
const (
	probeEvery   = 2 * time.Second
	probeTimeout = 5 * time.Second

	defaultPingInterval = 20 * time.Second
	quickPingInterval   = 3 * time.Second
	// quickPingPause follows unanswered pings, whose cause may be a large message on a slow link.
	quickPingPause = time.Minute
)

// watch returns a context that ends with errSilent if the node stops responding to probes, which
// distinguishes it from a slow statement. The caller must call stop.
func (e *endpoint) watch(ctx context.Context) (_ context.Context, stop func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	done := make(chan struct{})
	timer := time.AfterFunc(probeEvery, func() {
		defer close(done)
		for e.responds(ctx) {
			if retry.Sleep(ctx, probeEvery) != nil {
				return
			}
		}
		cancel(errSilent)
	})
	return ctx, func() {
		if cancel(nil); !timer.Stop() {
			<-done
		}
	}
}

// responds accepts any status, because a node that is busy or stopping is still there.
func (e *endpoint) responds(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodHead, e.url+wire.PathLive, nil)
	if err != nil {
		return false
	}
	resp, err := e.http.Do(req)
	return err == nil && resp.Body.Close() == nil
}

// pingInterval returns the time until the next ping on a connection that was opened with a hint.
func (l *live) pingInterval(via hint) time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	if via == (hint{}) || l.c.opts.PingInterval != defaultPingInterval ||
		time.Since(l.silentAt) < quickPingPause {
		return l.c.opts.PingInterval
	}
	return quickPingInterval
}
