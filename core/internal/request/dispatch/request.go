package dispatch

import (
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/core/internal/owners/bulk"
	"github.com/kalamdb/kalamdb-go/core/internal/request/sessionwire"
	"github.com/kalamdb/kalamdb-go/core/internal/request/transaction"
	"github.com/kalamdb/kalamdb-go/core/session"
	"github.com/kalamdb/kalamdb-go/core/trace"
	"github.com/kalamdb/kalamdb-go/sql/dialect"
	"github.com/kalamdb/kalamdb-go/sql/result"
)

// Query is one statement with its own parameters.
type Query struct {
	SQL    string
	Params []value.Value
}

// Trial is a write that is planned but never stored, to apply the grants and policies of ID.
type Trial struct {
	ID session.Identity
	Query
}

// Request is an exec.Request, which documents the fields that they share.
type Request struct {
	SQL       string
	Params    []value.Value
	Batch     []Query
	Namespace ident.NamespaceID
	RequestID string
	MinSeq    string
	Label     string
	Session   *Session
	Remote    string
	Called    string
	Depth     int
	Dialect   int
	Trace     trace.Context
	Attached  map[string]string
	MySQL     *result.MySQLSession
	Hosted    *sessionwire.Options
	Progress  *sessionwire.Progress
	Shard     ident.ShardID

	Atomic, JSONParams, Retry, Bind, OneRead, OneStatement, SkipForeignKeys, DryRun, LongKeys bool

	// As and Group are those of the sender's identity, which EXECUTE does not change.
	As    ident.UserID
	Group ident.GroupID
	// Beside is not nil if the request may write a table of files. It is written with those rows.
	Beside *[]command.Write
	// Trial, if not nil, is planned with the first statement, and must be allowed. It needs Beside.
	Trial *Trial
	// Step is not nil if the request is a step of the job that writes to ns.*.t.
	Step *bulk.Step

	parsed *dialect.Statement  // the only statement of SQL, if it is already parsed
	stmts  []dialect.Statement // set by Manager.Run
}

// WithParsed returns the request with st as its only statement. It must not be forwarded unless
// the text of st means the same.
func (req *Request) WithParsed(st *dialect.Statement) Request {
	out := *req
	out.SQL, out.parsed = st.Text, st
	return out
}

// After returns the statements that follow the one with the given number.
func (req *Request) After(number int) []dialect.Statement {
	return req.stmts[min(number, len(req.stmts)):]
}

// Result is an exec.Result, which documents the fields.
type Result struct {
	Kind      dialect.Kind
	Columns   []result.Column
	Rows      result.Rows
	Affected  int64
	Message   string
	AsUser    ident.UserID
	Seq       string
	Namespace ident.NamespaceID
	Warnings  []string
	InsertID  uint64
	Generated bool
	Unchanged int64

	RowsDropped bool
}

// Sink takes the results of a request in order. An error of its own ends the request.
type Sink func(*Result) error

func discard(*Result) error { return nil }

// Statement is one statement of a request, ready to run on this node.
type Statement struct {
	ID      session.Identity
	Request *Request // with the statement's own Params
	Parsed  *dialect.Statement
	Number  int                // in the request, from 1
	State   *transaction.State // whose mutex is held

	// Shard is the shard for which the statement was placed on this node, or 0.
	Shard ident.ShardID
	// Forwardable is set if the statement may still be sent to another node instead.
	Forwardable bool
}

// textSize returns the number of bytes of SQL in the request.
func (req *Request) textSize() int {
	size := len(req.SQL)
	for i := range req.Batch {
		size += len(req.Batch[i].SQL)
	}
	return size
}

// number returns the client's number of the statement at i: BEGIN counts as the first
// and COMMIT as the last.
func (req *Request) number(i int) int {
	if !req.isEnclosed() {
		return i + 1
	}
	return min(max(i, 1), len(req.stmts)-2)
}

// of returns the request as the statement at i sees it.
func (req *Request) of(i int) *Request {
	if len(req.Batch) == 0 {
		return req
	}
	own := *req
	if req.number(i) > 1 {
		own.Trial = nil
	}
	if own.Params = nil; !req.isEnclosed() {
		own.Params = req.Batch[i].Params
	} else if i > 0 && i <= len(req.Batch) {
		own.Params = req.Batch[i-1].Params
	}
	return &own
}

// Text returns the text of all statements.
func (req *Request) Text() string {
	if len(req.Batch) == 0 {
		return req.SQL
	}
	var b strings.Builder
	for _, q := range req.Batch {
		b.WriteString(q.SQL)
		b.WriteString(";\n") // ends a comment, too
	}
	return b.String()
}
