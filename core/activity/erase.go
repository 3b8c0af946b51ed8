package activity

import (
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/internal/owners/mention"
)

// mentions reports whether a statement was sent by or for a user, or names the user, as in
// chat."alice".messages.
func (t *Took) mentions(user ident.UserID) bool {
	return t.User == user || t.actingUser == user || mention.InSQL(t.Text, user)
}

// erasedWord replaces a user's id in a request id.
const erasedWord = "(erased)"

// redactRequestID removes a user's id from the request id of a service or dba, who may have built
// it from the id. The request id of another ordinary user is that user's own text.
func (t *Took) redactRequestID(user ident.UserID) {
	if t.role != ident.RoleUser {
		t.RequestID = user.ReplaceIn(t.RequestID, erasedWord)
	}
}

// Erase removes the slow statements that mention a user, and returns their number. Statements that
// are still running and mention the user won't be added when they end. Other statements stay; see
// redactRequestID. It also removes the user's totals.
func (b *Board) Erase(user ident.UserID) int {
	for _, p := range b.processes("") {
		t := Took{Running: b.running(p), actingUser: p.ID.As}
		if t.mentions(user) || p.Statement.As == user || p.ID.Payer == user {
			p.erased.Store(true)
		} else if user.NamedIn(t.RequestID) {
			b.slow.mu.Lock()
			p.erasedInRequestID = append(p.erasedInRequestID, user)
			b.slow.mu.Unlock()
		}
	}
	if b.Meter != nil {
		b.Meter.Forget(user)
	}
	s := &b.slow
	s.mu.Lock()
	defer s.mu.Unlock()
	before := len(s.ring)
	oldestFirst := slices.Concat(s.ring[s.next:], s.ring[:s.next])
	s.ring, s.next = slices.DeleteFunc(oldestFirst, func(t Took) bool { return t.mentions(user) }), 0
	for i := range s.ring {
		s.ring[i].redactRequestID(user)
	}
	return before - len(s.ring)
}

// Count returns the number of slow statements that a user sent.
func (b *Board) Count(user ident.UserID) int { return len(b.Slow(user)) }

// Erase removes a user's HTTP sessions, and returns their number. WebSockets are closed when the
// user's logins end.
func (s *Sessions) Erase(user ident.UserID) (n int) {
	for _, c := range s.heard.Keys() {
		if c.user == user && s.heard.Remove(c) {
			n++
		}
	}
	return n
}

// Count returns the number of a user's sessions.
func (s *Sessions) Count(user ident.UserID) int { return len(s.List(user)) }
