package httpapi_test

import (
	"context"
	"net/http"
	"strings"
	"sync"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/wire"
	"github.com/kalamdb/kalamdb-go/server/servertest"
)

const endlessSQL = "WITH RECURSIVE n AS (SELECT 1 AS i UNION ALL SELECT i + 1 FROM n WHERE i < 1000) " +
	"SELECT COUNT(*) FROM n a, n b, n c, n d WHERE a.i + b.i <> c.i + d.i"

// flood sends n statements that don't end before the test does, and returns the status of the first refusal.
func flood(t *testing.T, s *servertest.Server, who servertest.Header, n int) int {
	var senders sync.WaitGroup
	ctx, cancel := context.WithCancel(t.Context())
	t.Cleanup(func() { cancel(); senders.Wait() })
	statuses := make(chan int, n)
	for range n {
		req, err := http.NewRequestWithContext(ctx, http.MethodPost, s.URL+wire.PathSQL, strings.NewReader(`{"sql":"`+endlessSQL+`"}`))
		if err != nil {
			t.Fatal(err)
		}
		who(req.Header)
		senders.Go(func() {
			status := 0
			if res, err := http.DefaultClient.Do(req); err == nil {
				status = res.StatusCode
				res.Body.Close()
			}
			statuses <- status
		})
	}
	return <-statuses
}

func TestSlots_oneUserLeavesRoom(t *testing.T) {
	t.Parallel()
	for setting, want := range map[string]int{
		"KALAMDB_LIMITS_REQUESTS_IN_FLIGHT=2": http.StatusServiceUnavailable,
		"KALAMDB_LIMITS_USER_STATEMENTS=1":    http.StatusTooManyRequests,
	} {
		t.Run(setting, func(t *testing.T) {
			s := servertest.Start(t, setting)
			if got := flood(t, s, user("bob"), 6); got != want {
				t.Errorf("bob is refused with %d", got)
			}
			s.MustSQL(t, user("alice"), "SELECT 1")
		})
	}
}

func TestSlots_dbaCanInspectItsOwnFlood(t *testing.T) {
	t.Parallel()
	s := servertest.Start(t, "KALAMDB_LIMITS_REQUESTS_IN_FLIGHT=1")
	s.MustSQL(t, servertest.Root(), "SELECT 1")
	if got := flood(t, s, servertest.Root(), 15); got != http.StatusServiceUnavailable {
		t.Errorf("root is refused with %d", got)
	}
	s.MustSQL(t, servertest.Root(), "show processlist")
}

func TestSlots_uploadsCountAsRequests(t *testing.T) {
	t.Parallel()
	s := servertest.WithMessages(t, "KALAMDB_LIMITS_USER_REQUESTS=1")
	servertest.Eventually(t, "an upload is refused", func() bool {
		return put(t, s, user("alice"), "chat/a", "1") == http.StatusTooManyRequests
	})
	if got := put(t, s, user("bob"), "chat/a", "1"); got != http.StatusCreated {
		t.Errorf("another user's upload: %d", got)
	}
}
