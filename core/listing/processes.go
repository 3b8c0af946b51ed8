package listing

import (
	"context"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/access"
	"github.com/kalamdb/kalamdb-go/core/activity"
	"github.com/kalamdb/kalamdb-go/sql/result"
)

// seen returns whose statements the caller may know of, "" for all.
func (r *Rows) seen() ident.UserID {
	if access.Manages(r.by.ID.Role) {
		return ""
	}
	return r.by.ID.Caller
}

func (r *Rows) processes(ctx context.Context) (rows [][]value.Value) {
	now := time.Now()
	for _, p := range r.Processes(ctx, r.seen()) {
		rows = append(rows, statementRow(&p, now.Sub(p.Began)))
	}
	return rows
}

func (r *Rows) slowQueries(ctx context.Context) (rows [][]value.Value) {
	for _, t := range r.Slow(ctx, r.seen()) {
		rows = append(rows, append(statementRow(&t.Running, t.Time), result.Text(t.Outcome)))
	}
	return rows
}

func (r *Rows) sessions(ctx context.Context) (rows [][]value.Value) {
	for _, s := range r.Sessions(ctx, r.seen()) {
		rows = append(rows, []value.Value{
			result.Text(s.ID), result.Int(int(s.Node)), result.Text(s.User), result.Text(s.Role),
			result.Text(s.Connection), result.TextOrNull(s.Remote), result.Time(s.Since),
			result.Time(s.Last), value.NewBigInt(s.Requests), result.Time(s.Expires),
		})
	}
	return rows
}

func (r *Rows) statementStats(ctx context.Context) (rows [][]value.Value) {
	for _, s := range r.statementTotals.All(ctx, struct{}{}) {
		rows = append(rows, []value.Value{
			result.Int(int(s.Node)), result.Text(s.Text), result.Text(s.Source.String()),
			result.Text(s.Namespace), value.NewBigInt(s.Calls), value.NewBigInt(s.Errors),
			fractionalMillis(s.Time), fractionalMillis(s.MaxTime), value.NewBigInt(s.RowsRead),
			value.NewBigInt(s.RowsReturned), value.NewBigInt(s.RowsWritten), result.Time(s.FirstSeen),
			result.TextOrNull(s.Plan), result.Time(s.PlanAt),
		})
	}
	return rows
}

func (r *Rows) userStats(ctx context.Context) (rows [][]value.Value) {
	for _, u := range r.userTotals.All(ctx, r.seen()) {
		rows = append(rows, []value.Value{
			result.Int(int(u.Node)), result.Text(u.ID), value.NewBigInt(u.Calls),
			fractionalMillis(u.Time), value.NewBigInt(u.RowsRead), result.Time(u.FirstSeen),
		})
	}
	return rows
}

func fractionalMillis(d time.Duration) value.Value {
	return value.NewFloat(value.Float64, float64(d.Microseconds())/1000)
}

// statementRow returns what both tables tell of a statement.
func statementRow(p *activity.Running, took time.Duration) []value.Value {
	return []value.Value{
		result.Text(p.ID), result.Int(int(p.Node)), result.Text(p.User),
		result.TextOrNull(p.ActingFor), result.Text(p.Kind), result.Text(p.Text),
		result.TextOrNull(p.Namespace), result.Time(p.Began),
		value.NewBigInt(max(0, took.Milliseconds())),
		result.TextOrNull(p.Remote), result.TextOrNull(p.RequestID),
		result.TextOrNull(p.Trace),
	}
}
