package greedy

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/http"
	"slices"

	"github.com/kalamdb/kalamdb-go/internal/testkit/blackbox"
	"github.com/kalamdb/kalamdb-go/tests/system/harness"
)

// socket is a WebSocket of the guest. It is read only while the guest waits for a reply.
type socket struct {
	g       *guest
	conn    *blackbox.Socket // nil once it has ended
	account account
	queries map[string]bool // the ids of the live queries
}

// socket returns the guest's newest socket, or a new one if that has ended.
func (g *guest) socket() *socket {
	n := len(g.sockets)
	if n > 0 && g.sockets[n-1].conn != nil && g.sockets[n-1].account == g.account {
		return g.sockets[n-1]
	}
	return g.dial()
}

func (g *guest) dial() *socket {
	s := &socket{g: g, account: g.account, queries: map[string]bool{}}
	if g.ready() {
		var err error
		s.conn,
			err = blackbox.Dial(g.ctx, g.node.URL,
			http.Header{"Authorization": {"Bearer " + g.account.token}})
		g.fail(err)
		g.sockets = append(g.sockets, s)
	}
	return s
}

func (g *guest) closeSockets() {
	for _, s := range g.sockets {
		s.close()
	}
}

func (s *socket) close() {
	if s.conn != nil {
		s.conn.Close()
		s.conn = nil
	}
}

// await reads up to a message for which last returns true.
func (s *socket) await(last func(*blackbox.Message) bool) reply {
	ctx, cancel := context.WithTimeout(s.g.ctx, harness.Patience)
	defer cancel()
	for s.conn != nil && s.g.err == nil {
		m, err := s.conn.Read(ctx)
		if err != nil {
			s.close()
			return s.g.broken(cmp.Or(ctx.Err(), err))
		}
		if m.Type == "error" || m.Type == "unsubscribed" {
			delete(s.queries, m.SubscriptionID)
		}
		if !last(m) {
			continue
		}
		if m.Error != nil {
			return reply{outcome: m.Error.Code, body: m.Raw}
		}
		if m.Type == "auth_error" {
			return reply{outcome: m.Type, body: m.Raw}
		}
		return reply{outcome: cmp.Or(m.Code, ok), body: m.Raw}
	}
	return reply{outcome: closed}
}

// send sends a message, and closes the socket if that fails.
func (s *socket) send(message object) (sent string) {
	data := s.g.encode(message)
	if s.conn != nil && s.g.ready() {
		if err := s.conn.SendText(data); err != nil {
			s.close()
			s.g.broken(err)
		}
	}
	return string(data[:min(len(data), 300)])
}

// ask sends a message, and reads up to a reply of one of the types or an error.
func (s *socket) ask(message object, types ...string) reply {
	id, _ := message["subscription_id"].(string)
	if query, is := message["subscription"].(object); is {
		id, _ = query["id"].(string)
	}
	return s.g.record(s.send(message), s.await(func(m *blackbox.Message) bool {
		return (m.SubscriptionID == id || m.SubscriptionID == "" || len(id) > maxID) &&
			(m.Type == "error" || slices.Contains(types, m.Type))
	}))
}

// maxID is the longest id that a reply repeats.
const maxID = 256

func (s *socket) query(request object) reply {
	message := object{"type": "query", "id": s.g.name()}
	maps.Copy(message, request)
	return s.ask(message, "result")
}

func subscription(id, sql string) object {
	return object{"type": "subscribe", "subscription": object{"id": id, "sql": sql}}
}

// subscribe starts a live query, and returns its id.
func (s *socket) subscribe(format string, args ...any) string {
	id := s.g.text(maxID)
	s.start(subscription(id, fmt.Sprintf(format, args...)))
	return id
}

// start sends a message of the type subscribe, and waits for the first rows.
func (s *socket) start(message object) {
	if s.ask(message, "initial_data_batch").outcome == ok {
		s.queries[fmt.Sprint(message["subscription"].(object)["id"])] = true
	}
}

func (s *socket) unsubscribe(id string) {
	s.ask(object{"type": "unsubscribe", "subscription_id": id}, "unsubscribed")
}

// change runs a write over HTTP that affects all of the socket's live queries, and waits until each
// has reported it or has ended.
func (s *socket) change(format string, args ...any) {
	var got reply
	s.g.aside(func() { got = s.g.post(object{"sql": fmt.Sprintf(format, args...)}) })
	if waiting := maps.Clone(s.queries); got.outcome == ok && len(waiting) > 0 {
		s.await(func(m *blackbox.Message) bool {
			if m.Type != "progress" {
				delete(waiting, m.SubscriptionID)
			}
			return len(waiting) == 0
		})
		s.g.record("a change", reply{outcome: changed})
	}
}
