package routing

import (
	"time"

	"github.com/kalamdb/kalamdb-go/commons/ident"
)

// BrokenLinks counts, for each node, the running nodes that it can't greet or that can't greet it.
// Nodes without any are left out. A node is running if some other node hears from it.
func (t *Table) BrokenLinks() map[ident.NodeID]int {
	t.mu.RLock()
	defer t.mu.RUnlock()
	own := make(map[ident.NodeID]int64)
	silentTo := map[ident.NodeID]map[ident.NodeID]int64{t.opts.Self: own}
	for n, p := range t.peers {
		if !p.answers() {
			own[n] = 0
		}
		if p.report != nil && (p.answers() || time.Since(p.reportedAt) < reportedFor) {
			silentTo[n] = p.report.Silent
		}
	}
	missedBy := make(map[ident.NodeID]int)
	for _, silent := range silentTo {
		for n := range silent {
			missedBy[n]++
		}
	}
	counts := make(map[ident.NodeID]int)
	for from, silent := range silentTo {
		for to := range silent {
			_, mutual := silentTo[to][from]
			if running := missedBy[to] < len(silentTo); running && (!mutual || from < to) {
				counts[from]++
				counts[to]++
			}
		}
	}
	return counts
}
