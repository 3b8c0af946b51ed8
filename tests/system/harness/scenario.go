package harness

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"

	"github.com/kalamdb/kalamdb-go/internal/testhook/failpoint"
)

// Replicas is the number of nodes that hold each shard of users.
const Replicas = 3

// Scenario describes one run. It is saved as JSON with a failure.
type Scenario struct {
	Seed      uint64   `json:"seed"`
	Nodes     int      `json:"nodes"`            // at the start; 1 is a single server
	Engine    string   `json:"engine,omitempty"` // storage.engine; "" is pebble
	Workloads []string `json:"workloads"`
	Faults    []Fault  `json:"faults"` // one for each phase
	// MySQLExact sets mysql.exact.
	MySQLExact bool `json:"mysql_exact,omitempty"`
	// Brief shortens outages to seconds, or to the time that the cluster needs to work around them.
	// A workload may then repeat its requests less often.
	Brief bool `json:"brief,omitempty"`

	// Shrink sets these for a workload that numbers its sequences and their steps.
	Only int   `json:"only,omitempty"` // the only sequence to run, from 1; 0 runs all
	Skip []int `json:"skip,omitempty"` // steps to leave out
}

// String returns a summary in one line.
func (s Scenario) String() string {
	return fmt.Sprintf("seed %d, %d nodes, %s, workloads %v, faults %v, mysql.exact %v", s.Seed,
		s.Nodes, cmp.Or(s.Engine, "pebble"), s.Workloads, s.Faults, s.MySQLExact)
}

// Validate checks the topology, the engine and the faults.
func (s Scenario) Validate() error {
	known := append(Faults(), None, KillRedis)
	for _, p := range failpoint.All() {
		known = append(known, At(p))
	}
	for _, f := range s.Faults {
		if !slices.Contains(known, f) {
			return fmt.Errorf("there is no fault %q; choose from %v", f, known)
		}
	}
	switch {
	case s.Nodes < 1 || len(s.Faults) == 0:
		return errors.New("a scenario needs a node and a fault, which may be none")
	case !slices.Contains([]string{"", "pebble", "badger", "redis"}, s.Engine):
		return fmt.Errorf("there is no engine %q; choose pebble, badger or redis", s.Engine)
	case s.Has(KillRedis) && s.Engine != "redis":
		return errors.New("the fault kill-redis needs the engine redis")
	case s.Has(syncFaults...) && s.Engine == "redis":
		return fmt.Errorf("the faults %v need an engine with a disk", syncFaults)
	case s.IsCluster() && s.Engine == "redis":
		return errors.New("the engine redis needs a single server")
	case s.MovesTime() && s.IsCluster():
		return fmt.Errorf("the fault clock-step needs a single server, or %d nodes from the start",
			Replicas)
	case s.Has(MoveLeader) && s.Nodes == 1:
		return errors.New("the fault move-leader needs more than one node")
	case s.HasOutage() && s.Nodes < Replicas:
		return fmt.Errorf("the faults %v need at least %d nodes", outageFaults(), Replicas)
	}
	return nil
}

// Rand returns a random source that depends only on the seed and the names.
func (s Scenario) Rand(names ...any) *rand.Rand {
	return rand.New(rand.NewChaCha8(sha256.Sum256(fmt.Appendln(nil, s.Seed, names))))
}

// Has reports whether the scenario has one of the faults. Failpoint matches every point.
func (s Scenario) Has(faults ...Fault) bool {
	return slices.ContainsFunc(s.Faults, func(f Fault) bool {
		return slices.Contains(faults, f) || slices.Contains(faults, f.kind())
	})
}

// IsCluster reports whether there is more than one node at any time.
func (s Scenario) IsCluster() bool { return s.Nodes > 1 || s.Has(membershipFaults...) }

// maxNodes returns an upper bound of the node numbers.
func (s Scenario) maxNodes() int {
	if !s.Has(membershipFaults...) {
		return s.Nodes
	}
	n := max(s.Nodes, Replicas)
	for _, f := range s.Faults {
		if slices.Contains(membershipFaults, f) {
			n++
		}
	}
	return n
}
