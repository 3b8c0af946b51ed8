package dispatch

import (
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/sql/dialect"
)

// A dry run is a transaction that ends with ROLLBACK, whose result lists the writes. It therefore
// checks what the real request would, and has no path to a commit.

// admitDryRun refuses what a dry run can't preview, and puts the statements in a transaction.
func (c *call) admitDryRun() error {
	if c.Bind || c.OneRead || len(c.Attached) > 0 {
		return fault.New(fault.InvalidParameter, "a dry run cannot bind rows, store files or stream "+
			"its result; send it as a plain JSON request")
	}
	stmts := c.stmts
	if c.Atomic {
		stmts = stmts[1 : len(stmts)-1]
	}
	for i := range stmts {
		switch kind := stmts[i].Kind; kind {
		case dialect.Select, dialect.Insert, dialect.Replace, dialect.Update, dialect.Delete,
			dialect.Call, dialect.ShowChanges, dialect.UndoChanges:
		default:
			return Locate(fault.New(fault.Unsupported, "a dry run cannot preview %s; it is one "+
				"transaction of SELECT, INSERT, REPLACE, UPDATE, DELETE, CALL and UNDO CHANGES", kind),
				&stmts[i], i+1)
		}
	}
	c.stmts = slices.Concat([]dialect.Statement{{Kind: dialect.Begin, Text: "BEGIN"}}, stmts,
		[]dialect.Statement{{Kind: dialect.Rollback, Text: "ROLLBACK"}})
	if c.RequestID != "" { // the real request may use the same id
		c.Called, c.RequestID = c.RequestID, ""
	}
	return nil
}

// isEnclosed reports whether the request's first and last statements are a BEGIN and an end of the
// transaction which the client did not send.
func (req *Request) isEnclosed() bool { return req.Atomic || req.DryRun }
