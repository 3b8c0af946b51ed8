package livemerge

import (
	"context"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/internal/outbound/readahead"
)

// withReadAhead returns the context for polling a part. If its snapshot has to wait for cold rows,
// those of the next parts are loaded into the cache meanwhile. Polling the parts concurrently would
// instead hold a batch of each in memory for as long as the subscriber is slow.
func (q *Query) withReadAhead(ctx context.Context, p *part) context.Context {
	if p.loaded || q.env.Inbox == nil {
		return ctx
	}
	if q.window == nil {
		q.window = &readahead.Window{Following: q.unloadedOwners, Initial: readahead.MaxOwners}
		if n := q.sub.Options.LastRows; n != nil {
			q.window.LastRows = max(*n, 1)
		}
	}
	return readahead.WithWindow(ctx, q.window)
}

// unloadedOwners returns up to n queued groups whose snapshots are still to be read.
func (q *Query) unloadedOwners(_ ident.UserID, n int) (owners []readahead.Owner) {
	def, ok := q.env.Inbox.Table(q.anchor.Info().Table)
	if !ok {
		return nil
	}
	layout := q.env.Layout()
	q.mu.Lock()
	defer q.mu.Unlock()
	for _, p := range q.due {
		if !p.loaded && len(owners) < n {
			u := p.group.Owner()
			owners = append(owners, readahead.Owner{Partition: def.Partition(layout.Of(u)), User: u})
		}
	}
	return owners
}
