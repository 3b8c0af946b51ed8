package dispatch

import (
	"cmp"
	"context"
	"strings"

	"github.com/kalamdb/kalamdb-go/sql/dialect"
)

// isReadOnly reports whether a read-only identity may run statements of a kind.
//
// The class alone does not decide it: KILL QUERY, CLEAR CACHE and CHECK STORAGE have the class
// Session. So this lists what is allowed, and a new kind other than a SHOW is refused until it is
// added here.
func isReadOnly(k dialect.Kind) bool {
	switch k {
	case dialect.Select, dialect.Explain, dialect.DescribeTable, dialect.ExplainFlowRun,
		dialect.Subscribe, dialect.TraceDelivery, dialect.CheckTable, dialect.WaitForJob,
		dialect.UseNamespace, dialect.SetStaleness, dialect.ShowChanges:
		return true
	}
	info := k.Info()
	return info.Class == dialect.Transaction ||
		info.Class == dialect.Session && strings.HasPrefix(info.Text, "SHOW ")
}

// admitReadOnly prepares the request of a read-only identity. It refuses the request while the
// cluster may have a node of release 0.2, which would ignore Identity.ReadOnly.
func (c *call) admitReadOnly(ctx context.Context) error {
	// The outcome of a request with an id would be stored, and reads are safe to repeat anyway.
	c.Called, c.RequestID = cmp.Or(c.Called, c.RequestID), ""
	if c.m.Reader.Alone() {
		return nil
	}
	err := c.m.RequireUpgrade(ctx, "read-only requests")
	for i := 0; err != nil && i < len(c.stmts); i++ {
		if kind := c.stmts[i].Kind; !isReadOnly(kind) { // an upgrade would not help
			return Locate(c.id.CheckWrite(kind.String()), &c.stmts[i], c.number(i))
		}
	}
	return err
}

// CheckReadOnly returns an error unless a read-only identity may run the statement. The query
// engine refuses FOR UPDATE outside MySQL sessions.
func (st *Statement) CheckReadOnly() error {
	kind, traits, tx := st.Parsed.Kind, st.Parsed.MySQL, st.State.Tx
	switch {
	case !isReadOnly(kind):
		return st.ID.CheckWrite(kind.String())
	case kind == dialect.Commit && tx != nil && (tx.Size().Rows > 0 || len(tx.AfterCommit) > 0):
		return st.ID.CheckWrite("committing earlier writes")
	case st.Request.Hosted != nil && st.Request.Hosted.KeepTableLock:
		return st.ID.CheckWrite("LOCK TABLES")
	case traits != nil && traits.LocksRows:
		return st.ID.CheckWrite("a locking read")
	case traits != nil && takesLocks(traits):
		return st.ID.CheckWrite("using a named lock")
	}
	return nil
}
