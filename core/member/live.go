package member

import (
	"context"
	"sync"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/live"
)

// askTime is how long another node may take to list its live queries.
const askTime = time.Second

// LiveQueries returns the live queries that are open at the other nodes: those of an owner, or
// all for "". A node that is away is left out.
func (s *Self) LiveQueries(ctx context.Context, owner ident.UserID) (all []live.Info) {
	if s.AskLive == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, askTime)
	defer cancel()
	var mu sync.Mutex
	var wg sync.WaitGroup
	for _, n := range s.Holders(ident.SystemShard) {
		if n.ID == s.Node || !s.Answers(n.ID) {
			continue
		}
		wg.Go(func() {
			list, err := s.AskLive(ctx, n, owner)
			if err != nil {
				s.Logger.Debug("failed to list a node's live queries; omitting them",
					"node", n.ID, "error", err)
			}
			mu.Lock()
			defer mu.Unlock()
			all = append(all, list...)
		})
	}
	wg.Wait()
	return all
}
