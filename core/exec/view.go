package exec

import (
	"context"

	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/live"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/store"
)

// changedView returns what became of a view since it was v, or "" if it is the same.
func (x *Executor) changedView(v *ddl.View) live.EndReason {
	return live.ViewChange(v, x.Reader.Catalog.Snapshot().View(v.Namespace, v.Name))
}

// settleViews is settleLive for the views of a subscription.
func (x *Executor) settleViews(s *live.Subscription, views []*ddl.View) {
	for _, v := range views {
		if why := x.changedView(v); why != "" {
			s.Close(why)
		}
	}
}

// SelectFrom runs a query on one system table as a part of the statement, with rows as the
// contents of that table. SHOW filters its rows this way.
func (c *runner) SelectFrom(ctx context.Context, query string, rows [][]value.Value) (
	t Table, err error,
) {
	previous := c.system
	defer func() { c.system = previous }()
	c.system = &suppliedRows{rows: func(context.Context, *store.View) ([][]value.Value, error) {
		return rows, nil
	}}
	err = c.Select(ctx, query, func(res *Result) (err error) {
		t, err = res.Whole(ctx)
		return err
	})
	return t, err
}
