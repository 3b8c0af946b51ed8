package routing

import (
	"cmp"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/internal/transport/contact"
)

// Faults returns the faults between running nodes. A link must have been failing for several
// seconds, because the nodes notice at different times that one has stopped or started.
func (t *Table) Faults() contact.Faults {
	f := contact.Faults{CutOff: t.CutOff() != nil}
	for s := ident.SystemShard; s <= t.opts.LastShard(); s++ {
		for _, n := range t.voters(s) {
			if t.Stalled(n.ID, s) {
				f.Stalled = append(f.Stalled, contact.Replica{Shard: s, Node: n.ID})
			}
		}
	}
	t.mu.RLock()
	defer t.mu.RUnlock()
	for link, checks := range t.linkChecks {
		if checks >= lostAfter {
			f.BrokenLinks = append(f.BrokenLinks, link)
		}
	}
	slices.SortFunc(f.BrokenLinks, func(a, b contact.Link) int {
		return cmp.Or(cmp.Compare(a.From, b.From), cmp.Compare(a.To, b.To))
	})
	return f
}
