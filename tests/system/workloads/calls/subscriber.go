package calls

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/kalamdb/kalamdb-go/internal/retry"
	"github.com/kalamdb/kalamdb-go/internal/testkit/blackbox"
	"github.com/kalamdb/kalamdb-go/tests/system/harness"
)

const (
	subscriptionID = "call"
	pollInterval   = 20 * time.Millisecond
	pingInterval   = 2 * time.Second
	maxSilence     = 15 * time.Second // after which a connection counts as lost
)

// subscriber keeps one live call open, and checks its frames. It connects again only if the
// connection or the call has ended, since a new snapshot would hide a missed change.
type subscriber struct {
	run       *run
	procedure *procedure // only its definition may be read; the changer owns its state
	holder    string     // see model.evaluate
	sql       string
	params    []any
	client    *harness.Client // for sockets
	caller    *harness.Client // for the changer's plain calls

	firstCursor, lastCursor string

	// These belong to the changer.
	withheld map[string]string // as in evaluation, for the markers that were never visible
	hadRows  bool

	mu      sync.Mutex
	history []evaluation // by step, including a step that is not yet acknowledged
	// oldest is the first step that a frame may show. It was acknowledged before the subscription
	// began, or the subscriber has received its result.
	oldest     int
	openedAt   int     // oldest when the subscription began
	current    *result // nil until the subscription has a result or an error
	disconnect context.CancelFunc
}

// subscription is the state of one connection.
type subscription struct {
	view
	socket     *blackbox.Socket
	resumeCase string // not "" while a resume awaits its resync
	accepted   bool
	lastError  *frame
	ended      bool
}

func (s *subscriber) work(ctx context.Context) {
	for retry.Sleep(ctx, pollInterval) == nil {
		s.mu.Lock()
		acknowledged := int(s.run.acknowledged.Load())
		// After an error, the call is worth another try only in a later step.
		if s.current != nil && s.current.code != "" && acknowledged <= s.oldest {
			s.mu.Unlock()
			continue
		}
		connection, cancel := context.WithCancel(ctx)
		s.oldest = max(s.oldest, acknowledged)
		s.openedAt, s.current, s.disconnect = s.oldest, nil, cancel
		s.mu.Unlock()
		if err := s.subscribe(connection); err != nil {
			s.run.Logf("%s: %v", s.client.Name, err)
		}
		cancel()
	}
}

// reconnect makes the subscriber resume on a random node.
func (s *subscriber) reconnect() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.disconnect != nil {
		s.disconnect()
	}
}

// subscribe runs one subscription to its end. It returns the errors of the connection.
func (s *subscriber) subscribe(ctx context.Context) error {
	node := s.client.AnyNode()
	client := s.client.At(node)
	dialing, cancel := context.WithTimeout(ctx, s.client.Timeout)
	socket, err := blackbox.Dial(dialing, client.URL, client.Header())
	if cancel(); err != nil {
		return err
	}
	var pinger sync.WaitGroup
	defer pinger.Wait()
	defer socket.Close()
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	pinger.Go(func() {
		for retry.Sleep(ctx, pingInterval) == nil && socket.Send(map[string]any{"type": "ping"}) == nil {
		}
	})

	sub := &subscription{socket: socket}
	options := map[string]any{"batch_size": pick(s.client.Rand, 1, 100)}
	if from, name := s.chooseCursor(); from != "" {
		options["from"], sub.resumeCase = from, name
	}
	s.run.Logf("%s: subscribes on node %d with %v", s.client.Name, node.ID, options)
	err = socket.Send(map[string]any{"type": "subscribe", "subscription": map[string]any{
		"id": subscriptionID, "sql": s.sql, "params": s.params, "group": s.client.Group,
		"options": options}})
	for err == nil && !sub.ended {
		err = s.receive(ctx, sub)
	}
	return err
}

// chooseCursor returns the cursor of the next subscription, or "", and the name of its case.
func (s *subscriber) chooseCursor() (cursor, name string) {
	if s.lastCursor == "" {
		return "", ""
	}
	switch s.client.Rand.IntN(5) {
	case 0:
		return "", ""
	case 1:
		return s.firstCursor, "resumes from an old cursor"
	case 2:
		return pick(s.client.Rand, "1", "9000000000000000000"), "resumes from a made-up cursor"
	}
	return s.lastCursor, "resumes"
}

func (s *subscriber) receive(ctx context.Context, sub *subscription) error {
	ctx, cancel := context.WithTimeout(ctx, maxSilence)
	defer cancel()
	m, err := sub.socket.Read(ctx)
	if err != nil || m.Type == "pong" {
		return err
	}
	s.run.Logf("%s: %s", s.client.Name, m.Raw)
	s.run.count("frames")
	fail := func(rule string, err error) {
		s.run.Failf("calls: "+rule, "%s: %v\nin the frame %s", s.client.Name, err, m.Raw)
	}
	if err := s.checkMarkers(m.Raw); err != nil {
		fail("a frame has a hidden value", err)
	}
	f, err := decodeFrame(m.Raw)
	if err == nil {
		err = errors.Join(s.handle(sub, f), sub.checkColumns(f))
	}
	if err != nil {
		fail("a wrong frame", err)
		return err
	}
	return s.reply(sub, f)
}

// checkMarkers returns an error if the bytes have a value that no possible result has.
func (s *subscriber) checkMarkers(raw []byte) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, marker := range markerPattern.FindAllString(string(raw), -1) {
		has := func(e evaluation) bool { return strings.Contains(e.rows, marker) }
		if !slices.ContainsFunc(s.history[s.oldest:], has) {
			return fmt.Errorf("no CALL since step %d could have returned %s", s.oldest, marker)
		}
	}
	return nil
}

func (s *subscriber) handle(sub *subscription, f *frame) error {
	switch f.Type {
	case "subscription_ack", "schema":
		sub.accepted = true
		sub.setSchema(f)
	case "resync":
		if sub.resumeCase != "" {
			s.run.count(sub.resumeCase)
		}
		sub.rows, sub.resumeCase = nil, ""
	case "initial_data_batch":
		sub.rows = append(sub.rows, f.Rows...)
		switch control := f.BatchControl; {
		case sub.resumeCase != "":
			return errors.New("a resume got no resync")
		case control.Status == "ready" && control.HasMore:
			return errors.New("has_more reveals rows beyond the LIMIT")
		case control.Status == "ready":
			return s.advance(sub.result(s.procedure.limit > 0), control.LastSeqID)
		}
	case "change":
		if f.Reason != "" {
			return errors.New("the reason reveals whether a hidden row exists")
		}
		if s.run.count("changes of " + s.procedure.name); f.Append != nil {
			s.run.count("appended texts")
		}
		if err := sub.apply(f); err != nil || !f.Commit {
			return err
		}
		return s.advance(sub.result(s.procedure.limit > 0), f.Seq)
	case "error":
		if sub.accepted && f.Code == "LIVE_UNSUPPORTED_QUERY" {
			s.run.count("refusals of load_older")
		} else if sub.lastError = f; !sub.accepted {
			return s.end(sub, "")
		}
	case "unsubscribed":
		return s.end(sub, f.Reason)
	}
	return nil
}

// reply requests the next batch, and sometimes older rows.
func (s *subscriber) reply(sub *subscription, f *frame) error {
	switch {
	case f.Type == "initial_data_batch" && f.BatchControl.Status != "ready":
		return sub.socket.Send(map[string]any{"type": "next_batch", "subscription_id": subscriptionID})
	case f.Commit && s.procedure.limit > 0 && s.client.Rand.IntN(5) == 0:
		return sub.socket.Send(
			map[string]any{"type": "load_older", "subscription_id": subscriptionID, "count": 5})
	}
	return nil
}

// end checks that a fault or a failing CALL explains the end of a subscription.
func (s *subscriber) end(sub *subscription, reason string) error {
	sub.ended = true
	switch e := sub.lastError; {
	case e != nil && e.Retryable, slices.Contains([]string{"moved", "shutting_down"}, reason):
		return nil
	case e == nil && reason == "schema_changed":
		return nil
	case e == nil:
		return errors.New("the subscription has ended without an error")
	}
	if sub.accepted {
		s.run.count("ends with " + sub.lastError.Code)
	}
	return s.advance(result{code: sub.lastError.Code}, "")
}

// advance records a result. It must be that of a step, and steps must not go back.
func (s *subscriber) advance(got result, cursor string) error {
	if cursor != "" {
		s.firstCursor, s.lastCursor = cmp.Or(s.firstCursor, cursor), cursor
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	i := slices.IndexFunc(s.history[s.oldest:], func(e evaluation) bool { return e.result == got })
	if i < 0 {
		return fmt.Errorf("no CALL since step %d could have returned %+v; the latest result is %+v",
			s.oldest, got, s.history[len(s.history)-1].result)
	}
	s.oldest, s.current = s.oldest+i, &got
	return nil
}
