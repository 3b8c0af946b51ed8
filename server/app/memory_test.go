package app_test

import (
	"fmt"
	"net"
	"net/http"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/wire"
	"github.com/kalamdb/kalamdb-go/internal/testkit/blackbox"
	"github.com/kalamdb/kalamdb-go/server/servertest"
)

// largeResult returns 30 MB, more than the buffers of a socket take, from rows of 100 KB.
const largeResult = "SELECT a.body FROM chat.messages a, chat.messages b LIMIT 300"

func startWithLargeRows(t *testing.T, userMemory string) (s *servertest.Server, token string) {
	t.Parallel()
	s = servertest.WithMessages(t, "KALAMDB_LIMITS_USER_MEMORY="+userMemory, "KALAMDB_METRICS_PUBLIC=true")
	token = servertest.Token("ann", time.Hour)
	for i := range 20 {
		s.MustSQL(t, servertest.Bearer(token), "INSERT INTO chat.messages VALUES (?, REPEAT('x', 100000))", i)
	}
	return s, token
}

var usedMetric = regexp.MustCompile(`(?m)^kalamdb_memory_used_bytes (\S+)$`)

func awaitMemory(t *testing.T, s *servertest.Server, what string, ok func(used float64) bool) {
	t.Helper()
	servertest.Eventually(t, what, func() bool {
		_, page := s.Do(t, http.MethodGet, wire.PathMetrics, nil)
		match := usedMetric.FindSubmatch(page)
		if match == nil {
			t.Fatalf("the metric is missing: %.200s", page)
		}
		used, err := strconv.ParseFloat(string(match[1]), 64)
		return err == nil && ok(used)
	})
}

func awaitNoMemory(t *testing.T, s *servertest.Server) {
	t.Helper()
	awaitMemory(t, s, "all memory is released", func(used float64) bool { return used == 0 })
}

func dialAs(t *testing.T, s *servertest.Server, token string) *blackbox.Socket {
	t.Helper()
	socket, err := blackbox.Dial(t.Context(), s.URL, http.Header{"Authorization": {"Bearer " + token}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = socket.Close() })
	return socket
}

func TestMemory_refusesBodiesAndResults(t *testing.T) {
	s, token := startWithLargeRows(t, "2MiB")
	for name, req := range map[string]wire.SQLRequest{
		"a large result":    {SQL: largeResult},
		"a large body":      {SQL: "SELECT 1 WHERE ? = ''", Params: []any{strings.Repeat("x", 700_000)}},
		"many small params": {SQL: "SELECT 1", Params: make([]any, 30_000)},
	} {
		status, answer := s.SQL(t, servertest.Bearer(token), req)
		if e := answer.Error; status != http.StatusTooManyRequests || !e.Retryable || !strings.Contains(e.Message, "limits.user.memory") {
			t.Errorf("%s: %d %+v", name, status, e)
		}
	}
	socket := dialAs(t, s, token)
	for _, message := range []map[string]any{
		{"type": "query", "id": "1", "sql": largeResult},
		{"type": "subscribe", "subscription": map[string]any{"id": "2", "sql": "SELECT id, body FROM chat.messages"}},
	} {
		if err := socket.Send(message); err != nil {
			t.Fatal(err)
		}
		for {
			m, err := socket.Read(t.Context())
			if err != nil || m.BatchControl != nil && len(m.Rows) > 0 || m.Status == "success" {
				t.Fatalf("%v was not refused: %v", message, err)
			}
			if strings.Contains(string(m.Raw), string(fault.RateLimitExceeded)) {
				break
			}
		}
	}
	awaitNoMemory(t, s)
}

func TestMemory_unreadAnswersAreChargedUntilTheClientLeaves(t *testing.T) {
	s, token := startWithLargeRows(t, "256MiB")
	held := func(used float64) bool { return used >= 30e6 }

	body := fmt.Sprintf(`{"sql":%q}`, largeResult)
	for _, request := range []struct {
		length  int
		body    string
		charged func(float64) bool
	}{
		{len(body), body, held},
		{10 << 20, strings.Repeat(" ", 1<<20), func(used float64) bool { return used >= 1<<20 }}, // never complete
	} {
		conn, err := net.Dial("tcp", s.Addr)
		if err == nil {
			_, err = fmt.Fprintf(conn, "POST %s HTTP/1.1\r\nHost: %s\r\nAuthorization: Bearer %s\r\nContent-Length: %d\r\n\r\n%s",
				wire.PathSQL, s.Addr, token, request.length, request.body)
		}
		if err != nil {
			t.Fatal(err)
		}
		awaitMemory(t, s, "the request is charged", request.charged)
		_ = conn.Close()
		awaitNoMemory(t, s)
	}

	socket := dialAs(t, s, token)
	for range 2 { // one is being written, and one waits in the outbox
		if err := socket.Send(map[string]any{"type": "query", "id": "1", "sql": largeResult}); err != nil {
			t.Fatal(err)
		}
	}
	awaitMemory(t, s, "both answers are charged", func(used float64) bool { return used >= 60e6 })
	_ = socket.Close()
	awaitNoMemory(t, s)
}

func TestMemory_waitingMessagesAreCharged(t *testing.T) {
	s, token := startWithLargeRows(t, "256MiB")
	socket := dialAs(t, s, token)
	slow := "SELECT COUNT(*) FROM chat.messages a"
	for i := range 8 {
		slow += fmt.Sprintf(" JOIN chat.messages m%d ON m%[1]d.id + a.id >= 0", i)
	}
	for _, message := range []map[string]any{
		{"type": "query", "id": "1", "sql": slow},
		{"type": "ping", "padding": strings.Repeat("x", 900_000)},
		{"type": "ping", "padding": strings.Repeat("x", 900_000)},
	} {
		if err := socket.Send(message); err != nil {
			t.Fatal(err)
		}
	}
	awaitMemory(t, s, "both waiting messages are charged", func(used float64) bool { return used >= 1.8e6 })
	results := s.MustSQL(t, servertest.Root(), "SELECT id FROM system.processes WHERE user_id = 'ann'")
	s.MustSQL(t, servertest.Root(), fmt.Sprintf("KILL QUERY '%s'", results[0].Rows[0][0]))
	awaitNoMemory(t, s)
}

func TestMemory_headersAreLimited(t *testing.T) {
	t.Parallel()
	for setting, want := range map[string]int{
		"64KiB": http.StatusRequestHeaderFieldsTooLarge, "1MiB": http.StatusOK,
	} {
		s := servertest.Start(t, "KALAMDB_LIMITS_HEADER_SIZE="+setting)
		padding := servertest.With("X-Padding", strings.Repeat("x", 80<<10))
		if res, _ := s.Do(t, http.MethodGet, wire.PathLive, nil, padding); res.StatusCode != want {
			t.Errorf("with %s: got the status %d, want %d", setting, res.StatusCode, want)
		}
	}
}
