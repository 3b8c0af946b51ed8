package features

import (
	"cmp"
	"context"
	"strings"

	"github.com/kalamdb/kalamdb-go/internal/testkit/blackbox"
	"github.com/kalamdb/kalamdb-go/tests/system/harness"
)

// sockets checks that a bound row ends with its connection, whether a fault or the client closes
// that, and that an operator can inspect and end a live query.
func sockets(root *actor) script {
	ana := root.newUser("ana")
	root.exec("CREATE STREAM TABLE @.online (id INT PRIMARY KEY) WITH (TTL = '24h')")
	root.exec("CREATE TABLE @.notes (id INT PRIMARY KEY)")
	s := script{last: func() { killLiveQuery(ana) }}
	var socket *blackbox.Socket
	s.before = func() {
		socket = ana.openSocket("result", map[string]any{"type": "query", "id": "1", "bind": true,
			"sql": root.expand("INSERT INTO @.online VALUES (%d)", root.phase)})
		ana.expect(root.phase, "SELECT id FROM @.online")
	}
	s.after = func() {
		root.check(socket.Close())
		ana.await("", "SELECT id FROM @.online")
	}
	return s
}

func killLiveQuery(a *actor) {
	a.exec("INSERT INTO @.notes VALUES (1)")
	subscribe := a.expand("SUBSCRIBE TO @.notes")
	socket := a.openSocket("initial_data_batch", map[string]any{"type": "subscribe",
		"subscription": map[string]any{"id": "notes", "sql": subscribe}})
	a.env.Executed(subscribe)
	a.await(1, "SELECT COUNT(*) FROM system.live_queries")
	id := a.field(a.exec("SHOW LIVE QUERIES"), "id")
	a.shows("snapshot", "TRACE DELIVERY '%s' FOR 1", id)
	a.once("KILL LIVE QUERY '%s'", id)
	a.awaitMessage(socket, "unsubscribed")
	a.await("", "SHOW LIVE QUERIES")
}

// openSocket connects to the actor's node, sends a message and waits for one of the type reply.
func (a *actor) openSocket(reply string, message any) (socket *blackbox.Socket) {
	c := a.client.At(cmp.Or(a.node, a.client.AnyNode()))
	a.eventually(func() (err error) {
		socket, err = blackbox.Dial(a.ctx, c.URL, c.Header())
		return err
	})
	context.AfterFunc(a.ctx, func() { _ = socket.Close() })
	a.check(socket.Send(message))
	a.awaitMessage(socket, reply)
	return socket
}

func (a *actor) awaitMessage(socket *blackbox.Socket, kind string) {
	ctx, cancel := context.WithTimeout(a.ctx, harness.Patience)
	defer cancel()
	for {
		m, err := socket.Read(ctx)
		a.check(err)
		a.env.Logf("%s: %s", a.client.Name, m.Raw)
		if m.Error != nil || m.Type == "error" {
			a.repeated = strings.Contains(string(m.Raw), `"retryable":true`)
			a.retireIfRepeated()
			a.failf("got %s, want %s", m.Raw, kind)
		}
		if m.Type == kind {
			return
		}
	}
}
