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

// resetOwnReads prepares own for a plan of the statement, and returns it. It returns nil if the
// statement's own reads are not validated.
func (r *run) resetOwnReads(own *readset.Own) *readset.Own {
	records, ranges := r.session.RecordsReads(r.locks)
	if *own = (readset.Own{}); !records || r.req.Step != nil || r.req.Beside != nil {
		return nil
	}
	if r.fillingTable != 0 { // nobody else writes that table
		return nil
	}
	own.Ranges, own.Router = ranges, (*leaderRouter)(r)
	return own
}

// leaderRouter sends a statement to the leader of an owner's shard, where it meets its rivals.
type leaderRouter run

// Route implements readset.Router.
func (l *leaderRouter) Route(owner ident.UserID) error {
	r := (*run)(l)
	if r.x.Reader.Alone() {
		return nil
	}
	log, shard := r.x.Reader.Log, r.x.Env.DB.Layout().Of(owner)
	leader, _ := log.Leader(shard)
	// The leader refuses a request for a user or group whose shard it lacks.
	isAccepted := owner == r.id.Owner() || r.id.Acting() == "" && r.id.Group == ""
	if leader != 0 && leader != log.Node() && isAccepted && r.isForwardable() &&
		len(r.req.Attached) == 0 && r.allowsRemote() {
		return replica.NotLeading(shard)
	}
	return nil
}

// maxRoutedWrites is the most rows that are planned a second time in order to meet locks.
const maxRoutedWrites = 1000

// routeToLocks sends a write that changes stored rows to the node that has their MySQL locks.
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

// awaitRivals waits after a failed attempt, and reports whether there was anybody to wait for.
func awaitOtherWriters(ctx context.Context, turn *commit.Turn, wait *transaction.CommitWait) (
	bool, error,
) {
	if !wait.IsBlocked() {
		return turn.Wait(ctx)
	}
	turn.End()
	return true, wait.Wait(ctx)
}
