package listing

import (
	"context"

	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/access"
	"github.com/kalamdb/kalamdb-go/core/internal/groups/groupwatch"
	"github.com/kalamdb/kalamdb-go/live"
	"github.com/kalamdb/kalamdb-go/sql/result"
)

// live returns the live queries that the caller may know of, at all nodes that answer
// soon.
func (r *Rows) live(ctx context.Context) []live.Info {
	owner := r.by.ID.Caller
	if access.Manages(r.by.ID.Role) {
		owner = ""
	}
	list := r.Hub.List(owner)
	if others := r.OthersLive; others != nil {
		list = append(list, others(ctx, owner)...)
	}
	return list
}

func (r *Rows) liveQueries(ctx context.Context) (rows [][]value.Value) {
	for _, q := range r.live(ctx) {
		namespace, name := value.NullValue, value.NullValue
		if t, ok := r.by.Catalog.TableByID(q.Table); ok {
			namespace, name = result.Text(t.Namespace), result.Text(t.Name)
		} else if t := groupwatch.TableByID(q.Table); t != nil {
			namespace, name = result.Text(t.Namespace), result.Text(t.Name)
		}
		number := func(n int64) value.Value { return value.NewBigInt(n) }
		rows = append(rows, []value.Value{
			result.Text(q.ID), result.Text(q.Owner), result.TextOrNull(q.User.Shown()), namespace,
			name, result.Text(q.Query),
			result.Text(q.State), result.Text(q.Policy), number(int64(q.Cursor)),
			number(q.Lag.Milliseconds()),
			number(int64(q.Queued)), number(int64(q.QueuedBytes)), number(int64(q.Delivered)),
			number(int64(q.Conflated)), result.TextOrNull(q.Peer), result.Time(q.Created),
		})
	}
	return rows
}
