package exec

import (
	"context"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/commit"
	"github.com/kalamdb/kalamdb-go/core/internal/request/transaction"
	"github.com/kalamdb/kalamdb-go/core/replica"
	"github.com/kalamdb/kalamdb-go/internal/records/readset"
	"github.com/kalamdb/kalamdb-go/sql/writeset"
	"github.com/kalamdb/kalamdb-go/store/row"
)

// This file isolates statements that read and then write; see docs/adr/0079-read-then-write.md.

// resetOwnReads empties own and returns it, so that a plan records there the rows that the
// statement reads. It returns nil if the commit does not validate this statement's reads.
func (r *run) resetOwnReads(own *readset.Own) *readset.Own {
	records, ranges := r.session.RecordsReads(r.locks)
	if *own = (readset.Own{}); !records || r.req.Step != nil || r.req.Beside != nil {
		return nil
	}
	if r.fillingTable != 0 { // no other statement can write the table that is being filled
		return nil
	}
	own.Ranges, own.Router = ranges, (*leaderRouter)(r)
	return own
}

// leaderRouter forwards a statement to the leader of an owner's shard, so that the writers of the
// same rows queue on one node instead of conflicting.
type leaderRouter run

// Route implements readset.Router.
func (l *leaderRouter) Route(owner ident.UserID) error {
	r := (*run)(l)
	if r.x.Reader.Alone() {
		return nil
	}
	log, shard := r.x.Reader.Log, r.x.Env.DB.Layout().Of(owner)
	leader, _ := log.Leader(shard)
	// Forward only requests the leader will accept: it may lack another user's or group's shard.
	isAccepted := owner == r.id.Owner() || r.id.Acting() == "" && r.id.Group == ""
	if leader != 0 && leader != log.Node() && isAccepted && r.isForwardable() &&
		len(r.req.Attached) == 0 && r.allowsRemote() {
		return replica.NotLeading(shard)
	}
	return nil
}

// maxRoutedWrites is the largest write, in rows, that routeToLocks forwards. The other node has to
// plan it again.
const maxRoutedWrites = 1000

// routeToLocks returns an error that forwards a write to the shard's leader, if it changes stored
// rows. The leader has the row locks of MySQL sessions.
func (r *run) routeToLocks(writes *writeset.Set) error {
	if !r.x.MySQLExact || writes == nil || writes.Len() > maxRoutedWrites {
		return nil
	}
	for w := range writes.All() {
		if w.Op != row.Insert && w.User == r.id.Owner() {
			return (*leaderRouter)(r).Route(w.User)
		}
	}
	return nil
}

// awaitOtherWriters waits for the writers or the lock that made an attempt fail, and reports
// whether there were any.
func awaitOtherWriters(ctx context.Context, turn *commit.Turn, wait *transaction.CommitWait) (
	bool, error,
) {
	if !wait.IsBlocked() {
		return turn.Wait(ctx)
	}
	turn.End()
	return true, wait.Wait(ctx)
}
