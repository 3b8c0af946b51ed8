package exec

import (
	"strings"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/internal/sysvar"
	"github.com/kalamdb/kalamdb-go/sql/dialect"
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

// mysqlState is the part of a Session that exists only in MySQL mode. Such a session runs no
// statement on rows itself. It sends writes, locking reads and transactions to a host, and all
// else through plain like any other request; see docs/adr/0049-mysql-sessions.md.
type mysqlState struct {
	opts     MySQLOptions
	database ident.NamespaceID

	system        sysvar.Values
	userVariables map[string]value.Value
	sessionActor  actor // SET SESSION kalam_user and kalam_group

	// These are derived from system; see applyVariables.
	settings         result.MySQLSession
	syntax           dialect.MySQLSyntax
	autocommit       bool
	modes            transactionModes
	lockWait         time.Duration
	maxExecutionTime time.Duration
	selectLimit      uint64

	tx        *mysqlTransaction // nil if none is open
	nextModes *transactionModes // of SET TRANSACTION

	plain        *Session
	hosts        map[ident.NodeID]*host
	homes        map[ident.ShardID]*host // the host that last ran a statement for a shard
	tablesLocked bool

	diagnostics []diagnostic // of the last statement
}

// NewMySQLSession returns a session that follows MySQL's rules. The caller must close it.
func (x *Executor) NewMySQLSession(opts MySQLOptions) *Session {
	s := x.NewSession()
	s.mysql = new(mysqlState)
	s.mysql.init(x, opts, "")
	return s
}

func (m *mysqlState) init(x *Executor, opts MySQLOptions, database ident.NamespaceID) {
	*m = mysqlState{
		opts: opts, database: database, system: sysvar.Values{Server: opts.Variables},
		plain: x.NewSession(), hosts: map[ident.NodeID]*host{}, homes: map[ident.ShardID]*host{},
		settings: result.MySQLSession{
			ConnectionID: opts.ConnectionID, Host: opts.Host, FoundRows: opts.FoundRows,
		},
	}
	m.applyVariables()
}

// close rolls back the transaction and releases all locks.
func (m *mysqlState) close() {
	for _, h := range m.hosts {
		m.dropHost(h)
	}
	m.tx = nil
}

// Status returns the state of a MySQL session. Call it between requests, or from the Sink of a
// running one; it then reflects the statement whose result the Sink was given.
func (s *Session) Status() SessionStatus {
	m := s.mysql
	if m == nil {
		return SessionStatus{InTransaction: s.tx != nil, Autocommit: true, TimeZone: time.UTC}
	}
	status := SessionStatus{
		Database: m.database, InTransaction: m.tx != nil, Autocommit: m.autocommit,
		NoBackslashEscapes: m.syntax.NoBackslashEscapes, TimeZone: m.settings.Zone,
		Warnings: len(m.diagnostics),
	}
	if status.TimeZone == nil {
		status.TimeZone = time.UTC
	}
	return status
}

// SetDatabase selects the database of a MySQL session, or none for "". It does not check that the
// database exists; run USE for that.
func (s *Session) SetDatabase(name ident.NamespaceID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.mysql != nil {
		s.mysql.database = name
	}
}

// Reset returns a MySQL session to its initial state, except for its database. It rolls back the
// transaction, releases all locks, and clears all variables, including kalam_user and kalam_group.
func (s *Session) Reset() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if m := s.mysql; m != nil {
		m.close()
		m.init(s.x, m.opts, m.database)
	}
}

// EndsTransaction reports whether sql is a plain COMMIT or ROLLBACK of a MySQL session's open
// transaction. No limit on requests may refuse that, or a pool would get the connection back with
// its locks and its kalam_group. s may be nil. Call it between requests.
func (s *Session) EndsTransaction(sql string) bool {
	if s == nil || s.mysql == nil || s.mysql.tx == nil {
		return false
	}
	sql = strings.Trim(sql, "; \t\r\n")
	return strings.EqualFold(sql, "COMMIT") || strings.EqualFold(sql, "ROLLBACK")
}

// mysqlSettings returns the settings for the next statement, or nil outside MySQL mode.
func (s *Session) mysqlSettings() *result.MySQLSession {
	if s == nil || s.mysql == nil {
		return nil
	}
	return new(s.mysql.settings)
}
