package figures

import (
	"runtime"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/internal/upgrade"
	"github.com/kalamdb/kalamdb-go/core/replica"
)

func (s *Sources) process() []Figure {
	var mem runtime.MemStats
	runtime.ReadMemStats(&mem)
	var pending int64
	if !upgrade.Release06.IsStored(s.DB) {
		pending = 1
	}
	return process(int64(runtime.NumGoroutine()), int64(mem.HeapAlloc), pending,
		s.Now().Sub(s.Started))
}

func (s *Sources) statements() []Figure {
	all := slices.Concat(plans(s.Exec.Plans()), statements(s.Exec.Counts()),
		memoryBudget(s.Exec.Memory.Stats()),
		logins(s.Auth.FailedLogins()), liveQueries(int64(s.Hub.Len()), s.Hub.Total().Used()))
	for code, n := range s.Exec.Board.Failed() {
		all = append(all, statementErrors(code, n)...)
	}
	return all
}

func (s *Sources) stored() []Figure {
	all := stored(int64(s.DB.OpenViews()), int64(len(s.DB.Partitions())))
	if bytes, err := s.DB.Size(); err == nil {
		all = append(all, size(bytes)...)
	}
	if s.Disk != nil {
		all = append(all, disk(s.Disk.Free(), s.Disk.Total())...)
	}
	if log, ok := s.Log.(interface{ Figures() replica.Figures }); ok {
		all = append(all, commits(log.Figures())...)
	}
	if w, ok := s.DB.Work(); ok {
		all = append(all, storageEngine(w)...)
	}
	return all
}

// shards returns what this node has to tell of each shard.
func (s *Sources) shards() (all []Figure) {
	groups, inCluster := s.Log.(interface {
		Figures(ident.ShardID) replica.GroupFigures
	})
	for id := ident.SystemShard; id <= s.DB.Layout().Last(); id++ {
		all = append(all, shard(id, s.Log.Changes(id))...)
		if inCluster {
			g, leads := groups.Figures(id), int64(0)
			if g.Leader == s.Log.Node() {
				leads = 1
			}
			all = append(all, shardReplica(id, leads, g)...)
		}
	}
	return all
}

// cluster returns nothing for a single server.
func (s *Sources) cluster() []Figure {
	log, ok := s.Log.(interface{ Totals() replica.Totals })
	if !ok {
		return nil
	}
	return slices.Concat(members(int64(s.Watch.Away()), s.Watch.Apart(),
		int64(s.Machine.CommandVersion())),
		replicas(log.Totals()), forwards(s.Route.Sent()))
}

// storages returns what was done with each storage since the start.
func (s *Sources) storages() (all []Figure) {
	failing := int64(0)
	for _, f := range s.Storages.Figures() {
		all = append(all, oneStorage(f)...)
		if f.Failing {
			failing++
		}
	}
	return append(all, failingStorages(failing)...)
}
