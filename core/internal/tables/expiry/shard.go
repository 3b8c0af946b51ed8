package expiry

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/internal/owners/gather"
	"github.com/kalamdb/kalamdb-go/core/internal/owners/rowbatch"
	"github.com/kalamdb/kalamdb-go/core/job"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/dialect/quote"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/row"
	"github.com/kalamdb/kalamdb-go/store/table"
)

// progress is what a shard has done since it last reported.
type progress struct {
	Rows   int64 `json:"rows,omitempty"`   // deleted
	Failed int64 `json:"failed,omitempty"` // owners who keep expired rows
	// Code and Error describe the first failure.
	Code  fault.Code `json:"code,omitempty"`
	Error string     `json:"error,omitempty"`
}

func (p *progress) add(other progress) {
	if p.Failed == 0 {
		p.Code, p.Error = other.Code, other.Error
	}
	p.Rows += other.Rows
	p.Failed += other.Failed
}

// runShard deletes the expired rows on a shard that this node leads.
func (j *Jobs) runShard(
	ctx context.Context, s ident.ShardID, r job.Request, emit func(progress) error,
) error {
	for owner := ident.UserID(""); ; {
		t, err := j.table(&r)
		if err != nil {
			return err
		}
		part, ok := j.DB.Partition(t.Partition(s))
		if !ok {
			return job.ErrGone
		}
		if t.PerUser() {
			v := j.DB.View()
			owner, err = gather.NextOwner(v, part, owner)
			if v.Release(); err != nil || owner == "" {
				return err
			}
		}
		if err := j.expireOwner(ctx, t, part, owner, emit); err != nil || !t.PerUser() {
			return err
		}
	}
}

var errAltered = fault.New(fault.TransactionConflict, "the table was altered; the job starts again")

// expireOwner deletes one owner's expired rows. It emits an error that may concern only this owner,
// such as a foreign key or an unreachable storage, and returns the others.
func (j *Jobs) expireOwner(ctx context.Context, t *ddl.Table, part store.Partition,
	owner ident.UserID, emit func(progress) error,
) error {
	if _, isGroup := owner.Group(); !isGroup && owner != "" {
		if account, err := j.Account(owner); err != nil || account.Dropped {
			return err // the rows of a dropped user are removed or restored as a whole
		}
	}
	var refused error
	w := deletion(t, j.Guard.Settled(j.Now()))
	w.DB, w.Rows, w.Owner = j.DB, table.Table{Part: part, Cold: j.Cold}, owner
	w.Refused = func(err error) { refused = cmp.Or(refused, err) }
	w.Exec = func(ctx context.Context, sql string, params []value.Value) (int64, error) {
		now, ok := j.Catalog.Snapshot().TableByID(t.ID)
		if !ok || now.Version != t.Version || now.FullName() != t.FullName() {
			return 0, errAltered
		}
		if lock := j.Catalog.Snapshot().MigrationLocks().On(t.Namespace, string(t.Name)); lock != nil {
			return 0, fault.New(fault.InUse, "%s", lock.Err().Message) // until the next job
		}
		n, err := j.Exec(ctx, owner, sql, params)
		if err != nil {
			return 0, err
		}
		return n, emit(progress{Rows: n})
	}
	_, err := w.Run(ctx)
	switch code := fault.CodeOf(err); {
	case ctx.Err() != nil:
		return ctx.Err()
	case err == nil && refused == nil, code == fault.GroupNotFound, code == fault.UserNotFound:
		return nil
	case err != nil && code.Info().Retryable && code != fault.StorageUnavailable:
		return err
	}
	failure := fault.From(cmp.Or(err, refused))
	return emit(progress{Failed: 1, Code: failure.Code,
		Error: fmt.Sprintf("%s: %s", cmp.Or(string(owner.Shown()), "the shared rows"), failure.Message)})
}

// zoneMargin is how far a session's time zone can be behind UTC. A DATETIME or DATE may hold the
// local time of any zone, so it expires only when it has done so in all of them.
const zoneMargin = 14 * time.Hour

// Notice precedes the names of tables with RETAIN in the message of a restore or import.
const Notice = "these tables have RETAIN, so their expired rows are deleted again unless the " +
	"flow system.delete_old_rows is paused"

// deletion returns the statement for the rows that have expired at a time. A DATE counts from the
// end of its day, and NULL never expires.
func deletion(t *ddl.Table, now time.Time) *rowbatch.Write {
	c := &t.Columns[t.RetainColumn()]
	limit := now.Add(-t.Retain).UnixMicro()
	if c.Type.Kind != value.Timestamp {
		limit -= zoneMargin.Microseconds()
	}
	if c.Type.Kind == value.Date {
		limit /= (24 * time.Hour).Microseconds()
	}
	cutoff := value.NewInt(c.Type.Kind, limit)
	return &rowbatch.Write{Table: t,
		Condition: row.Condition{Column: c.ID, Kind: c.Type.Kind, Max: cutoff,
			Meets: func(v value.Value) bool { return !v.IsNull() && v.Int() < limit }},
		Statement: "DELETE FROM " + quote.Ident(string(t.Namespace)) + "." + quote.Ident(string(t.Name)),
		Where:     quote.Ident(c.Name) + " < $1", Params: []value.Value{cutoff}}
}
