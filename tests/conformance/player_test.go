package conformance

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
)

// player plays one scenario to one client.
//
// Consecutive steps that expect something may happen in any order, and all of them must happen
// before the next step that acts. So a client has no chance to merge two results, and any arrival
// that the current steps don't expect fails the scenario at once.
type player struct {
	name     string
	adapter  *adapter
	server   *fakeServer
	arrivals chan arrival
	log      []string

	token      string // the newest access token
	queries    map[string]*liveQuery
	socket     *socket           // of the last subscription
	requestIDs map[string]string // the client's, by the scenario's
	reply      chan<- object     // of the last request
	notBefore  time.Time         // from Retry-After
}

// timerSlack is how early a client's timer may fire. JavaScript's count whole milliseconds.
const timerSlack = 10 * time.Millisecond

// liveQuery is the state of a live query, which the scenario names by the id of its command.
type liveQuery struct {
	ordered bool
	stopped bool
	last    object // the last step that the app saw, which it may see again

	socket *socket // nil while it is not subscribed
	id     string  // chosen by the client
}

// play returns the first difference from the scenario, with a log of what happened.
func play(ctx context.Context, a *adapter, s *scenario) error {
	ctx, cancel := context.WithCancel(ctx)
	p := &player{name: s.name, adapter: a, arrivals: make(chan arrival, 256), token: firstAccess,
		queries: map[string]*liveQuery{}, requestIDs: map[string]string{}}
	p.server = startFakeServer(ctx, p.arrivals)
	defer p.server.stop()
	defer cancel()
	a.inboxes.Store(s.name, func(event object) { p.server.report(arrival{event: event}) })
	defer a.inboxes.Delete(s.name)

	open := object{"op": "open", "id": "open", "url": p.server.URL, "user": user, "password": password}
	if s.TokenOnly {
		open = object{"op": "open", "id": "open", "url": p.server.URL, "token": firstAccess}
	}
	closing := step{App: object{"op": "close", "id": "close"}}
	err := p.run(ctx, slices.Concat(
		[]step{{App: open}, {Sees: object{"id": "open", "done": true}}}, s.Steps))
	if err != nil {
		err = errors.Join(err, p.command(closing.App))
	} else {
		p.flush(ctx)
		err = p.run(ctx, []step{closing, {Sees: object{"id": "close", "done": true}}})
	}
	if err != nil {
		return fmt.Errorf("%w\n\n%s: %s\n%s", err, s.path(), s.About, strings.Join(p.log, "\n"))
	}
	return nil
}

func (p *player) run(ctx context.Context, steps []step) error {
	var expected []step
	for _, s := range steps {
		if s.Sees != nil || s.Client != nil || s.Request != nil {
			expected = append(expected, s)
			continue
		}
		if err := p.await(ctx, expected); err != nil {
			return err
		}
		expected = nil
		if err := p.act(ctx, s); err != nil {
			return err
		}
	}
	return p.await(ctx, expected)
}

func (p *player) note(kind string, v any) {
	p.log = append(p.log, fmt.Sprintf("%-9s %s", kind, encode(v)))
}

func (p *player) act(ctx context.Context, s step) error {
	if s.Server["reason"] == "access_revoked" ||
		field[string](s.Close, "reason", "code") == "PERMISSION_DENIED" {
		p.server.denied.Store(true)
	}
	switch {
	case s.App != nil:
		return p.command(s.App)
	case s.Server != nil:
		return p.sendFrame(ctx, s.Server)
	case s.Close != nil:
		p.note("close", s.Close)
		p.flush(ctx)
		p.socket.end(s.Close)
	case s.Response != nil:
		p.note("response", s.Response)
		if token := field[string](s.Response, "body", "access_token"); token != "" {
			p.token = token
		}
		seconds := integer(field[any](s.Response, "headers", "Retry-After"))
		p.notBefore = time.Now().Add(time.Duration(seconds)*time.Second - timerSlack)
		p.reply <- s.Response
	case s.Fault != "":
		p.note("fault", s.Fault)
		p.injectFault(ctx, s.Fault)
	}
	return nil
}

func (p *player) injectFault(ctx context.Context, fault string) {
	switch fault {
	case loseResponse:
		p.reply <- nil
	case expireToken:
		p.server.expired.Store(p.token, true)
	case loseSocket:
		p.flush(ctx)
		for _, q := range p.queries {
			if q.socket != nil {
				_ = q.socket.CloseNow() // fails for the second query of a socket
			}
		}
	}
}

// flush waits until the client has read the frames that were sent, or has closed their socket.
func (p *player) flush(ctx context.Context) {
	for _, q := range p.queries {
		if q.socket != nil {
			_ = q.socket.Ping(ctx)
		}
	}
}

func (p *player) command(command object) error {
	p.note("app", command)
	switch command["op"] {
	case "live":
		sql := field[string](command, "sql")
		ordered := strings.Contains(sql, "ORDER BY") || strings.HasPrefix(sql, "CALL")
		p.queries[field[string](command, "id")] = &liveQuery{ordered: ordered}
	case "stop":
		p.queries[field[string](command, "live")].stopped = true
	case "close":
		for _, q := range p.queries {
			q.stopped = true
		}
	}
	return p.adapter.send(p.name, command)
}

func (p *player) sendFrame(ctx context.Context, frame object) error {
	p.note("server", frame)
	to, frame := p.socket, clone(frame)
	if q := p.queries[field[string](frame, "subscription_id")]; q != nil {
		to, frame["subscription_id"] = q.socket, q.id
	}
	switch {
	case to == nil: // the client has left; the next steps show whether it was right to
	case frame["type"] == "append" && !to.shortAppends.Load():
		return errors.New("the client has not announced the feature append")
	default:
		to.send(ctx, frame)
	}
	return nil
}

// await returns when all the steps have happened.
func (p *player) await(ctx context.Context, steps []step) error {
	for {
		if steps = slices.DeleteFunc(steps, p.hasUnsubscribed); len(steps) == 0 {
			return nil
		}
		var a arrival
		select {
		case a = <-p.arrivals:
		case <-ctx.Done():
			return fmt.Errorf("timed out, or the adapter has exited; want %s", encode(steps))
		}
		if a.err != nil {
			return a.err
		}
		for kind, o := range map[string]object{"sees": a.event, "client": a.frame, "request": a.request} {
			if o != nil {
				p.note(kind, o)
			}
		}
		if i := slices.IndexFunc(steps, func(s step) bool { return p.accept(s, a) }); i >= 0 {
			steps = slices.Delete(steps, i, i+1)
			if err := p.checkRules(a); err != nil {
				return err
			}
		} else if !p.tolerate(ctx, a) {
			return fmt.Errorf("unexpected %s\nwant %s", p.log[len(p.log)-1], encode(steps))
		}
	}
}

// hasUnsubscribed reports whether a step expects an unsubscribe that has happened. Closing the
// socket counts as one.
func (p *player) hasUnsubscribed(s step) bool {
	return s.Client["type"] == "unsubscribe" &&
		p.queries[field[string](s.Client, "subscription_id")].socket == nil
}

// accept reports whether an arrival is the expected one, and if so, takes note of it.
func (p *player) accept(s step, a arrival) bool {
	switch {
	case s.Sees != nil && a.event != nil:
		q := p.queries[field[string](a.event, "id")]
		ok := sameEvent(s.Sees, a.event, q)
		if ok && q != nil {
			q.last = s.Sees
		}
		return ok
	case s.Client != nil && a.frame != nil:
		return p.acceptFrame(s.Client, a)
	case s.Request != nil && a.request != nil:
		return p.acceptRequest(s.Request, a)
	}
	return false
}

func sameEvent(want, got object, q *liveQuery) bool {
	if rows, ok := got["rows"].([]any); ok && q != nil && want["rows"] != nil {
		return want["id"] == got["id"] && sameRows(field[[]any](want, "rows"), rows, q.ordered)
	}
	got = clone(got)
	delete(field[object](got, "error"), "message")
	return matches(want, got, sameValue)
}

func (p *player) acceptFrame(want object, a arrival) bool {
	got := clone(a.frame)
	if name := field[string](want, "subscription_id"); name != "" {
		if q := p.queries[name]; q.socket == a.socket && got["subscription_id"] == q.id {
			got["subscription_id"] = name
			return want["type"] != "unsubscribe" && matches(want, got, sameJSON)
		}
		return false
	}
	name, id := field[string](want, "subscription", "id"), field[string](got, "subscription", "id")
	if id != "" {
		field[object](got, "subscription")["id"] = name
	}
	if !matches(want, got, sameJSON) {
		return false
	}
	if q := p.queries[name]; q != nil {
		q.socket, q.id, p.socket = a.socket, id, a.socket
	}
	return true
}

// acceptRequest also requires that the client's request ids are equal where the scenario's are.
func (p *player) acceptRequest(want object, a arrival) bool {
	got := clone(a.request)
	name, id := field[string](want, "body", "request_id"), field[string](got, "body", "request_id")
	for otherName, otherID := range p.requestIDs {
		if (otherName == name) != (otherID == id) {
			return false
		}
	}
	if id != "" {
		field[object](got, "body")["request_id"] = name
	}
	if !matches(want, got, sameJSON) {
		return false
	}
	if p.reply = a.reply; id != "" {
		p.requestIDs[name] = id
	}
	return true
}

// checkRules checks what holds for all scenarios.
func (p *player) checkRules(a arrival) error {
	if (a.frame != nil || a.request["path"] == pathSQL) && a.token != p.token {
		return fmt.Errorf("the client used the token %q; want %q", a.token, p.token)
	}
	if a.request != nil && a.at.Before(p.notBefore) {
		return fmt.Errorf("the client retried %v before the end of Retry-After", p.notBefore.Sub(a.at))
	}
	return nil
}

// tolerate reports whether an arrival is allowed at any time: the end of a socket or a
// subscription, a repeated result, or an event of a stopped query.
func (p *player) tolerate(ctx context.Context, a arrival) bool {
	if a.event != nil {
		q := p.queries[field[string](a.event, "id")]
		return q != nil && (q.stopped || q.last["rows"] != nil && sameEvent(q.last, a.event, q))
	}
	if a.frame["type"] == "unsubscribe" {
		a.socket.send(ctx, object{"type": "unsubscribed", "reason": "unsubscribed",
			"subscription_id": a.frame["subscription_id"]})
	} else if !a.closed {
		return false
	}
	for _, q := range p.queries {
		if q.socket == a.socket && (a.closed || a.frame["subscription_id"] == q.id) {
			q.socket = nil
		}
	}
	return true
}
