package dispatch

import (
	"strings"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/internal/request/sysvar"
	"github.com/kalamdb/kalamdb-go/internal/memory"
	"github.com/kalamdb/kalamdb-go/sql/dialect"
	"github.com/kalamdb/kalamdb-go/sql/result"
)

// MySQLOptions is an exec.MySQLOptions, which documents the fields.
type MySQLOptions struct {
	ConnectionID uint32
	Host         string
	FoundRows    bool
	Dumping      bool
	Variables    map[string]string
	Status       func() map[string]string
}

// Status is an exec.SessionStatus, which documents the fields.
type Status struct {
	Database           ident.NamespaceID
	InTransaction      bool
	Autocommit         bool
	NoBackslashEscapes bool
	TimeZone           *time.Location
	Warnings           int
}

// mysqlState is the part of a Session that exists only in MySQL mode. Such a session runs no
// statement on rows itself. It sends writes, locking reads and transactions to a host, and all
// else through plain like any other request; see docs/adr/0049-mysql-sessions.md.
type mysqlState struct {
	opts     MySQLOptions
	database ident.NamespaceID

	system         sysvar.Values
	userVariables  map[string]variableValue
	variableMemory *memory.Account // of userVariables; nil before the first one
	sessionActor   actor           // SET SESSION kalam_user and kalam_group

	// These are derived from system; see applyVariables.
	settings         result.MySQLSession
	syntax           dialect.MySQLSyntax
	pipesAsConcat    bool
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
	temporary    temporaryTables

	diagnostics []diagnostic // of the last statement
}

// NewMySQLSession returns a session that follows MySQL's rules. The caller must close it.
func (m *Manager) NewMySQLSession(opts MySQLOptions) *Session {
	s := m.NewSession()
	s.mysql = new(mysqlState)
	s.mysql.init(m, opts, "")
	return s
}

func (m *mysqlState) init(manager *Manager, opts MySQLOptions, database ident.NamespaceID) {
	*m = mysqlState{
		opts: opts, database: database, plain: manager.NewSession(),
		system: sysvar.Values{Server: opts.Variables, Exact: manager.Transactions.MySQLExact},
		hosts:  map[ident.NodeID]*host{}, homes: map[ident.ShardID]*host{},
		settings: result.MySQLSession{
			ConnectionID: opts.ConnectionID, Host: opts.Host, FoundRows: opts.FoundRows,
			Dumping: opts.Dumping,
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
	m.variableMemory.Close()
}

// Status returns the state of a MySQL session. It does not wait for a running request.
func (s *Session) Status() Status {
	m := s.mysql
	if m == nil {
		return Status{InTransaction: s.state.Tx != nil, Autocommit: true, TimeZone: time.UTC}
	}
	status := Status{
		Database: m.database, InTransaction: m.tx != nil, Autocommit: m.autocommit,
		NoBackslashEscapes: m.syntax.NoBackslashEscapes, TimeZone: m.settings.Zone,
		Warnings: len(m.diagnostics),
	}
	if status.TimeZone == nil {
		status.TimeZone = time.UTC
	}
	return status
}

// SetDatabase selects the database of a MySQL session, or none for "".
func (s *Session) SetDatabase(name ident.NamespaceID) {
	s.state.Lock()
	defer s.state.Unlock()
	if s.mysql != nil {
		s.mysql.database = name
	}
}

// Reset returns a MySQL session to its initial state, except for its database.
func (s *Session) Reset() {
	s.state.Lock()
	defer s.state.Unlock()
	if m := s.mysql; m != nil {
		m.close()
		m.init(s.m, m.opts, m.database)
	}
}

// EndsTransaction reports whether sql is a plain COMMIT or ROLLBACK of a MySQL session's open
// transaction. s may be nil.
func (s *Session) EndsTransaction(sql string) bool {
	if s == nil || s.mysql == nil || s.mysql.tx == nil {
		return false
	}
	sql = strings.Trim(sql, "; \t\r\n")
	return strings.EqualFold(sql, "COMMIT") || strings.EqualFold(sql, "ROLLBACK")
}
