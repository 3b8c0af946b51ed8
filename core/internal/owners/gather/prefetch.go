package gather

import (
	"context"
	"slices"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/replica"
	"github.com/kalamdb/kalamdb-go/internal/fair"
)

// The members of a small group are on several shards, and a call costs more than their rows. So a
// walk gets the first pages of all shards that one node has in one call, and caches them. That is
// only a shortcut: whatever it does not deliver is then asked of the shard's leader as usual.

const (
	maxPrefetchParts = 32
	prefetchWait     = time.Second
)

// firstPagesRequest asks a node that has some shards for pages; see docs/format/owners.md.
type firstPagesRequest struct {
	Page  pageRequest  `json:"page"` // without owners
	Parts []listedPart `json:"parts"`
}

type listedPart struct {
	Shard  ident.ShardID  `json:"shard"`
	Owners []ident.UserID `json:"owners"`
}

// prefetch caches the first page of the next part, and those of the later parts on the same node.
func (w *walk) prefetch(ctx context.Context, template pageRequest) error {
	var shards []ident.ShardID
	candidates := w.parts[:min(len(w.parts), maxPrefetchParts)]
	for _, part := range candidates {
		if !part.tried {
			shards = append(shards, part.shard)
		}
	}
	node, held := w.reader.opts.Nodes.HolderOfMost(shards)
	if len(held) < 2 || w.cacheBytes > maxCacheBytes/2 {
		return nil
	}
	req := firstPagesRequest{Page: template}
	req.Page.Owners = nil
	for i := range candidates {
		if part := &candidates[i]; !part.tried && slices.Contains(held, part.shard) {
			part.tried, req.Parts = true, append(req.Parts, listedPart{part.shard, part.owners})
		}
	}
	ctx, cancel := context.WithTimeout(ctx, prefetchWait)
	defer cancel()
	fair.Pause(ctx) // waiting for another node is not running time
	// An error that lasts will come from the leader too. The pages before it are valid.
	pages, _ := w.reader.firstPages.On(ctx, node, req)
	for i := range min(len(pages), len(req.Parts)) {
		template.Owners = req.Parts[i].Owners
		key, err := pageKey(req.Parts[i].Shard, &template)
		if err == nil {
			err = w.cachePage(key, &pages[i])
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// serveFirstPages emits a page for each part in turn, until they have the size of one full page.
func (r *Reader) serveFirstPages(
	ctx context.Context, _ ident.ShardID, req firstPagesRequest, emit func(page) error,
) error {
	var shards []ident.ShardID
	for _, part := range req.Parts {
		shards = append(shards, part.Shard)
	}
	if err := r.opts.Log.Barrier(ctx, shards...); err != nil {
		return err
	}
	size := 0
	for _, part := range req.Parts {
		req.Page.Owners = part.Owners
		err := r.servePage(ctx, part.Shard, req.Page, func(p page) error {
			if size += p.size(); !r.opts.Log.Holds(part.Shard) { // the view may have had half of it
				return replica.NotHere(part.Shard)
			}
			return emit(p)
		})
		if err != nil || size >= pageBytes {
			return err
		}
	}
	return nil
}
