package activity

import (
	"cmp"
	"slices"
	"strconv"
	"sync/atomic"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/session"
)

// Session is what is told of somebody who is connected, or was heard of lately.
type Session struct {
	ID         string       `json:"id"`
	Node       ident.NodeID `json:"node"`
	User       ident.UserID `json:"user"`
	Role       ident.Role   `json:"role"`
	Connection string       `json:"connection"` // WebSocket, HTTP or MySQL
	Remote     string       `json:"remote,omitempty"`
	Since      time.Time    `json:"since"`
	Last       time.Time    `json:"last"`
	Requests   int64        `json:"requests"`
	Expires    time.Time    `json:"expires,omitzero"`
}

// The kinds of connections.
const (
	WebSocket = "websocket"
	HTTP      = "http"
	MySQL     = "mysql"
)

// Bounds of what is remembered of requests over HTTP.
const (
	mostSessions = 10_000
	sessionTime  = 15 * time.Minute
)

// Sessions knows who is signed in at a node. It is safe for concurrent use.
type Sessions struct {
	node    ident.NodeID
	numbers atomic.Int64
	heard   *lru.Cache[client, *heard] // over HTTP
	sockets atomic.Pointer[func() []Session]
}

// client is one whose requests belong together: HTTP has no connection that says so.
type client struct {
	user   ident.UserID
	login  string
	remote string
}

type heard struct {
	Session              // as it was at first
	last    atomic.Int64 // nanoseconds
	count   atomic.Int64
	expires atomic.Int64 // nanoseconds, 0 for never
}

// NewSessions returns the sessions of a node, 0 for a server alone.
func NewSessions(node ident.NodeID) (*Sessions, error) {
	cache, err := lru.New[client, *heard](mostSessions)
	return &Sessions{node: node, heard: cache}, err
}

// Sockets has the connections listed that f returns: their ID is a number, and Node is not set.
// They are WebSockets unless their Connection is MySQL.
func (s *Sessions) Sockets(f func() []Session) { s.sockets.Store(&f) }

// Heard notes a request over HTTP.
func (s *Sessions) Heard(id session.Identity, remote string) {
	key, now := client{id.Caller, id.Login, remote}, time.Now()
	h, ok := s.heard.Get(key)
	if !ok || now.UnixNano()-h.last.Load() > int64(sessionTime) {
		h = &heard{Session: Session{
			ID: s.id(HTTP, strconv.FormatInt(s.numbers.Add(1), 10)), Node: s.self(), User: id.Caller,
			Role: id.Role, Connection: HTTP, Remote: remote, Since: now,
		}}
		s.heard.Add(key, h) // of two who come at once one is counted, once
	}
	h.last.Store(now.UnixNano())
	h.count.Add(1)
	expires := int64(0)
	if !id.ExpiresAt.IsZero() {
		expires = id.ExpiresAt.UnixNano()
	}
	h.expires.Store(expires)
}

func (s *Sessions) self() ident.NodeID { return max(s.node, ident.SingleNode) }

func (s *Sessions) id(connection, number string) string {
	if s.node == 0 {
		return connection + "-" + number
	}
	return connection + "-" + strconv.Itoa(int(s.node)) + "-" + number
}

// List returns the sessions of a user, or all for "", the oldest first.
func (s *Sessions) List(of ident.UserID) (all []Session) {
	now := time.Now()
	for _, h := range s.heard.Values() {
		one := h.Session
		one.Last, one.Requests = time.Unix(0, h.last.Load()), h.count.Load()
		if at := h.expires.Load(); at != 0 {
			one.Expires = time.Unix(0, at)
		}
		if now.Sub(one.Last) <= sessionTime {
			all = append(all, one)
		}
	}
	if f := s.sockets.Load(); f != nil {
		for _, one := range (*f)() {
			if one.Connection != MySQL {
				one.Connection = WebSocket
			}
			one.ID, one.Node = s.id(one.Connection, one.ID), s.self()
			all = append(all, one)
		}
	}
	if of != "" {
		all = slices.DeleteFunc(all, func(one Session) bool { return one.User != of })
	}
	slices.SortFunc(all, func(a, b Session) int {
		return cmp.Or(a.Since.Compare(b.Since), cmp.Compare(a.ID, b.ID))
	})
	return all
}
