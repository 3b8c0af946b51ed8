package livemerge

import (
	"context"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/internal/outbound/readahead"
)

// withReadAhead returns the context for polling a part. If its snapshot has to wait for cold rows,
// those of the next parts are loaded into the cache meanwhile. Polling the parts concurrently would
// instead hold a batch of each in memory for as long as the subscriber is slow.
func (g *Query) withReadAhead(ctx context.Context, p *followed) context.Context {
	if p.loaded || g.env.Inbox == nil {
		return ctx
	}
	if g.window == nil {
		g.window = &readahead.Window{Following: g.unloadedOwners, Initial: readahead.MaxOwners}
		if n := g.sub.Options.LastRows; n != nil {
			g.window.LastRows = max(*n, 1)
		}
	}
	return readahead.WithWindow(ctx, g.window)
}

// unloadedOwners returns the next n groups whose snapshots are due.
func (g *Query) unloadedOwners(_ ident.UserID, n int) (owners []readahead.Owner) {
	def, ok := g.env.Inbox.Table(g.anchor.Info().Table)
	if !ok {
		return nil
	}
	layout := g.env.Layout()
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, p := range g.due {
		if !p.loaded && len(owners) < n {
			u := p.group.Owner()
			owners = append(owners, readahead.Owner{Partition: def.Partition(layout.Of(u)), User: u})
		}
	}
	return owners
}
