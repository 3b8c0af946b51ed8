package dispatch

import (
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
