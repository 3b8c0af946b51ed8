package member

import (
	"context"
	"slices"
)

// storeZones stores the zones that the nodes report, and moves replicas to fit them.
func (a *Agent) storeZones(ctx context.Context, nodes []Node) error {
	if !a.updateZones(slices.Clone(nodes)) {
		return nil
	}
	return a.change(ctx, func(st *state) error {
		if a.updateZones(st.nodes) {
			replan(st.nodes, st.shards, a.Replicas)
		}
		return nil
	})
}

// updateZones gives members the zones that they report, and returns whether any has changed.
func (a *Agent) updateZones(nodes []Node) (changed bool) {
	if a.routes == nil {
		return false
	}
	for i, n := range nodes {
		zone, reported := a.routes.Zone(n.ID)
		if reported && zone != n.Zone && n.State != Leaving && n.State != Gone {
			nodes[i].Zone, changed = zone, true
		}
	}
	return changed
}
