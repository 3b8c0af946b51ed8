// Package cleanup removes the data of dropped tables, and of dropped users who can no longer be
// restored. Both are jobs of one kind, which other packages ask for by OfTable and OfOwner. It
// starts no goroutine.
package cleanup

import (
	"context"
	"fmt"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/apply"
	"github.com/kalamdb/kalamdb-go/core/internal/accounts/accountindex"
	"github.com/kalamdb/kalamdb-go/core/job"
	"github.com/kalamdb/kalamdb-go/internal/timeguard"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/object"
)

// Cleaner runs the jobs. It is safe for concurrent use.
type Cleaner struct {
	DB       *store.DB
	Catalog  *catalog.Catalog
	Accounts Accounts
	Groups   Groups
	Clock    *clock.Clock
	Parts    *job.Parts
	Machine  *apply.Machine // for the shards' own partitions only
	Now      func() time.Time
	Guard    *timeguard.Guard // may be nil
	// Retention is how long the rows of a dropped user are kept.
	Retention time.Duration
	// Bucket returns the files of a storage.
	Bucket func(context.Context, ident.StorageID) (object.Bucket, error)
	// Busy reports whether a job writes files of a table.
	Busy func(ident.TableID) bool
	// Save lets backups copy the last changes of a dropped table, or with a nil table of a dropped
	// owner, before they are removed. last means that they go even if it fails. Nil saves nothing.
	Save func(ctx context.Context, table *ddl.Table, owner ident.UserID, last bool) error
	// EraseDocuments removes a user from the flows, topics and other documents of a shard. Forget
	// calls it before it removes their old versions.
	EraseDocuments func(context.Context, ident.ShardID, ident.UserID) error
	// Disown removes what a dropped user had besides rows, before the id is reused; see ForReuse.
	Disown func(ctx context.Context, user ident.UserID, alias string) error
	// CanDisown returns an error if Disown would fail now. It changes nothing.
	CanDisown func(context.Context) error
	// RemoveExports removes the exports of a dropped group. Nil removes nothing.
	RemoveExports func(context.Context, ident.GroupID) error

	droppedUsers accountindex.Dropped
}

// Accounts keeps the accounts of users; see system.Accounts.
type Accounts interface {
	Account(id ident.UserID) (*ddl.User, clock.Seq, error)
	PutAccount(ctx context.Context, u *ddl.User, seq clock.Seq) error
}

// Kind returns the kind of the jobs. One that was interrupted begins anew, and removes again
// what is gone already, which is no error. It is called once.
func (c *Cleaner) Kind() job.Kind {
	c.Parts.Add(job.Cleanup, func(ctx context.Context, p *job.Part) error {
		if owner, ok := job.OwnerOf(p.Request.Params); ok {
			return c.ownerShard(ctx, p, owner)
		}
		return c.tableShard(ctx, p)
	})
	c.Parts.Add(job.Erase, c.forgetShard)
	return job.Kind{Name: job.Cleanup, Resume: true, Run: c.run}
}

// saveAttempts is how often a job tries to save the last changes. A backup storage that is down
// must not keep a DROP from freeing space.
const saveAttempts = 5

// save calls Save. It returns an error only while the job should try again.
func (c *Cleaner) save(ctx context.Context, w *job.Work, table *ddl.Table, owner ident.UserID) (
	warning string, err error,
) {
	if c.Save == nil {
		return "", nil
	}
	last := w.Attempt >= saveAttempts
	err = c.Save(ctx, table, owner, last)
	if err != nil && !last && !fault.CodeOf(err).Info().Retryable {
		last, err = true, c.Save(ctx, table, owner, true)
	}
	if err != nil && last && ctx.Err() == nil {
		return fmt.Sprintf("; the moments just before the drop can't be restored (%v)", err), nil
	}
	return "", err
}

func (c *Cleaner) run(ctx context.Context, w *job.Work) error {
	if owner, ok := job.OwnerOf(w.Request.Params); ok {
		if _, ok := owner.Group(); ok {
			return c.group(ctx, w, owner)
		}
		if w.Request.Params[reuseParam] != "" {
			return c.reuse(ctx, w, owner)
		}
		return c.user(ctx, w, owner)
	}
	return c.table(ctx, w)
}
