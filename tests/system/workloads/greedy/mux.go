package greedy

import (
	"context"
	"net"
	"strings"

	"github.com/kalamdb/kalamdb-go/internal/transport/mux"
	"github.com/kalamdb/kalamdb-go/tests/system/harness"
)

// multiplex sends requests with long headers over one connection to /v1/mux.
func (g *guest) multiplex(int) {
	conn, err := mux.Dial(g.ctx, g.node.URL+"/v1/mux", func(ctx context.Context) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "tcp", strings.TrimPrefix(g.node.URL, "http://"))
	})
	if g.fail(err); err != nil {
		return
	}
	defer conn.Close()
	for _, name := range []string{"X-Request-ID", "Idempotency-Key", "X-Group-ID", "traceparent"} {
		header, _ := mux.AppendField(nil, "Authorization", "Bearer "+g.account.token)
		header, _ = mux.AppendField(header, name, g.text(pick(g, 60, 250, 7000)))
		body := g.encode(object{"sql": "SELECT id FROM chat.notes WHERE body = '" + g.text(7000) + "'"})
		if !g.ready() {
			return
		}
		response, err := conn.Do(g.ctx,
			&mux.Request{Header: header, Body: body, Timeout: harness.Patience, MaxResponse: maxText})
		if g.fail(err); err == nil {
			g.record(name, reply{outcome: httpOutcome(response.Status, response.Body), body: response.Body})
		}
	}
}
