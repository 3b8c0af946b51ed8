package doctor

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/internal/text/units"
)

// zones checks that the cluster and each of its shards would survive the loss of a zone.
func zones(ctx context.Context, s *Server) (found []Finding, err error) {
	nodes, err := s.Query(ctx, "SELECT node, zone FROM system.nodes WHERE state = 'member'")
	if fault.Is(err, fault.ColumnNotFound) { // a server before release 0.4
		return nil, errNotApplicable
	} else if err != nil {
		return nil, err
	}
	zoneOf, sizes := make(map[string]string), make(map[string]int)
	for _, r := range nodes {
		if r[1] != "" {
			zoneOf[r[0]] = r[1]
			sizes[r[1]]++
		}
	}
	switch without := len(nodes) - len(zoneOf); {
	case len(zoneOf) == 0:
		return nil, errNotApplicable
	case without > 0:
		return []Finding{{Urgency: Soon,
			What: fmt.Sprintf("The zone of %s is not set.", units.Count(without, "node")),
			Do:   "Set cluster.zone on every node. See docs/operate/cluster.md#zones."}}, nil
	}
	for _, zone := range slices.Sorted(maps.Keys(sizes)) {
		if 2*sizes[zone] >= len(nodes) {
			found = append(found, Finding{Urgency: Hint,
				What: fmt.Sprintf("Zone %s has %d of the %d nodes, so the cluster stops if it fails.",
					zone, sizes[zone], len(nodes)),
				Do: "Spread the nodes evenly over three or more zones. See docs/operate/cluster.md#zones."})
		}
	}
	shards, err := s.Query(ctx,
		"SELECT shard, replicas FROM system.shards WHERE holds = 'users' AND state = 'ready'")
	crowded := 0
	for _, r := range shards {
		replicas, used := strings.Split(r[1], ", "), make(map[string]bool)
		for _, node := range replicas {
			used[zoneOf[node]] = true
		}
		if len(used) < min(len(replicas), len(sizes)) {
			crowded++
		}
	}
	if crowded > 0 {
		found = append(found, Finding{Urgency: Soon, SQL: "CLUSTER REBALANCE",
			What: fmt.Sprintf("Replicas of %s share a zone, although another zone has none.",
				units.Count(crowded, "shard")),
			Do: "Start the nodes that are down, finish any rolling upgrade, then move the replicas:"})
	}
	return found, err
}
