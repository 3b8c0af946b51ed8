package routing

import (
	"slices"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/internal/transport/contact"
)

// BrokenLinks counts, for each node, the running nodes that it can't greet or that can't greet it.
// Nodes without any are left out. A node is running if some other node hears from it.
func (t *Table) BrokenLinks() map[ident.NodeID]int {
	t.mu.RLock()
	defer t.mu.RUnlock()
	links, counts := t.failingLinksLocked(), make(map[ident.NodeID]int)
	for _, l := range links {
		if l.From < l.To || !slices.Contains(links, contact.Link{From: l.To, To: l.From}) {
			counts[l.From]++
			counts[l.To]++
		}
	}
	return counts
}

// failingLinksLocked returns the links on which a running node does not respond to greetings.
func (t *Table) failingLinksLocked() (links []contact.Link) {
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
	for from, silent := range silentTo {
		for to := range silent {
			if missedBy[to] < len(silentTo) {
				links = append(links, contact.Link{From: from, To: to})
			}
		}
	}
	return links
}
