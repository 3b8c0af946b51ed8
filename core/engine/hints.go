package engine

import "github.com/kalamdb/kalamdb-go/commons/ident"

// LeaderFor returns the node that runs an identity's requests at the lowest cost, and its
// Cluster.AdvertiseURL. That node leads the shard of the identity's group, or else of its user. It
// is 0 for a standalone engine, and if the leader is unknown or does not respond.
//
// This is only a hint: any node gives the same results.
func (e *Engine) LeaderFor(id Identity) (node ident.NodeID, url string) {
	if !e.InCluster() {
		return 0, ""
	}
	return e.self.Watch.Routes.Hint(e.db.Layout().Of(id.Owner()))
}

// countLoad counts a request for the shard to which hints send it. Leaders are spread by these
// counts.
func (e *Engine) countLoad(id Identity) {
	if e.InCluster() {
		e.self.Watch.Routes.CountRequest(e.db.Layout().Of(id.Owner()))
	}
}
