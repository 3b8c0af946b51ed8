package ws_test

import (
	"net/http"
	"strings"
	"sync"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/wire"
	"github.com/kalamdb/kalamdb-go/server/servertest"
)

// A statement on a WebSocket counts against limits.user.statements together with HTTP requests.
func TestQuery_countsAgainstTheUsersLimit(t *testing.T) {
	t.Parallel()
	s := servertest.Start(t, "KALAMDB_LIMITS_USER_STATEMENTS=1")
	login(t, s, "bob").send(`{"type":"query","id":"1","sql":%q}`,
		"WITH RECURSIVE n AS (SELECT 1 AS i UNION ALL SELECT i + 1 FROM n WHERE i < 1000) "+
			"SELECT COUNT(*) FROM n a, n b, n c, n d WHERE a.i + b.i <> c.i + d.i")
	servertest.Eventually(t, "the statement runs", func() bool {
		return len(s.MustSQL(t, servertest.Root(), "SHOW PROCESSLIST")[0].Rows) == 2
	})
	var senders sync.WaitGroup
	t.Cleanup(senders.Wait)
	statuses := make(chan int, 5)
	for range cap(statuses) { // four wait, and one is refused
		req, err := http.NewRequestWithContext(t.Context(), http.MethodPost, s.URL+wire.PathSQL, strings.NewReader(`{"sql":"SELECT 1"}`))
		if err != nil {
			t.Fatal(err)
		}
		req.Header = bearer("bob")
		senders.Go(func() {
			status := 0
			if res, err := http.DefaultClient.Do(req); err == nil {
				status = res.StatusCode
				res.Body.Close()
			}
			statuses <- status
		})
	}
	if got := <-statuses; got != http.StatusTooManyRequests {
		t.Errorf("a further request of the user: %d", got)
	}
	s.MustSQL(t, user("alice"), "SELECT 1")
}
