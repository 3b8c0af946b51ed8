package noisy_test

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/internal/retry"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/internal/testkit/blackbox"
	"github.com/kalamdb/kalamdb-go/internal/testkit/timelimit"
)

const insertEvery = 400 * time.Millisecond

// quietUser inserts small rows at a steady rate, and subscribes to them.
type quietUser struct {
	client *blackbox.Client
	socket *blackbox.Socket
	sent   int
}

func newQuietUser(t *testing.T, c *blackbox.Client) *quietUser {
	c.HTTP = newHTTPClient(t)
	q := &quietUser{client: c, socket: testkit.Dial(t, c)}
	err := q.socket.Send(subscribe("notes", "SELECT id FROM app.notes"))
	if err == nil {
		_, err = await(t.Context(), q.socket, "initial_data_batch")
	}
	if err != nil {
		t.Fatal(err)
	}
	return q
}

// measure inserts rows for the given time, starting after offset. A latency counts from when the
// insert was due, so a stall counts for every insert that it delays. No request of a quiet user may fail.
func (q *quietUser) measure(t *testing.T, offset, length time.Duration) (l latencies) {
	ctx, cancel := context.WithTimeout(t.Context(), length+timelimit.Patience)
	defer cancel()
	start, count, first := time.Now().Add(offset), int(length/insertEvery), q.sent
	due := func(i int) time.Time { return start.Add(time.Duration(i) * insertEvery) }
	received := make(chan []time.Duration)
	go func() {
		var delays []time.Duration
		for len(delays) < count {
			m, err := await(ctx, q.socket, "change")
			if err != nil {
				t.Errorf("a quiet user's live query failed: %v", err)
				break
			}
			for _, row := range m.Rows {
				if got, want := fmt.Sprint(row["id"]), fmt.Sprint(first+len(delays)); got != want {
					t.Errorf("a quiet user was notified of row %s, want %s", got, want)
				}
				delays = append(delays, time.Since(due(len(delays))))
			}
		}
		received <- delays
	}()
	for i := range count {
		wait(ctx, time.Until(due(i))) // sets the rate
		if _, err := q.client.SQL(ctx, "INSERT INTO app.notes VALUES ($1, 'hello')", q.sent); err != nil {
			t.Errorf("a quiet user's insert failed: %v", err)
			cancel()
			break
		}
		q.sent++
		l.inserts = append(l.inserts, time.Since(due(i)))
	}
	l.notifications = <-received
	return l
}

// watchAsOperator checks twice a second that a dba can list the statements and read the metrics.
func watchAsOperator(ctx context.Context, t *testing.T, root *blackbox.Client) {
	for retry.Sleep(ctx, 500*time.Millisecond) == nil {
		if _, err := root.SQL(t.Context(), "SHOW PROCESSLIST"); err != nil {
			t.Errorf("SHOW PROCESSLIST failed: %v", err)
			return
		}
		if _, err := readMetrics(t.Context(), root); err != nil {
			t.Errorf("/metrics failed: %v", err)
			return
		}
	}
}

// awaitAbandonedRequests waits for the requests whose clients left at the end of the last phase.
// The server notices that an upload's client has gone only after it has read the bytes that had
// already arrived, which it does at that user's share of the processor.
func awaitAbandonedRequests(t *testing.T, root *blackbox.Client) {
	testkit.Eventually(t, "the end of the abandoned requests", func() bool {
		metrics, err := readMetrics(t.Context(), root)
		if err != nil {
			t.Fatalf("/metrics failed: %v", err)
		}
		return strings.Contains(metrics, "\nkalamdb_requests_in_flight 1\n") // the one for /metrics
	})
}

func readMetrics(ctx context.Context, c *blackbox.Client) (string, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, c.URL+"/metrics", nil)
	if err != nil {
		return "", err
	}
	request.Header = c.Header()
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return "", fmt.Errorf("status %s", response.Status)
	}
	body, err := io.ReadAll(response.Body)
	return string(body), err
}

type latencies struct{ inserts, notifications []time.Duration }

func (l *latencies) add(more latencies) {
	l.inserts = append(l.inserts, more.inserts...)
	l.notifications = append(l.notifications, more.notifications...)
}

func (l latencies) String() string {
	return fmt.Sprintf("insert p50 %v p99 %v, notification p50 %v p99 %v",
		percentile(l.inserts, 50), p99(l.inserts), percentile(l.notifications, 50), p99(l.notifications))
}

func p99(samples []time.Duration) time.Duration { return percentile(samples, 99) }

func percentile(samples []time.Duration, p int) time.Duration {
	if len(samples) == 0 {
		return 0
	}
	return slices.Sorted(slices.Values(samples))[len(samples)*p/100].Round(time.Millisecond)
}
