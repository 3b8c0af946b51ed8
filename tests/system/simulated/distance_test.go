package simulated_test

import (
	"bytes"
	"net"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/tests/system/outage"
)

const oneWay = 35 * time.Millisecond

// moveAway delays all data between a node and the others by oneWay.
func (w *network) moveAway(node int) {
	defer w.Forget() // the nodes reconnect through the new listeners
	w.mu.Lock()
	defer w.mu.Unlock()
	for address, server := range w.listeners {
		front := &listener{address: address, backlog: make(chan net.Conn), closed: server.closed}
		w.listeners[address] = front
		w.wg.Go(func() {
			for accepted, err := front.Accept(); err == nil; accepted, err = front.Accept() {
				c := accepted.(conn)
				if r := c.route; r.From != clients && (r.From == node) != (r.To == node) {
					var far net.Conn
					c.Conn, far = net.Pipe()
					w.delay(accepted, far)
					w.delay(far, accepted)
				}
				select {
				case server.backlog <- c:
				case <-server.closed:
					c.Close()
				}
			}
		})
	}
}

func (w *network) delay(from, to net.Conn) {
	type packet struct {
		data    []byte
		arrives time.Time
	}
	queue := make(chan packet, queuedWrites)
	w.wg.Go(func() {
		defer close(queue)
		buffer := make([]byte, 16<<10)
		for n, err := from.Read(buffer); err == nil; n, err = from.Read(buffer) {
			queue <- packet{bytes.Clone(buffer[:n]), time.Now().Add(oneWay)}
		}
	})
	w.wg.Go(func() {
		defer to.Close()
		for p := range queue {
			<-time.After(time.Until(p.arrives))
			_, _ = to.Write(p.data) // if the receiver has closed, the other direction reports it
		}
	})
}

func TestDistantNode(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := startThreeNodes(t, 1, 1)
		c.Network.(*network).moveAway(3)
		<-time.After(outage.AfterFault)
		for shard := range 5 { // reconnecting caused elections
			timeSQL(t, c.Nodes[1].Root, "CLUSTER TRANSFER LEADER OF %d TO 1", shard)
		}
		<-time.After(outage.AfterFault)
		near, far := c.Nodes[1].Root.WithUser("ana"), c.Nodes[3].Root.WithUser("ana")
		var slowest time.Duration
		for id := range 100 {
			res, err := far.HTTP.Get(far.URL + "/readyz")
			if err != nil {
				t.Fatal(err)
			}
			if res.Body.Close(); res.StatusCode != 200 {
				t.Fatalf("/readyz: %s", res.Status)
			}
			slowest = max(slowest, timeSQL(t, near, "INSERT INTO outage.probes VALUES (%d, 0)", id))
			<-time.After(100 * time.Millisecond)
		}
		if t.Logf("during probes, the slowest write took %v", slowest); slowest >= oneWay {
			t.Error("it waited for the distant node")
		}

		const update = "UPDATE outage.probes SET n = n + 1 WHERE id = 1"
		timeSQL(t, far, update) // the first one after a change of the schema has a barrier
		for _, sql := range []string{"INSERT INTO outage.probes VALUES (100, 0)", update} {
			<-time.After(3 * time.Second) // without a lease
			took := timeSQL(t, far, "%s", sql)
			if t.Logf("%s took %v", sql, took); took/(2*oneWay) != 1 {
				t.Error("want one round trip, since the two near nodes are a majority")
			}
		}
	})
}
