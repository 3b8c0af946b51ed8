// Package dispatch runs requests: it parses them, keeps each connection's session, and decides for
// each statement where it runs. Package exec runs the statements, package transaction has the state
// that they share, and package route carries them to other nodes. A MySQL session is a Session that
// also runs the statements about itself; see docs/adr/0070-one-request-loop.md.
//
// It owns no goroutine.
package dispatch

import (
	"context"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/access"
	"github.com/kalamdb/kalamdb-go/core/activity"
	"github.com/kalamdb/kalamdb-go/core/bound"
	"github.com/kalamdb/kalamdb-go/core/internal/request/transaction"
	"github.com/kalamdb/kalamdb-go/core/reading"
	"github.com/kalamdb/kalamdb-go/core/session"
	"github.com/kalamdb/kalamdb-go/core/statement"
	"github.com/kalamdb/kalamdb-go/live"
	"github.com/kalamdb/kalamdb-go/sql/dialect"
	"github.com/kalamdb/kalamdb-go/sql/plan"
)

// Accounts decides for whom callers may act; see exec.Accounts.
type Accounts interface {
	ActAs(ctx context.Context, id session.Identity, user string) (session.Identity, error)
	Target(user ident.UserID) (access.Target, error)
}

// Manager creates sessions and runs their requests. Set its fields before the first use. It is safe
// for concurrent use.
type Manager struct {
	// RunStatement runs a statement on this node. If it returns a replica.Elsewhere, nothing was done.
	RunStatement func(context.Context, Statement, Sink) error
	// Row describes a kind of statement. It never returns nil.
	Row func(dialect.Kind) *statement.Row

	Accounts     Accounts
	Hub          *live.Hub // for its scheduler
	Transactions *transaction.Manager
	Reader       *reading.Reader
	Bound        *bound.Rows
	Board        *activity.Board
	Deny         access.DenyList
	Plans        *plan.Cache
	Limits       dialect.Limits
	Router       Router // nil if there are no other nodes
}

// Session is what a connection keeps between its requests, which run one after another.
type Session struct {
	m     *Manager
	state transaction.State // its mutex guards the whole Session

	mysql  *mysqlState // nil unless the session is in MySQL mode
	host   *host       // has the open transaction if that is on another node; else nil
	isHost bool        // it runs the requests of another session
}

// NewSession returns a session, which the caller must close.
func (m *Manager) NewSession() *Session {
	return &Session{m: m, state: transaction.State{Manager: m.Transactions, Bound: m.Bound.Session()}}
}

// Close rolls back the transaction and releases all locks. It waits for a running request.
func (s *Session) Close() {
	s.state.Lock()
	defer s.state.Unlock()
	s.state.Close()
	if s.mysql != nil {
		s.mysql.close()
	}
	if s.host != nil {
		s.host.close()
		s.host = nil
	}
}

// Unbind deletes the rows that are bound to the session.
func (s *Session) Unbind(ctx context.Context) error {
	s.state.Lock()
	defer s.state.Unlock()
	return s.state.Bound.Unbind(ctx)
}

// InTransaction reports whether a transaction is open. It waits for a running request.
func (s *Session) InTransaction() bool {
	s.state.Lock()
	defer s.state.Unlock()
	return s.state.Tx != nil || s.host != nil || s.mysql != nil && s.mysql.tx != nil
}
