package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/kalamdb/kalamdb-go/internal/retry"
	"github.com/kalamdb/kalamdb-go/internal/testkit/blackbox"
	"github.com/kalamdb/kalamdb-go/tests/bench/results"
)

const (
	more    = 2000 // further ones, whose memory is measured
	writers = 8    // of the notification test; each writes to its own users

	createConversations = "CREATE USER TABLE bench.written " + schema
)

// notify measures the memory of an idle subscriber, the latency of an INSERT to its subscriber at a
// fixed rate, and the highest rate.
func (b *bench) notify(ctx context.Context) (err error) {
	if err := b.idleSubscribers(ctx); err != nil {
		return err
	}
	s, err := b.setUp(ctx, []string{createConversations})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, s.close()) }()
	all, err := s.subscribeAll(ctx, 0, results.Notify.Subscribers)
	defer closeAll(all)
	if err != nil {
		return err
	}
	if err := b.notifyLatency(ctx, s, all); err != nil {
		return err
	}
	return b.load(ctx, Figure{Name: "notify", Durability: "sync", Clients: writers,
		Conditions: fmt.Sprintf("INSERTs at full speed, each to one of %d subscribers", len(all)),
	}, s.PID(), func(i int) (client, error) { return s.notifier(all, i, 0) })
}

func (b *bench) notifyLatency(ctx context.Context, s *server, all []*subscriber) (err error) {
	load := results.Notify
	if !b.loads.MatchString(load.Load) {
		return nil
	}
	var clients [writers]client
	for i := range clients {
		if clients[i], err = s.notifier(all, i, 1); err != nil {
			return err
		}
		defer clients[i].close()
	}
	took, err := atRate(ctx, b.duration, load.PerSecond, writers, func(n int, _ time.Time) error {
		return clients[n%writers].step(n / writers)
	})
	if err != nil {
		return err
	}
	slices.Sort(took)
	o := outcome{latencies: took}
	return b.reportVariants(Figure{Name: load.Name(), Durability: "sync", Clients: len(all),
		Conditions: "from when an INSERT was due until it is answered and its subscriber has the change",
	}, []variant{{"_p50", "ms", millis(o.at(0.5))}, {"_p99", "ms", millis(o.at(0.99))}})
}

// idleSubscribers measures the memory of further subscribers, since the first ones reuse what the
// start left behind. It sets GOGC, or they would fit in the garbage that a small heap may have.
func (b *bench) idleSubscribers(ctx context.Context) (err error) {
	const settle = 3 * time.Second
	s, err := b.setUp(ctx, []string{createConversations}, "GOGC=50")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, s.close()) }()
	first, err := s.subscribeAll(ctx, 0, results.Notify.Subscribers)
	defer closeAll(first)
	if err != nil {
		return err
	}
	if err := retry.Sleep(ctx, settle); err != nil {
		return err
	}
	before, beforeErr := memory(s.PID(), keyResident)
	extra, err := s.subscribeAll(ctx, results.Notify.Subscribers, more)
	defer closeAll(extra)
	if err != nil {
		return err
	}
	if err := retry.Sleep(ctx, settle); err != nil {
		return err
	}
	after, afterErr := memory(s.PID(), keyResident)
	if err := errors.Join(beforeErr, afterErr); err != nil {
		fmt.Fprintln(b.notes, "skipped: memory per subscriber:", err)
		return nil
	}
	return b.report(Figure{Name: "memory_per_idle_subscriber",
		Value: (after - before) / 1024 / more, Unit: "KB", Durability: "none", Clients: more,
		Conditions: fmt.Sprintf("resident memory for %d beside %d, one socket and one live query "+
			"each, of a user each", more, results.Notify.Subscribers)})
}

// subscribeAll opens count live queries, each of a user of its own. What was
// opened is returned with an error too.
func (s *server) subscribeAll(ctx context.Context, from, count int) ([]*subscriber, error) {
	var all []*subscriber
	for i := range count {
		one, err := s.subscribe(ctx, fmt.Sprintf("subscriber%d", from+i))
		if err != nil {
			return all, err
		}
		all = append(all, one)
	}
	return all, nil
}

func closeAll(all []*subscriber) {
	for _, one := range all {
		one.socket.Close()
	}
}

type subscriber struct {
	user   string
	socket *blackbox.Socket
}

func (s *server) subscribe(ctx context.Context, user string) (*subscriber, error) {
	client := blackbox.Client{URL: s.URL, Authorization: blackbox.Bearer(user, time.Now())}
	socket, err := blackbox.Dial(ctx, s.URL, client.Header())
	if err != nil {
		return nil, err
	}
	err = socket.Send(map[string]any{"type": "subscribe", "subscription": map[string]any{
		"id": "s", "sql": "SELECT conversation, id, content FROM bench.written"}})
	if err != nil {
		return nil, err
	}
	for {
		m, err := socket.Read(ctx)
		switch {
		case err != nil:
			return nil, err
		case m.Type == "error":
			return nil, fmt.Errorf("subscribe: %s", m.Raw)
		case m.BatchControl != nil && m.BatchControl.Status == "ready":
			return &subscriber{user, socket}, nil
		}
	}
}

// notifier writes to one of its subscribers after another. The write and the
// reading of its notification run side by side, as in life.
func (s *server) notifier(all []*subscriber, first, conversation int) (client, error) {
	auth := blackbox.Basic(blackbox.RootUser, blackbox.RootPassword)
	var mine []*subscriber
	var conns []*blackbox.Wire
	for i := first; i < len(all); i += writers {
		c, err := blackbox.DialWire(s.host(), auth, all[i].user)
		if err != nil {
			return client{}, err
		}
		mine, conns = append(mine, all[i]), append(conns, c)
	}
	written := make(chan error, 1)
	return client{step: func(n int) error {
		i := n % len(mine)
		body := fmt.Sprintf(`{"sql":"INSERT INTO bench.written (conversation, id, content) `+
			`VALUES (%d, $1, $2)","params":[%d,"%s"]}`, conversation, n, content)
		go func() {
			_, err := conns[i].Do([]byte(body))
			written <- err
		}()
		_, err := mine[i].socket.ReadRaw()
		return errors.Join(err, <-written)
	}, close: func() {
		for _, c := range conns {
			c.Close()
		}
	}}, nil
}
