package client

import (
	"context"
	"encoding/json"
	"strconv"
	"time"

	"github.com/coder/websocket"

	"github.com/kalamdb/kalamdb-go/commons/wire"
)

// write sends what is in out, subscribes idle subscriptions, probes a silent
// connection and renews its token, until ctx ends or the connection breaks.
// It closes a connection that it finds broken, which ends the reader. It also
// closes it when the login's epoch is no longer the given one.
func (l *live) write(ctx context.Context, conn *websocket.Conn, epoch uint64, via hint) {
	ping := time.NewTicker(l.pingInterval(via))
	defer ping.Stop()
	for {
		messages, again := l.due(time.Now())
		if epoch != l.c.auth.epoch.Load() { // the messages may be the next user's
			_ = conn.CloseNow()
			return
		}
		for _, m := range messages {
			if send(ctx, conn, m) != nil {
				_ = conn.CloseNow() // the reader reports
				return
			}
		}
		if l.renewToken(ctx) != nil {
			_ = conn.CloseNow() // dialling again meets the same error and reports
			return
		}
		retry := time.NewTimer(again)
		select {
		case <-l.wake:
		case <-retry.C:
		case <-ping.C:
			ping.Reset(l.pingInterval(via))
			if !l.probe() {
				_ = conn.CloseNow()
			}
		case <-ctx.Done():
			retry.Stop()
			return
		}
		retry.Stop()
	}
}

// due takes what is to be sent now, and says when to look again.
func (l *live) due(now time.Time) (messages []any, again time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	again = time.Hour
	for s := range l.subs {
		if s.phase != idle {
			continue
		}
		if wait := s.notBefore.Sub(now); wait > 0 {
			again = min(again, wait)
			continue
		}
		l.lastID++
		id := "s" + strconv.FormatUint(l.lastID, 10)
		l.byID[id] = s
		l.out = append(l.out, s.openLocked(id))
	}
	messages, l.out = l.out, nil
	return messages, again
}

// maxPings is how many pings without an answer a connection outlives.
const maxPings = 2

// probe asks for a sign of life. It is false when the last ones had no answer.
// They count, not the time: that of a machine that slept goes in leaps.
func (l *live) probe() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.pings >= maxPings {
		l.silentAt = time.Now()
		return false
	}
	l.pings++
	l.writeLocked(wire.Ping{Type: wire.TypePing})
	return true
}

// renewToken replaces the connection's token when the server asked for it. A
// token that came from elsewhere stays: the server ends the connection.
func (l *live) renewToken(ctx context.Context) error {
	l.mu.Lock()
	asked, old := l.renew, l.bearer
	l.renew = false
	l.mu.Unlock()
	if !asked || old == "" || !l.c.auth.renewable() {
		return nil
	}
	token, err := l.c.auth.token(ctx, old)
	if err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.bearer = token
	l.writeLocked(wire.Authenticate{
		Type: wire.TypeAuthenticate, Method: wire.MethodJWT, Token: token})
	return nil
}

func send(ctx context.Context, conn *websocket.Conn, message any) error {
	data, err := json.Marshal(message)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, writeTimeout)
	defer cancel()
	return conn.Write(ctx, websocket.MessageText, data)
}
