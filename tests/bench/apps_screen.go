package main

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/kalamdb/kalamdb-go/internal/testkit/blackbox"
	"github.com/kalamdb/kalamdb-go/tests/system/harness"
)

// mainQuery is the id of the live query with a screen's messages.
const mainQuery = "main"

// liveQuery is a subscription of a screen.
type liveQuery struct {
	id, key string // key is the column that identifies a row
	request appRequest
	options map[string]any
}

// liveResult is a live query's rows, by key.
type liveResult struct {
	liveQuery
	rows   map[string]map[string]any
	cursor string
	ready  bool

	lastChange *blackbox.Message
}

// screen is a user's WebSocket, with the rows that the app would show. Its site owns the goroutine
// that reads it.
type screen struct {
	chatUser
	socket   *blackbox.Socket
	presence any // the key of the user's row in the table presence

	mu        sync.Mutex
	changed   sync.Cond
	live      map[string]*liveResult
	responses map[string][]blackbox.Result // by the id of a query
	err       error                        // why reading has ended
}

// socketMessage is a message from the server.
type socketMessage struct {
	blackbox.Message
	Results []blackbox.Result

	// The fields of the type append.
	Offset int
	Text   string
	RowSeq string `json:"row_seq"`
}

// openScreen connects a user, and waits for the rows of their live queries.
func (s *appSite) openScreen(
	ctx context.Context, u chatUser, queries ...liveQuery,
) (*screen, error) {
	socket, err := blackbox.Dial(ctx, s.nodeFor(u.name).URL, nil)
	if err != nil {
		return nil, err
	}
	c := &screen{chatUser: u, socket: socket, live: map[string]*liveResult{},
		responses: map[string][]blackbox.Result{}}
	c.changed.L = &c.mu
	s.mu.Lock()
	s.sockets, s.screens = append(s.sockets, socket), append(s.screens, c)
	s.mu.Unlock()
	s.listeners.Go(func() { c.read(&s.received) })
	err = socket.Send(map[string]any{"type": "authenticate", "method": "jwt",
		"token": strings.TrimPrefix(u.authorization, "Bearer "), "features": socketFeatures})
	for i := 0; i < len(queries) && err == nil; i++ {
		err = c.subscribe(ctx, queries[i], map[string]map[string]any{})
	}
	return c, err
}

// subscribe starts a live query with the rows that the device has, and waits until it is ready.
func (c *screen) subscribe(ctx context.Context, q liveQuery, rows map[string]map[string]any) error {
	r := &liveResult{liveQuery: q, rows: rows}
	c.mu.Lock()
	c.live[q.id] = r
	c.mu.Unlock()
	err := c.socket.Send(map[string]any{"type": "subscribe", "subscription": map[string]any{
		"id": q.id, "sql": q.request.SQL, "params": q.request.Params, "group": q.request.Group,
		"namespace": q.request.Namespace, "options": q.options}})
	if err != nil {
		return err
	}
	return c.await(ctx, "the rows of "+q.id, func() bool { return r.ready })
}

// query runs a statement over the socket. With bind, the rows that it inserts end with the socket.
func (c *screen) query(ctx context.Context, r appRequest, bind bool) ([]blackbox.Result, error) {
	id := rand.Text()[:8]
	err := c.socket.Send(struct {
		appRequest
		Type string `json:"type"`
		ID   string `json:"id"`
		Bind bool   `json:"bind,omitempty"`
	}{r, "query", id, bind})
	if err != nil {
		return nil, err
	}
	var response []blackbox.Result
	err = c.await(ctx, r.SQL, func() bool {
		response = c.responses[id]
		return response != nil
	})
	return response, err
}

// read applies messages until the socket ends or one is wrong.
func (c *screen) read(received *atomic.Int64) {
	for failed := false; !failed; {
		var m socketMessage
		data, err := c.socket.ReadRaw()
		if received.Add(int64(len(data))); err == nil {
			err = json.Unmarshal(data, &m)
		}
		if err == nil && m.Type == "initial_data_batch" && m.BatchControl.Status != "ready" {
			err = c.socket.Send(map[string]any{"type": "next_batch", "subscription_id": m.SubscriptionID})
		}
		c.mu.Lock()
		if err == nil && !c.applyLocked(&m) {
			err = fmt.Errorf("unexpected message: %.500s", data)
		}
		c.err, failed = err, err != nil
		c.mu.Unlock()
		c.changed.Broadcast()
	}
}

// applyLocked reports whether a message is valid and not an error.
func (c *screen) applyLocked(m *socketMessage) bool {
	if m.Type == "result" {
		c.responses[m.ID] = m.Results
		return m.Error == nil
	}
	if r := c.live[m.SubscriptionID]; r != nil {
		return r.apply(r.expand(m))
	}
	return m.Type == "auth_success"
}

// expand turns a message of the type append into the previous change with more text.
func (r *liveResult) expand(m *socketMessage) *blackbox.Message {
	change := r.lastChange
	if m.Type != "append" || change == nil || change.Append == nil {
		return &m.Message
	}
	change.Seq, change.Append.Offset, change.Append.Text = m.Seq, m.Offset, m.Text
	for _, row := range change.Rows {
		row["_seq"] = cmp.Or(m.RowSeq, m.Seq)
	}
	return change
}

// apply reports whether a message fits the rows. A repeated insert or a gap in a text does not.
func (r *liveResult) apply(m *blackbox.Message) bool {
	switch m.Type {
	case "subscription_ack":
	case "resync":
		clear(r.rows)
	case "initial_data_batch":
		r.ready, r.cursor = m.BatchControl.Status == "ready", m.BatchControl.LastSeqID
	case "change":
		r.cursor, r.lastChange = m.Seq, m
	case "progress":
		r.cursor = m.Seq
	default:
		return false
	}
	if m.ChangeType == "delete" {
		for _, row := range m.OldValues {
			delete(r.rows, fmt.Sprint(row[r.key]))
		}
	}
	for _, row := range m.Rows {
		key := fmt.Sprint(row[r.key])
		old, exists := r.rows[key]
		if exists != (m.ChangeType == "update") {
			return false
		}
		if a := m.Append; a != nil {
			text, ok := old[a.Column].(string)
			if !ok || a.Offset > len(text) {
				return false
			}
			maps.Copy(old, row)
			row, old[a.Column] = old, text[:a.Offset]+a.Text
		}
		r.rows[key] = row
	}
	return true
}

// await waits until done, which is called with c.mu held, returns true.
func (c *screen) await(ctx context.Context, what string, done func() bool) error {
	ctx, cancel := context.WithTimeout(ctx, harness.Patience)
	defer cancel()
	defer context.AfterFunc(ctx, func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.changed.Broadcast()
	})()
	c.mu.Lock()
	defer c.mu.Unlock()
	for ; ; c.changed.Wait() {
		if err := cmp.Or(c.err, ctx.Err()); err != nil {
			return fmt.Errorf("%s waits for %.200s: %w", c.name, what, err)
		}
		if done() {
			return nil
		}
	}
}

// awaitRow waits until a live query's row has a value in a column.
func (c *screen) awaitRow(
	ctx context.Context, query string, key any, column string, want any,
) error {
	k := fmt.Sprint(key)
	return c.await(ctx, query+"."+column, func() bool { return c.live[query].rows[k][column] == want })
}

// closeScreens compares every live query with its user's own SELECT, and then closes all screens.
func (s *appSite) closeScreens(ctx context.Context) error {
	err := inParallel(4, len(s.screens), func(i int) error {
		c := s.screens[i]
		for _, r := range c.live {
			want, err := s.post(ctx, c.chatUser, r.request)
			if err == nil {
				err = c.await(ctx, "the result of "+r.request.SQL, func() bool { return r.equals(want) })
			}
			if err != nil {
				return err
			}
		}
		return nil
	})
	for _, c := range s.screens {
		err = errors.Join(err, c.socket.Close())
	}
	s.listeners.Wait()
	s.screens = nil
	return err
}

// equals compares the rows with a SELECT's. With the option last_rows, older rows may be missing.
func (r *liveResult) equals(want *blackbox.Result) bool {
	found := 0
	for _, values := range want.Rows {
		row := map[string]any{}
		for i, column := range want.Schema {
			row[column.Name] = values[i]
		}
		got, ok := r.rows[fmt.Sprint(row[r.key])]
		if !ok {
			continue
		}
		for name, value := range row {
			if !reflect.DeepEqual(got[name], value) {
				return false
			}
		}
		found++
	}
	return found == len(r.rows) && (found == len(want.Rows) || r.options["last_rows"] != nil)
}
