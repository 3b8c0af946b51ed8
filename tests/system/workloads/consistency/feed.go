package consistency

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"sync"
	"time"

	"github.com/kalamdb/kalamdb-go/internal/retry"
	"github.com/kalamdb/kalamdb-go/internal/testhook/failpoint"
	"github.com/kalamdb/kalamdb-go/internal/testkit/blackbox"
	"github.com/kalamdb/kalamdb-go/tests/system/harness"
)

// How the feed is used: for each user one writer, whose changes are numbered, and live
// queries that move from node to node.
const (
	feedUsers     = 2
	feedKeys      = 20
	feedFollowers = 3
	feedPause     = 100 * time.Millisecond
	feedAway      = 3 * time.Second // at most, between two connections
	// feedSilent is how long a live query may be silent before its client tries another node.
	feedSilent = 10 * time.Second

	resumedEvents = "live events after a resume"
)

// feed is the load of live queries.
type feed struct {
	run    *run
	topics []*topic
}

// topic is what one user writes. Change k, from 1, inserts or updates row k modulo
// feedKeys with n = k, so that each change says which one it is.
type topic struct {
	user  string
	ended chan struct{} // closed when last is known
	last  int64         // the final change; read after ended
}

// follower is a live query of a client.
type follower struct {
	run     *run
	caller  *harness.Client
	topic   *topic
	at      int // node
	cursor  string
	seen    int64            // the last change
	rows    map[string]int64 // as the events have it
	fatal   bool
	resumed bool
}

func newFeed(r *run) *feed { return &feed{run: r} }

func (f *feed) setUp(ctx context.Context) error {
	c := f.run.Client("feed", "")
	const table = "CREATE USER TABLE IF NOT EXISTS consistency.feed (id BIGINT PRIMARY KEY, " +
		"n BIGINT NOT NULL)"
	if _, err := c.Ask(ctx, table); err != nil {
		return fmt.Errorf("%s: %w", table, err)
	}
	for u := range feedUsers {
		f.topics = append(f.topics, &topic{user: fmt.Sprintf("feed%d", u), ended: make(chan struct{})})
	}
	return nil
}

func (f *feed) work(ctx context.Context) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var wg sync.WaitGroup
	for _, t := range f.topics {
		wg.Go(func() {
			if err := f.write(ctx, t); err != nil && ctx.Err() == nil {
				f.run.violation("feed", "a change of %s did not succeed: %v", t.user, err)
				cancel() // later changes could not be judged
			}
		})
		for i := range feedFollowers {
			wg.Go(func() {
				l := &follower{run: f.run, topic: t, at: i, rows: map[string]int64{},
					caller: f.run.Client(fmt.Sprintf("follow-%s-%d", t.user, i), t.user)}
				l.follow(ctx)
				l.compare(ctx)
			})
		}
	}
	wg.Wait()
}

// write makes a topic's changes, until the run is over and a resumed query has received one.
func (f *feed) write(ctx context.Context, t *topic) error {
	c := f.run.Client("write-"+t.user, t.user)
	deadline := time.Now().Add(harness.Patience)
	for k := int64(1); t.last == 0; k++ {
		if !f.run.Over(ctx) {
			deadline = time.Now().Add(harness.Patience)
		} else if f.run.counted(resumedEvents) || time.Now().After(deadline) {
			t.last = k // before the write, whose event wakes the followers
			close(t.ended)
		}
		sql := fmt.Sprintf("UPDATE consistency.feed SET n = %d WHERE id = %d", k, k%feedKeys)
		if k <= feedKeys {
			sql = fmt.Sprintf("INSERT INTO consistency.feed VALUES (%d, %d)", k%feedKeys, k)
		}
		if _, err := c.Rows(ctx, sql); err != nil {
			return err
		}
		f.run.count("feed")
		_ = retry.Sleep(ctx, feedPause)
	}
	return nil
}

// follow reads events until the last change has arrived.
func (l *follower) follow(ctx context.Context) {
	deadline := time.Now().Add(harness.Patience)
	for l.attend(ctx); ctx.Err() == nil && !l.fatal && !l.done(); l.attend(ctx) {
		select {
		case <-l.topic.ended:
			if time.Now().After(deadline) {
				l.fault("only %d of %d changes have arrived", l.seen, l.topic.last)
				return
			}
		default:
			deadline = time.Now().Add(harness.Patience)
		}
		l.at++
		_ = retry.Sleep(ctx, l.absence())
	}
}

// absence is how long a client stays away before it goes on at another node: now and
// then so long that much is to be told behind its cursor.
func (l *follower) absence() time.Duration {
	if l.caller.Rand.IntN(3) > 0 {
		return retryPause
	}
	return time.Duration(l.caller.Rand.Int64N(int64(feedAway)))
}

func (l *follower) done() bool {
	select {
	case <-l.topic.ended:
		return l.seen >= l.topic.last
	default:
		return false
	}
}

func (l *follower) fault(format string, args ...any) {
	l.fatal = true
	l.run.violation("feed", "%s from cursor %q: %s", l.caller.Name, l.cursor,
		fmt.Sprintf(format, args...))
}

// attend follows at one node until its connection ends, or for a time of chance.
func (l *follower) attend(ctx context.Context) {
	nodes := l.run.Members()
	client := l.caller.At(nodes[l.at%len(nodes)])
	dialing, cancel := context.WithTimeout(ctx, l.caller.Timeout)
	s, err := blackbox.Dial(dialing, client.URL, client.Header())
	cancel()
	if err != nil {
		return // the node is away
	}
	defer s.Close()
	options := map[string]any{}
	if l.cursor != "" {
		options["from"] = l.cursor
	}
	if s.Send(map[string]any{"type": "subscribe", "subscription": map[string]any{
		"id": "f", "sql": "SELECT id, n FROM consistency.feed", "options": options,
	}}) != nil {
		return
	}
	if l.cursor != "" {
		l.resumed = true
	} else {
		clear(l.rows) // of a snapshot that was not read to its end
	}
	leave := time.Now().Add(time.Duration(1+l.caller.Rand.IntN(10)) * time.Second)
	for !l.fatal && !l.done() && (time.Now().Before(leave) || l.cursor == "") {
		if !l.take(ctx, s) {
			return
		}
	}
}

// take reads a message, and reports whether others can follow on this socket.
func (l *follower) take(ctx context.Context, s *blackbox.Socket) bool {
	ctx, cancel := context.WithTimeout(ctx, feedSilent)
	defer cancel()
	m, err := s.Read(ctx)
	if err != nil {
		return false
	}
	switch m.Type {
	case "initial_data_batch":
		l.snapshot(m)
		if m.BatchControl.Status != "ready" {
			return s.Send(map[string]any{"type": "next_batch", "subscription_id": "f"}) == nil
		}
		l.cursor = m.BatchControl.LastSeqID
	case "change":
		l.change(m)
		if m.Commit {
			l.cursor = m.Seq
		}
	case "progress":
		l.cursor = m.Seq
	case "resync":
		if l.run.Has(harness.At(failpoint.RetainPurged)) { // the history may be gone
			l.cursor = ""
			return false
		}
		l.fault("the cursor was not enough: %s", m.Raw)
	case "error", "unsubscribed":
		l.run.Logf("%s: %s", l.caller.Name, m.Raw)
		return false
	}
	return true
}

func (l *follower) snapshot(m *blackbox.Message) {
	if l.cursor != "" && len(m.Rows) > 0 {
		l.fault("a snapshot came where it was to go on: %s", m.Raw)
	}
	for _, row := range m.Rows {
		id, n := fmt.Sprint(row["id"]), l.number(row["n"])
		l.rows[id] = n
		l.seen = max(l.seen, n)
	}
}

// change takes a row that has changed: the one behind the last one.
func (l *follower) change(m *blackbox.Message) {
	if m.ChangeType == "delete" {
		l.fault("a change that nobody made: %s", m.Raw)
	}
	for _, row := range m.Rows {
		if l.run.count("live events"); l.resumed {
			l.run.count(resumedEvents)
		}
		id, n := fmt.Sprint(row["id"]), l.number(row["n"])
		if n != l.seen+1 {
			l.fault("behind change %d came %d: %s", l.seen, n, m.Raw)
		}
		if _, there := l.rows[id]; there != (m.ChangeType == "update") {
			l.fault("%s of a row that is there: %t: %s", m.ChangeType, there, m.Raw)
		}
		l.seen, l.rows[id] = n, n
	}
}

func (l *follower) number(v any) int64 {
	n, err := strconv.ParseInt(fmt.Sprint(v), 10, 64)
	if err != nil {
		l.fault("no number: %v", v)
	}
	return n
}

// compare has what the events told be what a SELECT says.
func (l *follower) compare(ctx context.Context) {
	if l.fatal || ctx.Err() != nil {
		return
	}
	rows, err := l.caller.Rows(ctx, "SELECT id, n FROM consistency.feed")
	if err != nil {
		if !errors.Is(err, context.Canceled) {
			l.fault("%v", err)
		}
		return
	}
	same := len(rows) == len(l.rows)
	for _, row := range rows {
		same = same && row[1] == fmt.Sprint(l.rows[row[0]])
	}
	if !same {
		l.fault("the events make %v, a SELECT says %v", l.rows, rows)
	}
}

// check has nothing to do: each follower has judged what it saw.
func (f *feed) check(context.Context) error { return nil }
