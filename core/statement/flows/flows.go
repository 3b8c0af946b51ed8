// Package flows has the statements about flows. What runs flows is the module flows, which a
// program may do without; the server's own maintenance reads as flows in any case.
package flows

import (
	"context"
	"encoding/json"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/system"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/session"
	"github.com/kalamdb/kalamdb-go/core/statement"
	"github.com/kalamdb/kalamdb-go/core/statement/topics"
	"github.com/kalamdb/kalamdb-go/sql/dialect"
)

// Flows runs flows.
type Flows interface {
	// Do runs a statement about flows, on the leader of the system tables.
	Do(ctx context.Context, c *statement.Call) (*statement.Answer, error)
	// Rows returns the rows of a system table about flows that somebody may see.
	Rows(ctx context.Context, t system.Table, id session.Identity) ([][]value.Value, error)
	// Serve answers a question about the runs in a shard that this node leads.
	Serve(ctx context.Context, s ident.ShardID, args json.RawMessage,
		emit func(json.RawMessage) error) error
	// Follow reads the definitions again, which other nodes may have changed.
	Follow() error
	// Topics keeps messages for workers.
	Topics() topics.Topics
	// Trim removes what is old.
	Trim(ctx context.Context) error
	// Close ends all runs, which go on when the database is opened again.
	Close()
}

// Missing returns the error of a program that runs no flows.
func Missing() error {
	return fault.New(fault.Unsupported,
		"flows are not available, because the database was opened without the flows module")
}

// Statements returns the statements about flows. Everybody may have flows on their own rows; those
// of the namespace system are own's.
func Statements(of func() Flows, own *System) statement.Table {
	run := func(ctx context.Context, c *statement.Call) (*statement.Answer, error) {
		if ref := own.ref(c); ref != nil {
			return own.do(ctx, c, ref)
		}
		f := of()
		if f == nil {
			return nil, Missing()
		}
		return f.Do(ctx, c)
	}
	change := func(ctx context.Context, c *statement.Call) (string, error) {
		a, err := run(ctx, c)
		if err != nil {
			return "", err
		}
		return a.Message, nil
	}
	return statement.Table{
		dialect.CreateFlow: {Change: change}, dialect.AlterFlow: {Change: change},
		dialect.DropFlow: {Change: change}, dialect.ReplayFlow: {Change: change},
		dialect.RunFlow:        {Run: run, Place: statement.Anywhere},
		dialect.ShowFlows:      {Run: statement.RowsOf(system.Flows)},
		dialect.ShowFlowRuns:   {Run: run},
		dialect.ExplainFlowRun: {Run: run},
		dialect.RetryFlowRun:   {Change: change},
		dialect.RetryFlow:      {Change: change},
		dialect.CancelFlowRun:  {Change: change},

		dialect.ApproveToolCall: {Change: change}, dialect.DenyToolCall: {Change: change},
	}
}
