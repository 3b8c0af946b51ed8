package exec

import (
	"context"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/internal/request/dispatch"
	"github.com/kalamdb/kalamdb-go/core/internal/request/sessionwire"
	"github.com/kalamdb/kalamdb-go/core/session"
)

// Run runs the statements of a request one after another. When one fails, those before it stay
// done, and the *fault.Error names its number and, where known, the position in the text.
func (x *Executor) Run(ctx context.Context, id session.Identity, req Request, sink Sink) error {
	return x.sessions.Run(ctx, id, req.internal(), sink.internal)
}

// Session holds a connection's state between its requests, such as an open transaction. Its
// requests run one after another. The zero Session is not useful; see Executor.NewSession.
type Session dispatch.Session

func (s *Session) internal() *dispatch.Session { return (*dispatch.Session)(s) }

// NewSession returns a session. The caller must close it.
func (x *Executor) NewSession() *Session { return (*Session)(x.sessions.NewSession()) }

// Close waits for a running request, and rolls back the open transaction, if any.
func (s *Session) Close() { s.internal().Close() }

// Unbind deletes the rows that are bound to the session. Call it before Close if a request has set
// Bind. Rows that it fails to delete are deleted when the database is opened again.
func (s *Session) Unbind(ctx context.Context) error { return s.internal().Unbind(ctx) }

// InTransaction reports whether a transaction is open. It waits for a running request.
func (s *Session) InTransaction() bool { return s.internal().InTransaction() }

// MySQLOptions describes the connection that a MySQL session belongs to.
type MySQLOptions struct {
	ConnectionID uint32 // the result of CONNECTION_ID()
	Host         string // the client's host, for USER()
	FoundRows    bool   // UPDATE reports matched rather than changed rows (CLIENT_FOUND_ROWS)
	Dumping      bool   // the client is mysqldump or a similar program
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

// NewMySQLSession returns a session that follows MySQL's rules. The caller must close it.
func (x *Executor) NewMySQLSession(opts MySQLOptions) *Session {
	return (*Session)(x.sessions.NewMySQLSession(dispatch.MySQLOptions(opts)))
}

// Status returns the state of a MySQL session. Call it between requests, or from the Sink of a
// running one; it then reflects the statement whose result the Sink was given.
func (s *Session) Status() SessionStatus { return SessionStatus(s.internal().Status()) }

// SetDatabase selects the database of a MySQL session, or none for "". It does not check that the
// database exists; run USE for that.
func (s *Session) SetDatabase(name ident.NamespaceID) { s.internal().SetDatabase(name) }

// Reset returns a MySQL session to its initial state, except for its database. It rolls back the
// transaction, releases all locks, and clears all variables, including kalam_user and kalam_group.
func (s *Session) Reset() { s.internal().Reset() }

// EndsTransaction reports whether sql is a plain COMMIT or ROLLBACK of a MySQL session's open
// transaction. No limit on requests may refuse that, or a pool would get the connection back with
// its locks and its kalam_group. s may be nil. Call it between requests.
func (s *Session) EndsTransaction(sql string) bool { return s.internal().EndsTransaction(sql) }

// AsHost makes a new session run all its requests on this node, on behalf of a session on another
// node, and returns it. It is for package route.
func (s *Session) AsHost() *Session { return (*Session)(s.internal().AsHost()) }

// HostState returns the state of a session that another node has opened. It is for package route.
func (s *Session) HostState() sessionwire.State { return s.internal().HostState() }

// SessionRouter connects sessions to the other nodes of a cluster. It is for package engine.
type SessionRouter interface {
	// Run runs a request on a node that has the shards it needs.
	Run(ctx context.Context, id session.Identity, req Request, sink Sink) error
	// Replicas returns the nodes that have a shard, starting with its leader if that is known.
	Replicas(shard ident.ShardID) []ident.NodeID
	// OpenSession opens a session on another node. The caller must close it.
	OpenSession(ctx context.Context, node ident.NodeID) (RemoteSession, error)
}

// RemoteSession is a session on another node.
type RemoteSession interface {
	// Run is like Executor.Run in that session.
	Run(ctx context.Context, id session.Identity, req Request, sink Sink) (sessionwire.State, error)
	// Close makes the node roll back the session's transaction and release its locks.
	Close()
}

// RouteSessions lets sessions use other nodes. It is for package engine, which calls it before
// the first request.
func (x *Executor) RouteSessions(r SessionRouter) { x.sessions.Router = router{r} }

type router struct{ SessionRouter }

func (r router) Run(
	ctx context.Context, id session.Identity, req dispatch.Request, sink dispatch.Sink,
) error {
	return r.SessionRouter.Run(ctx, id, exported(&req), exportedSink(sink))
}

func (r router) OpenSession(ctx context.Context, n ident.NodeID) (dispatch.RemoteSession, error) {
	s, err := r.SessionRouter.OpenSession(ctx, n)
	return remoteSession{s}, err
}

type remoteSession struct{ RemoteSession }

func (s remoteSession) Run(
	ctx context.Context, id session.Identity, req dispatch.Request, sink dispatch.Sink,
) (sessionwire.State, error) {
	return s.RemoteSession.Run(ctx, id, exported(&req), exportedSink(sink))
}
