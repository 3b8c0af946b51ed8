package exec

import (
	"time"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/sql/result"
)

// MySQLOptions describes the connection that a MySQL session belongs to.
type MySQLOptions struct {
	ConnectionID uint32 // the result of CONNECTION_ID()
	Host         string // the client's host, for USER()
	FoundRows    bool   // the client set CLIENT_FOUND_ROWS
	// Variables replaces the defaults of system variables that describe the server, such as port,
	// have_ssl, max_allowed_packet and wait_timeout. Names are in lower case.
	Variables map[string]string
	// Status returns rows for SHOW STATUS, such as Ssl_cipher and Threads_connected. It may be nil.
	Status func() map[string]string
}

// SessionStatus is the state of a MySQL session that its protocol needs.
type SessionStatus struct {
	Database           ident.NamespaceID // "" if none is selected
	InTransaction      bool
	Autocommit         bool
	NoBackslashEscapes bool
	// TimeZone is the zone in which the protocol must present TIMESTAMP values. It is never nil.
	TimeZone *time.Location
	// Warnings is the number of rows that SHOW WARNINGS would return.
	Warnings int
}

// mysqlState is the part of a Session that exists only in MySQL mode.
type mysqlState struct {
	opts     MySQLOptions
	database ident.NamespaceID
}

// NewMySQLSession returns a session that follows MySQL's rules. The caller must close it.
func (x *Executor) NewMySQLSession(opts MySQLOptions) *Session {
	s := x.NewSession()
	s.mysql = &mysqlState{opts: opts}
	return s
}

// Status returns the state of a MySQL session. Unlike the other methods, it may be called from the
// Sink of a running request, and then reflects the statement whose result the Sink was given.
func (s *Session) Status() SessionStatus {
	return SessionStatus{
		Database: s.mysql.database, InTransaction: s.tx != nil, Autocommit: true, TimeZone: time.UTC,
	}
}

// SetDatabase selects the database of a MySQL session, or none for "". It does not check that the
// database exists; run USE for that.
func (s *Session) SetDatabase(name ident.NamespaceID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mysql.database = name
}

// Reset returns a MySQL session to its initial state, except for its database. It rolls back the
// transaction, releases all locks, and clears all variables, including kalam_user and kalam_group.
func (s *Session) Reset() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.endLocked(nil)
}

// mysqlSettings returns the settings for the next statement, or nil outside MySQL mode.
func (s *Session) mysqlSettings() *result.MySQLSession {
	if s == nil || s.mysql == nil {
		return nil
	}
	opts := &s.mysql.opts
	return &result.MySQLSession{
		ConnectionID: opts.ConnectionID, Host: opts.Host, FoundRows: opts.FoundRows,
	}
}
