package exec

import (
	"cmp"
	"context"
	"strings"

	"github.com/kalamdb/kalamdb-go/core/session"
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
		dialect.UseNamespace, dialect.SetStaleness:
		return true
	}
	info := k.Info()
	return info.Class == dialect.Transaction ||
		info.Class == dialect.Session && strings.HasPrefix(info.Text, "SHOW ")
}

// admitReadOnly prepares the request of a read-only identity. It refuses the request while the
// cluster may have a node of release 0.2, which would ignore Identity.ReadOnly.
func (x *Executor) admitReadOnly(
	ctx context.Context, id session.Identity, req *Request, stmts []dialect.Statement,
) error {
	// The outcome of a request with an id would be stored, and reads are safe to repeat anyway.
	req.Called, req.RequestID = cmp.Or(req.Called, req.RequestID), ""
	if x.Reader.Alone() {
		return nil
	}
	err := x.requireUpgrade(ctx, "read-only requests")
	for i := 0; err != nil && i < len(stmts); i++ {
		if kind := stmts[i].Kind; !isReadOnly(kind) { // an upgrade would not help
			return locate(id.CheckWrite(kind.String()), &stmts[i], req.number(i))
		}
	}
	return err
}

// checkReadOnly returns an error unless a read-only identity may run the statement. The query
// engine refuses FOR UPDATE outside MySQL sessions.
func (r *run) checkReadOnly() error {
	traits, tx := r.st.MySQL, r.session.tx
	switch {
	case !isReadOnly(r.st.Kind):
		return r.id.CheckWrite(r.st.Kind.String())
	case r.st.Kind == dialect.Commit && tx != nil && (tx.Size().Rows > 0 || len(tx.afterCommit) > 0):
		return r.id.CheckWrite("committing earlier writes")
	case r.req.Hosted != nil && r.req.Hosted.KeepTableLock:
		return r.id.CheckWrite("LOCK TABLES")
	case traits != nil && traits.LocksRows:
		return r.id.CheckWrite("a locking read")
	case traits != nil && takesLocks(traits):
		return r.id.CheckWrite("using a named lock")
	}
	return nil
}
