package harness

// Gap is something that a cluster refuses or gets wrong once it has more nodes than replicas, or
// loses one for good.
type Gap string

// This is the one list of what six nodes can't do yet. To close a gap, delete its name; the
// compiler then shows the workloads that avoid it.
const (
	Backups Gap = "BACKUP and RESTORE"
)

// Lacks reports whether the scenario's cluster has a gap at any time.
func (s Scenario) Lacks(g Gap) bool {
	return s.maxNodes() > Replicas
}

// ReachesAllShards reports whether a statement can use the rows of any owner on any node, at all
// times. With more nodes than replicas, all of them must run release 0.4.
func (s Scenario) ReachesAllShards() bool { return s.maxNodes() <= Replicas || !s.Has(Release) }
