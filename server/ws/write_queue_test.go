package ws // to control when writers run

import (
	"bytes"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/gobwas/ws"

	"github.com/kalamdb/kalamdb-go/live"
)

func TestWriteQueue_BlockedWritersDelayNoOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var q writeQueue
		var started atomic.Int32
		for range 1000 {
			q.add(func() {
				started.Add(1)
				<-t.Context().Done()
			})
		}
		synctest.Wait()
		if n := started.Load(); n != 1000 {
			t.Errorf("%d of 1000 writers have started", n)
		}
	})
}

func TestConn_WritesChangesAndAnswersTogether(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server, client := net.Pipe() // a read returns at most one write
		total := live.NewBudget(1 << 20)
		c := newConn(&Server{ctx: t.Context(), opts: Options{Total: total}.withDefaults()}, server, nil)
		defer c.cut()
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
