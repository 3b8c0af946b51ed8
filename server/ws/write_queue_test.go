package ws // to control when writers run

import (
	"bytes"
	"errors"
	"net"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gobwas/ws"

	"github.com/kalamdb/kalamdb-go/internal/fair"
	"github.com/kalamdb/kalamdb-go/live"
)

func TestWriteQueue_BlockedWritersHardlyDelayOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var q writeQueue
		var started atomic.Int32
		blocked := func() {
			started.Add(1)
			<-t.Context().Done()
		}
		q.waiting = slices.Repeat([]func(){blocked}, 999) // all in one burst
		q.add(blocked)
		synctest.Wait()
		if n := int(started.Load()); n != min(fair.Processors(), 1000) {
			t.Errorf("%d writers have started at once on %d processors", n, fair.Processors())
		}
		<-time.After(10 * stallInterval)
		synctest.Wait()
		if n := started.Load(); n != 1000 {
			t.Errorf("%d of 1000 writers have started", n)
		}
		q.add(blocked)
		synctest.Wait()
		if started.Load() != 1001 {
			t.Error("the next burst waits for the blocked writers")
		}
	})
}

func TestConn_WritesChangesAndAnswersTogether(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server, client := net.Pipe() // a read returns at most one write
		total := live.NewBudget(1 << 20)
		c := newConn(&Server{ctx: t.Context(), opts: Options{Total: total}.withDefaults()}, server, nil)
		defer c.abort()
		change := appendFrame(nil, ws.OpText, []byte("change"))
		want := appendFrame(bytes.Clone(change), ws.OpText, []byte("answer"))
		c.writing = true
		c.send([]byte("answer"))
		c.goWrite(change)

		got := make([]byte, 100)
		if n, err := client.Read(got); err != nil || !bytes.Equal(got[:n], want) {
			t.Errorf("the first write is %q, %v; want %q", got[:n], err, want)
		}
		synctest.Wait()
		if total.Used() != 0 {
			t.Errorf("%d bytes are still counted", total.Used())
		}
	})
}

func TestConn_TimeoutKeepsNoReferenceToTheBuffer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server, client := net.Pipe()
		c := newConn(&Server{ctx: t.Context(), opts: Options{}.withDefaults()}, server, nil)
		defer c.abort()
		go func() { _, _ = client.Read(make([]byte, 2)) }() // only the frame's header
		frames := appendFrame(nil, ws.OpText, []byte("mine"))
		err := c.writeFrames(frames)
		clear(frames) // as another connection would, which gets the buffer from the pool
		if slow := (*slowError)(nil); !errors.As(err, &slow) || string(slow.rest) != "mine" {
			t.Errorf("the write returned %#v; want the rest of the frame", err)
		}
	})
}
