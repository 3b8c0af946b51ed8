package e2e_test

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/cli/client"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/internal/testkit/blackbox"
)

func TestClient_Consume(t *testing.T) {
	t.Parallel()
	n := newNetwork(t)
	root, work, one := n.server.Root(), n.ns+".work", n.ns+".one"
	testkit.Must(t, root, "CREATE TOPIC "+work+" PARTITIONS 4; ALTER TOPIC "+work+" ADD SOURCE "+n.ns+".t ON INSERT; "+
		"CREATE TOPIC "+one+"; ALTER TOPIC "+one+" ADD SOURCE "+n.ns+".t ON INSERT WHERE id = 0")
	testkit.Must(t, n.direct, "INSERT INTO "+n.ns+".t (id, grp, n) VALUES (0, 0, 0), (1, 0, 0), (2, 0, 0), (3, 0, 0), (4, 0, 0), (5, 0, 0)")
	c := n.client(func(o *client.Options) {
		o.TokenSource = func(context.Context, string) (string, error) {
			claims := blackbox.AccessClaims("root", time.Now())
			claims.Role = "dba"
			return blackbox.Sign(claims, blackbox.JWTSecret), nil
		}
	})
	// start runs a consumer, and returns a function that stops it.
	start := func(t *testing.T, topic string, o client.ConsumeOptions, handle func(context.Context, *client.TopicMessage) error) func() {
		ctx, cancel := context.WithCancel(t.Context())
		var wg sync.WaitGroup
		wg.Go(func() {
			if err := c.Consume(ctx, topic, o, handle); err != nil {
				t.Error(err)
			}
		})
		t.Cleanup(wg.Wait)
		return func() { cancel(); wg.Wait() }
	}
	total := func(t *testing.T, column, topic, group string) string {
		return testkit.Must(t, root, "SELECT SUM("+column+") FROM system.topic_offsets WHERE topic_id = '"+topic+
			"' AND group_id = '"+group+"'").Strings()[0][0]
	}

	t.Run("acknowledges on each partition, and retries after a failure", func(t *testing.T) {
		busy, keys := errors.New("busy"), make(chan string, 100)
		var failures atomic.Int32
		stop := start(t, work, client.ConsumeOptions{Group: "a", Concurrency: 3, RetryDelay: time.Millisecond,
			OnError: func(err error) {
				if failures.Add(1); !errors.Is(err, busy) {
					t.Error(err)
				}
			}}, func(_ context.Context, m *client.TopicMessage) error {
			if m.Owner == "" || m.Op != "INSERT" || m.Payload[0] != '{' || m.Time.Year() < 2020 {
				t.Errorf("got %+v", m)
			}
			if keys <- m.Key; m.Key == "3" && failures.Load() == 0 {
				return busy
			}
			return nil
		})
		testkit.Eventually(t, "all messages are acknowledged", func() bool {
			return len(keys) >= 7 && total(t, "backlog", work, "a") == "0"
		})
		stop()
		var got []string
		for len(keys) > 0 {
			got = append(got, <-keys)
		}
		if slices.Sort(got); !slices.Equal(got, []string{"0", "1", "2", "3", "3", "4", "5"}) {
			t.Errorf("handled %v", got)
		}
	})

	t.Run("keeps a slow message hidden, and gives it back when it stops", func(t *testing.T) {
		var started atomic.Bool
		stop := start(t, one, client.ConsumeOptions{Group: "b", Visibility: 2 * time.Second},
			func(ctx context.Context, _ *client.TopicMessage) error {
				started.Store(true)
				<-ctx.Done()
				return ctx.Err()
			})
		testkit.Eventually(t, "the handler runs", started.Load)
		if got := testkit.Must(t, root, "CONSUME FROM "+one+" GROUP 'b' WAIT '2500ms'").Strings(); len(got) > 0 {
			t.Errorf("another consumer got %v", got)
		}
		stop()
		if got := testkit.Must(t, root, "CONSUME FROM "+one+" GROUP 'b'").Strings(); len(got) != 1 {
			t.Errorf("afterwards, another consumer got %v", got)
		}
	})

	t.Run("does not count the deliveries that a stop interrupts", func(t *testing.T) {
		for i := range 6 {
			ctx, stop := context.WithCancel(t.Context())
			err := c.Consume(ctx, one, client.ConsumeOptions{Group: "stops", OnError: func(err error) { t.Error(err) }},
				func(ctx context.Context, _ *client.TopicMessage) error { stop(); return ctx.Err() })
			stop()
			if err != nil || total(t, "backlog", one, "stops") != "1" || total(t, "in_flight", one, "stops") != "0" {
				t.Fatalf("stop %d did not give the message back: %v", i, err)
			}
		}
	})

	t.Run("cancels the handler when the message is lost", func(t *testing.T) {
		var started, lost atomic.Bool
		stop := start(t, one, client.ConsumeOptions{Group: "c", Visibility: 2 * time.Second, OnError: func(error) {}},
			func(ctx context.Context, _ *client.TopicMessage) error {
				started.Store(true)
				<-ctx.Done()
				lost.Store(fault.Is(context.Cause(ctx), fault.NotFound))
				return ctx.Err()
			})
		defer stop()
		testkit.Eventually(t, "the handler runs", started.Load)
		testkit.Must(t, root, "RESET CONSUMER GROUP 'c' ON "+one+" TO LATEST")
		testkit.Eventually(t, "the handler is cancelled", lost.Load)
	})

	t.Run("returns what a retry can't fix", func(t *testing.T) {
		if err := c.Consume(t.Context(), n.ns+".none", client.ConsumeOptions{Group: "d", RetryDelay: 31 * 24 * time.Hour},
			func(context.Context, *client.TopicMessage) error { return nil }); !fault.Is(err, fault.InvalidParameter) {
			t.Errorf("a delay of 31 days: %v", err)
		}
		for topic, code := range map[string]fault.Code{n.ns + ".none": fault.NotFound, "a; b": fault.InvalidParameter} {
			err := c.Consume(t.Context(), topic, client.ConsumeOptions{Group: "d", Concurrency: 2},
				func(context.Context, *client.TopicMessage) error { return nil })
			if !fault.Is(err, code) {
				t.Errorf("%s: %v, want %s", topic, err, code)
			}
		}
	})
}
