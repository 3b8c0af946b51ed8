package engine

import (
	"context"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/member"
	"github.com/kalamdb/kalamdb-go/core/schedule"
)

const (
	// abandonAfter is how long a node must be away before the rows that are bound to its connections
	// are removed. Clients reconnect to other nodes well within it, and bind their rows there.
	abandonAfter = 20 * time.Second
	abandonCheck = 5 * time.Second
)

// removeAllBoundRows is called when a single server starts. A directory that was recovered from a
// cluster also has the rows of other nodes.
func (e *Engine) removeAllBoundRows(ctx context.Context) error {
	return e.exec.RemoveAbandoned(ctx, func(ident.NodeID) bool { return true })
}

// abandonedRows removes the rows that are bound to the connections of dead nodes. The schedule
// never runs it twice at once.
type abandonedRows struct {
	e         *Engine
	lastCheck time.Time
	awaySince map[ident.NodeID]time.Time
	cleaned   int // the number of gone nodes whose rows are known to be removed
}

func (e *Engine) abandonedRowsEntries() []schedule.Entry {
	if !e.InCluster() {
		return nil
	}
	return []schedule.Entry{{
		Name: "remove the bound rows of dead nodes", Times: schedule.Every(abandonCheck),
		Place: schedule.SystemLeader, Run: (&abandonedRows{e: e}).remove,
	}}
}

func (a *abandonedRows) remove(ctx context.Context) error {
	nodes, err := a.e.self.Book.Nodes()
	if err != nil {
		return err
	}
	now := time.Now()
	if now.Sub(a.lastCheck) > abandonAfter { // another node was the leader meanwhile
		a.awaySince = make(map[ident.NodeID]time.Time)
	}
	defer func() { a.lastCheck = time.Now() }()
	dead, anyAway := make(map[ident.NodeID]bool), false
	for _, n := range nodes {
		switch since, wasAway := a.awaySince[n.ID]; {
		case n.State == member.Gone:
			dead[n.ID] = true
		case a.e.self.Watch.Heard(n.ID).Err == nil:
			delete(a.awaySince, n.ID)
		case !wasAway:
			a.awaySince[n.ID] = now
		case now.Sub(since) >= abandonAfter:
			dead[n.ID], anyAway = true, true // it may still reach a leader and bind more rows
		}
	}
	if !anyAway && len(dead) == a.cleaned {
		return nil
	}
	err = a.e.exec.RemoveAbandoned(ctx, func(n ident.NodeID) bool { return dead[n] })
	if err == nil && !anyAway {
		a.cleaned = len(dead)
	}
	return err
}
