package app_test

import (
	"bytes"
	"fmt"
	"net/http"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/internal/testkit/blackbox"
	"github.com/kalamdb/kalamdb-go/internal/testkit/timelimit"
	"github.com/kalamdb/kalamdb-go/server/servertest"
)

// TestAllocations keeps the simplest requests cheap. It counts all allocations of the process, so it must not be parallel.
// Raise a budget only for a feature that is worth the cost to every request.
func TestAllocations(t *testing.T) {
	if timelimit.Slower > 1 {
		t.Skip("the race detector allocates, and empties pools")
	}
	s := servertest.Start(t, "KALAMDB_STORAGE_ENGINE=pebble")
	s.MustSQL(t, servertest.Root(), `CREATE NAMESPACE n;
		CREATE TABLE n.t (id BIGINT PRIMARY KEY, room BIGINT NOT NULL, body TEXT NOT NULL, INDEX by_room (room, id))`)
	authorization := "Bearer " + servertest.Token("alice", time.Hour)
	conn, err := blackbox.DialWire(s.Addr, authorization, "")
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	var request []byte
	id, text := 0, strings.Repeat("x", 200)
	ask := func(rows int, format string) func() error {
		count := blackbox.RowCount(rows)
		return func() error {
			id++
			request = fmt.Appendf(request[:0], format, id)
			return conn.Ask(request, count)
		}
	}
	insert := ask(1, `{"sql":"INSERT INTO n.t VALUES (?, ?, ?)","params":[%d,1,"`+text+`"]}`)
	checkAllocations(t, "an insert", 109, 10_000, insert)
	checkAllocations(t, "an insert with a request id", 121, 10_500,
		ask(1, `{"sql":"INSERT INTO n.t VALUES (?, ?, ?)","params":[%d,1,"`+text+`"],"request_id":"r%[1]d"}`))
	checkAllocations(t, "a read by key", 50, 7_000,
		ask(1, `{"sql":"SELECT id, body FROM n.t WHERE id = ?","params":[7],"request_id":"r%d"}`))
	checkAllocations(t, "the last 50 rows", 70, 9_500,
		ask(50, `{"sql":"SELECT id, body FROM n.t WHERE room = ? ORDER BY id DESC LIMIT 50","params":[1],"request_id":"r%d"}`))

	socket, err := blackbox.Dial(t.Context(), s.URL, http.Header{"Authorization": {authorization}})
	if err != nil {
		t.Fatal(err)
	}
	defer socket.Close()
	await := func(kind []byte) error {
		for {
			if message, err := socket.ReadRaw(); err != nil || bytes.Contains(message, kind) {
				return err
			}
		}
	}
	subscribe := fmt.Sprintf(`{"type":"subscribe","subscription":{"id":"q","sql":"SELECT * FROM n.t WHERE id > %d"}}`, id)
	if err := socket.SendText([]byte(subscribe)); err != nil {
		t.Fatal(err)
	}
	if err := await([]byte(`"subscription_ack"`)); err != nil {
		t.Fatal(err)
	}
	change := []byte(`"type":"change"`)
	checkAllocations(t, "an insert and its notification", 141, 13_200, func() error {
		if err := insert(); err != nil {
			return err
		}
		return await(change)
	})
}

// checkAllocations compares the median of several rounds with a budget, which leaves out warming up and background work.
func checkAllocations(t *testing.T, name string, maxCount, maxBytes uint64, request func() error) {
	t.Helper()
	const rounds, requests = 11, 20
	var counts, sizes []uint64
	for range rounds {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		for range requests {
			if err := request(); err != nil {
				t.Fatalf("%s: %v", name, err)
			}
		}
		runtime.ReadMemStats(&after)
		counts = append(counts, (after.Mallocs-before.Mallocs)/requests)
		sizes = append(sizes, (after.TotalAlloc-before.TotalAlloc)/requests)
	}
	slices.Sort(counts)
	slices.Sort(sizes)
	count, size := counts[rounds/2], sizes[rounds/2]
	t.Logf("%s: %d allocations, %d bytes", name, count, size)
	if count > maxCount || size > maxBytes {
		t.Errorf("%s exceeds its budget of %d allocations and %d bytes", name, maxCount, maxBytes)
	}
}
