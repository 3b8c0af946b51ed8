package servertest

import "testing"

// watchedDirs calls beforeRemoval just before each of its temporary directories is removed.
type watchedDirs struct {
	testing.TB
	beforeRemoval func()
}

func (w watchedDirs) TempDir() string {
	dir := w.TB.TempDir()
	w.Cleanup(w.beforeRemoval)
	return dir
}

func TestStartNodes_stopsNodesBeforeRemovingData_system(t *testing.T) {
	var nodes []*Server
	nodes = StartNodes(watchedDirs{t, func() {
		for i, node := range nodes {
			select {
			case <-node.ended:
			default:
				t.Errorf("node %d is still running when its directory is removed", i+1)
			}
		}
	}}, 1, "KALAMDB_CLUSTER_REPLICAS=1")
}
