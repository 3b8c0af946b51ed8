// Package statement defines the table of statement kinds: the rights, node, time limit and handler
// of each. The folders below it have these functions, a folder for each subject, and core/exec
// calls them. Rows and transactions are core/exec's own.
//
// A new statement is a function in the folder of its subject, and a row in its Table.
package statement

import (
	"context"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/system"
	"github.com/kalamdb/kalamdb-go/core/access"
	"github.com/kalamdb/kalamdb-go/sql/dialect"
	"github.com/kalamdb/kalamdb-go/sql/result"
)

// Table has a row for each kind of statements about a subject.
type Table map[dialect.Kind]*Row

// Row is what there is to know of a kind of statements for whoever runs one. The class of the
// kind, in package dialect, says the usual: changes of the catalogue and of accounts, and work
// in the background, run on the leader of the system tables; the former two are recorded for a
// repeated request, stand in the audit log one by one, and can't run in a transaction. Who is
// told something sees all that was answered before.
type Row struct {
	// One of these runs it. Change returns the message that it is answered with. Both are nil
	// for what core/exec runs itself.
	Run    func(ctx context.Context, c *Call) (*Answer, error)
	Change func(ctx context.Context, c *Call) (message string, err error)
	// Temporary runs it instead if it is about a temporary table: on the node that has the session's
	// tables, and inside its transaction. It is nil for most kinds.
	Temporary func(ctx context.Context, c *Call) (*Answer, error)
	// Tell makes the answer of what Change returns, where that is more than a message; nil
	// elsewhere.
	Tell func(message string) (*Answer, error)

	Who   access.Who // may run it, as far as the kind says
	Place Place
	// Serves returns the node on which the statement runs, where that follows from
	// what it says; 0 for any.
	Serves func(dialect.Node) ident.NodeID
	// Timeout returns the time that it may take, 0 for that of others.
	Timeout func(dialect.Node) time.Duration
	// Deprecated: NewSyntax is ignored, since every node runs release 0.4 or later.
	NewSyntax func(dialect.Node) string

	Local  bool // tells of this node alone, so that nothing has to be waited for
	Secret bool // the text may hold one, and no hash of it is kept
}

// Place is where statements run.
type Place uint8

// The places of statements.
const (
	Usual    Place = iota // for the class; else where the rows of the acting user are
	Leader                // of the system tables
	Anywhere              // since it needs only the session or the system tables
)

// Answer is what a statement is answered with.
type Answer struct {
	Columns []result.Column
	Rows    result.Rows // nil for none
	Message string
	// Affected is the number of rows that the statement has written.
	Affected int64

	// What is so in the session from then on; zero values change nothing.
	Namespace ident.NamespaceID // in use
	Staleness *time.Duration    // how old the rows may be that it reads
}

// Run gives a function the parsed form of its statement.
func Run[N dialect.Node](f func(context.Context, *Call, N) (*Answer, error)) func(
	context.Context, *Call) (*Answer, error) {
	return func(ctx context.Context, c *Call) (*Answer, error) {
		n, err := node[N](c)
		if err != nil {
			return nil, err
		}
		return f(ctx, c, n)
	}
}

// Change is Run for a Row.Change.
func Change[N dialect.Node](f func(context.Context, *Call, N) (string, error)) func(
	context.Context, *Call) (string, error) {
	return func(ctx context.Context, c *Call) (string, error) {
		n, err := node[N](c)
		if err != nil {
			return "", err
		}
		return f(ctx, c, n)
	}
}

func node[N dialect.Node](c *Call) (N, error) {
	n, ok := c.Statement.Node.(N)
	if !ok {
		return n, fault.New(fault.Internal, "%s is parsed as %T, not as %T", c.Statement.Kind,
			c.Statement.Node, n)
	}
	return n, nil
}

// Of reads something of a statement's node, nothing of another one.
func Of[N dialect.Node, T any](f func(N) T) func(dialect.Node) T {
	return func(n dialect.Node) (t T) {
		if n, ok := n.(N); ok {
			t = f(n)
		}
		return t
	}
}

// RowsOf answers the rows of a system table that the caller may see.
func RowsOf(t system.Table) func(context.Context, *Call) (*Answer, error) {
	return func(ctx context.Context, c *Call) (*Answer, error) { return c.RowsOf(ctx, t, nil) }
}
