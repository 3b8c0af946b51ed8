// Package jobs has the statements that start work in the background, wait for it and end it.
// What runs the jobs is core/job.
package jobs

import (
	"context"
	"fmt"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/system"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/access"
	"github.com/kalamdb/kalamdb-go/core/internal/owners/bulk"
	"github.com/kalamdb/kalamdb-go/core/job"
	"github.com/kalamdb/kalamdb-go/core/replica"
	"github.com/kalamdb/kalamdb-go/core/statement"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/dialect"
	"github.com/kalamdb/kalamdb-go/sql/dialect/ast"
	"github.com/kalamdb/kalamdb-go/sql/result"
)

// Statements returns the statements about jobs. Everybody sees and ends their own.
func Statements(m *job.Manager) statement.Table {
	j := jobs{m}
	return statement.Table{
		dialect.FlushTable:   {Run: statement.Run(j.flushTable), Who: access.Makers},
		dialect.FlushAll:     {Run: statement.Run(j.flushAll), Who: access.Makers},
		dialect.CompactTable: {Run: statement.Run(j.compactTable), Who: access.Makers},
		dialect.ShowJobs:     {Run: statement.RowsOf(system.Jobs)},
		dialect.KillJob:      {Run: statement.Run(j.kill)},
		dialect.WaitForJob: {Run: statement.Run(j.wait), Place: statement.Leader,
			Timeout: statement.Of(func(n *ast.WaitForJob) time.Duration { return n.Timeout })},
	}
}

type jobs struct{ *job.Manager }

func (j jobs) flushTable(ctx context.Context, c *statement.Call, n *ast.FlushTable) (
	*statement.Answer, error,
) {
	var params map[string]string
	switch {
	case n.User != "":
		params = job.ForOwner(n.User)
	case n.Group != "":
		params = job.ForOwner(n.Group.Owner())
	default:
		return j.startOf(ctx, c, &n.TableRef, job.Flush, nil)
	}
	t, err := c.Tiered(&n.TableRef)
	switch {
	case err != nil:
		return nil, err
	case !t.PerUser():
		return nil, fault.New(fault.InvalidParameter,
			"%s is a %s table, which has no per-user rows; omit FOR USER", t.FullName(), t.Kind)
	}
	return j.startOf(ctx, c, &n.TableRef, job.Flush, params)
}

func (j jobs) compactTable(ctx context.Context, c *statement.Call, n *ast.CompactTable) (
	*statement.Answer, error,
) {
	return j.startOf(ctx, c, &n.TableRef, job.Compact, nil)
}

// startOf starts a job on one table and answers its row.
func (j jobs) startOf(ctx context.Context, c *statement.Call, ref *ast.TableRef, kind string,
	params map[string]string,
) (*statement.Answer, error) {
	t, err := c.Tiered(ref)
	if err != nil {
		return nil, err
	}
	rec, err := j.start(ctx, c, t, kind, params)
	if err != nil {
		return nil, err
	}
	return started([]job.Record{rec}, fmt.Sprintf("job %s is %s", rec.ID, rec.State)), nil
}

func (j jobs) start(ctx context.Context, c *statement.Call, t *ddl.Table, kind string,
	params map[string]string,
) (job.Record, error) {
	return j.Start(ctx, job.Request{
		Kind: kind, Namespace: t.Namespace, Table: t.Name, TableID: t.ID,
		Params: params, Owner: c.ID.Caller,
	})
}

// flushAll starts a flush of each table that the caller may know of. One for
// which there is no room is answered as skipped, with no id.
func (j jobs) flushAll(ctx context.Context, c *statement.Call, n *ast.FlushAll) (
	*statement.Answer, error,
) {
	rights := c.Rights()
	if _, ok := rights.Catalog.Namespace(n.Namespace); n.Namespace != "" && !ok {
		return nil, statement.NoNamespace(n.Namespace)
	}
	var all []job.Record
	err := rights.EachTable(func(t *ddl.Table) error {
		if !t.HasColdTier() || n.Namespace != "" && t.Namespace != n.Namespace {
			return nil
		}
		rec, err := j.start(ctx, c, t, job.Flush, nil)
		if fault.Is(err, fault.RateLimitExceeded) {
			rec = job.Record{State: job.Skipped, Message: fault.From(err).Message}
			rec.Kind, rec.Namespace, rec.Table = job.Flush, t.Namespace, t.Name
			err = nil
		}
		all = append(all, rec)
		return err
	})
	if err != nil {
		return nil, err
	}
	return started(all, fmt.Sprintf("%d jobs", len(all))), nil
}

// started answers rows with the columns of started jobs.
func started(jobs []job.Record, message string) *statement.Answer {
	var rows [][]value.Value
	for _, j := range jobs {
		rows = append(rows, []value.Value{
			result.TextOrNull(j.ID), result.Text(j.Kind), result.Text(j.State),
			result.TextOrNull(j.Namespace), result.TextOrNull(j.Table),
			result.TextOrNull(j.Message),
		})
	}
	cols := []result.Column{{Name: "job_id", Kind: value.Text}}
	for _, name := range []string{"kind", "status", "namespace", "table_name", "message"} {
		cols = append(cols, result.Column{Name: name, Kind: value.Text})
	}
	return &statement.Answer{Columns: cols, Rows: result.Given(rows), Message: message}
}

// own finds a job that the caller may see and end: their own, or any for who runs
// jobs. One of somebody else is as one that does not exist.
func (j jobs) own(c *statement.Call, id ident.JobID) (job.Record, error) {
	rec, err := j.Get(id)
	if err == nil && !access.SeesJob(c.ID, rec.Owner) {
		err = job.NotFound(id)
	}
	return rec, err
}

func (j jobs) kill(ctx context.Context, c *statement.Call, n *ast.KillJob) (
	*statement.Answer, error,
) {
	rec, err := j.own(c, n.ID)
	outcome := "is being cancelled"
	if err == nil && bulk.Protects(&rec) {
		outcome = "had already ended; the values that it did not copy can now be removed"
		err = bulk.Dismiss(ctx, j.Manager, &rec)
	} else if err == nil {
		rec, err = j.Kill(n.ID, c.ID.Caller)
	}
	if err != nil {
		return nil, err
	}
	if rec.Owner != c.ID.Caller && rec.Owner != "" {
		c.ActedFor(ctx, rec.Owner)
	}
	return &statement.Answer{Message: fmt.Sprintf("job %s %s", n.ID, outcome)}, nil
}

// wait answers the job's row once it has ended. When time runs out the job goes on.
func (j jobs) wait(ctx context.Context, c *statement.Call, n *ast.WaitForJob) (
	*statement.Answer, error,
) {
	if _, err := j.own(c, n.ID); err != nil {
		return nil, err
	}
	rec, moved, err := j.WaitAsLeader(ctx, n.ID)
	if moved {
		return nil, replica.NotLeading(ident.SystemShard)
	}
	if fault.Is(err, fault.StatementTimeout) {
		return nil, fault.New(fault.StatementTimeout, "job %s is still %s after the timeout; "+
			"wait for it again, or check it with SHOW JOBS", n.ID, rec.State)
	}
	if err != nil {
		return nil, err
	}
	rec = bulk.ShownTo(c.ID, rec)
	vals, err := rec.Values()
	if err != nil {
		return nil, err
	}
	t, err := c.Rights().Catalog.Table(system.Namespace, string(system.Jobs))
	if err != nil {
		return nil, err
	}
	return &statement.Answer{
		Columns: statement.Columns(t), Rows: result.Given([][]value.Value{vals}),
	}, nil
}
