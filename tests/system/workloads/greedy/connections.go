package greedy

import (
	"encoding/binary"
	"fmt"
	"time"

	"github.com/kalamdb/kalamdb-go/internal/testkit/blackbox"
)

// connectionKinds use many sockets at once.
func connectionKinds() []kind {
	return []kind{
		{"idle sockets after large messages", 6, 200, succeeds, func(g *guest, _ int) {
			g.dial().query(object{"sql": fmt.Sprintf("SELECT '%s' AS body", g.text(maxText))})
		}},
		{"unfinished messages", 6, 200, succeeds, func(g *guest, _ int) {
			s := g.dial()
			if s.ask(object{"type": "ping"}, "pong").outcome != ok {
				return
			}
			// A text frame with a mask of zeros, whose last byte never arrives.
			frame := binary.BigEndian.AppendUint64([]byte{0x81, 0xff}, maxText)
			frame = append(append(frame, 0, 0, 0, 0), g.text(maxText-1)...)
			// The server may stop reading, or close the socket.
			g.fail(s.conn.Conn().SetWriteDeadline(time.Now().Add(100 * time.Millisecond)))
			_, _ = s.conn.Conn().Write(frame)
		}},
		{"unread results", 4, 60, succeeds, func(g *guest, _ int) {
			if s := g.dial(); s.ask(object{"type": "ping"}, "pong").outcome == ok {
				for range 3 {
					s.send(object{"type": "query", "id": g.name(),
						"sql": fmt.Sprintf("SELECT %s AS body", g.computed(4_000_000))})
				}
			}
		}},
		{"expensive statements at once", 1, 12, mayNotFit, func(g *guest, i int) {
			forms := []string{"SELECT LENGTH(REVERSE(%s))", "SELECT SHA2(HEX(%s), 512)",
				"SELECT JSON_LENGTH(JSON_ARRAY(%s))", "SELECT %s LIKE CONCAT('%%', REPEAT('_', 20), '!%%')"}
			g.closeSockets()
			sockets := make([]*socket, 8)
			for n := range sockets {
				sockets[n] = g.dial()
			}
			for _, s := range sockets {
				s.send(object{"type": "query", "id": g.name(),
					"sql": fmt.Sprintf(forms[i%len(forms)], g.computed(pick(g, 2_000_000, 7_000_000)))})
			}
			for _, s := range sockets {
				g.record(g.kind, s.await(func(m *blackbox.Message) bool { return m.Type != "progress" }))
			}
		}},
	}
}
