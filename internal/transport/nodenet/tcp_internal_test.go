package nodenet

import (
	"context"
	"errors"
	"net"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestDialFirst(t *testing.T) {
	dial := func(ctx context.Context, address string) (net.Conn, error) {
		switch address {
		case "up":
			c, _ := net.Pipe()
			return c, nil
		case "dead":
			ctx, cancel := context.WithTimeout(ctx, connectTimeout)
			defer cancel()
			<-ctx.Done()
		}
		return nil, errors.New(address)
	}
	for addresses, want := range map[string]time.Duration{
		"up dead": 0, "refused up": 0, "dead dead up": 2 * headStart, "dead refused": connectTimeout,
	} {
		synctest.Test(t, func(t *testing.T) {
			start := time.Now()
			_, err := dialFirst(t.Context(), strings.Fields(addresses), dial)
			if took := time.Since(start); took != want || (err == nil) != strings.Contains(addresses, "up") {
				t.Errorf("%s: got %v after %v, want %v", addresses, err, took, want)
			}
		})
	}
}

// The machine of a paused process still acknowledges packets, although its buffers are full.
func TestDial_pausedReceiver(t *testing.T) {
	l, err := Listen(t.Context(), "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	c, err := Dial(t.Context(), tcp{}, l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	err = c.SetWriteDeadline(time.Now().Add(2 * SilenceLimit))
	for buf := make([]byte, 1<<20); err == nil; {
		_, err = c.Write(buf)
	}
	if !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("got %v, want the write to wait for its deadline", err)
	}
}
