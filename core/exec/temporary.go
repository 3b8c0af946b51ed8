package exec

import (
	"context"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/commit"
	"github.com/kalamdb/kalamdb-go/core/internal/request/temporary"
	"github.com/kalamdb/kalamdb-go/core/reading"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/dialect"
	"github.com/kalamdb/kalamdb-go/sql/result"
	"github.com/kalamdb/kalamdb-go/sql/writeset"
)

// This file runs statements on temporary tables; see docs/adr/0080-temporary-tables.md.

var errTemporaryInJob = fault.New(fault.Unsupported, "an UPDATE or DELETE for all owners runs as "+
	"a job, which cannot read a temporary table; use a permanent one")

// seesTemporary reports whether the statement's names may refer to temporary tables.
func (r *run) seesTemporary() bool {
	return r.req.Hosted != nil && r.req.Hosted.Temporary && r.stepOf == nil
}

// class returns the statement's class, such as read or write. DDL on a temporary table counts as a
// write, not as a schema change, since the catalogue stays as it is.
func (r *run) class() dialect.Class {
	if r.seesTemporary() && r.x.infoOf(r.st).Temporary != nil {
		return dialect.Write
	}
	return r.st.Kind.Info().Class
}

// TemporaryTables returns the session's temporary tables, for DDL in core/statement/schema.
func (c *runner) TemporaryTables() *temporary.Tables { return c.session.Temporary() }

// changeTemporary creates, alters or drops temporary tables.
func (r *run) changeTemporary(ctx context.Context, emit Sink) error {
	if err := r.x.Reader.CatchUpTo(ctx, 0); err != nil {
		return err
	}
	c := r.call()
	a, err := r.x.infoOf(r.st).Temporary(ctx, c)
	if err != nil {
		return err
	}
	r.warnings = c.Warnings
	return r.emitAnswer(emit, a)
}

// temporaryRows implements result.Env.TemporaryRows.
func (r *run) temporaryRows(t *ddl.Table) *writeset.Set {
	r.opensTemporary = true
	return r.session.Temporary().Rows(t)
}

func (r *run) writesTemporary(planned *result.Result) bool {
	if r.opensTemporary {
		for w := range planned.Writes.All() {
			if w.Table.Kind == ddl.TemporaryTable {
				return true
			}
		}
	}
	return false
}

// writeTemporary applies planned writes to temporary tables, after it has locked the rows that the
// statement has read from permanent ones.
func (r *run) writeTemporary(ctx context.Context, s *reading.State, planned *result.Result) (
	*Result, error,
) {
	if err := r.locks.Acquire(s, nil); err != nil {
		return nil, err
	}
	if err := r.locks.KeepRanges(ctx, s); err != nil {
		return nil, err
	}
	// Reserve memory only for RETURNING: the temporary tables account for the rows that they store.
	if err := r.memory.Resize(returnedSize(planned)); err != nil {
		return nil, err
	}
	if err := r.session.Temporary().Write(planned.Writes, r.session.Tx != nil); err != nil {
		return nil, err
	}
	a := commit.Answer{Affected: planned.Affected}
	if planned.Returned != nil {
		a.Columns, a.Rows = planned.Columns, planned.Returned.Open()
	}
	r.counts = &planned.Counts
	return r.reply(a), nil
}
