package shardfiles

import (
	"cmp"
	"context"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/job"
	"github.com/kalamdb/kalamdb-go/internal/text/units"
)

// ScrubJob is the kind of job that verifies and repairs every copy of every file.
const ScrubJob = "scrub"

// ScrubKind returns the definition of ScrubJob.
func (m *Manager) ScrubKind() job.Kind {
	return job.Kind{Name: ScrubJob, Resume: true, Run: m.scrub}
}

// scrub continues after an error, so that one node or file does not hide the state of the others.
func (m *Manager) scrub(ctx context.Context, w *job.Work) (failed error) {
	var all Status
	var checked, fromNodes, fromBackups int64
	for s := range m.dataShards {
		reports, err := m.scrubShard(ctx, s)
		if ctx.Err() != nil {
			return fault.From(ctx.Err())
		}
		failed = cmp.Or(failed, err)
		for _, r := range reports {
			checked += r.Checked
			fromNodes += r.FromNodes
			fromBackups += r.FromBackups
			failed = cmp.Or(failed, r.incomplete())
		}
		all = append(all, reports...)
		w.Say("%s checked, %d repaired from other nodes, %d from backups, %d lost",
			units.Count(checked, "file"), fromNodes, fromBackups, all.Lost())
	}
	m.poll(ctx)
	lost := all.LossError()
	if lost != nil && failed != nil {
		return fault.New(fault.Corruption, "%s; the scrub is also incomplete: %v",
			fault.From(lost).Message, failed)
	}
	return cmp.Or(lost, failed)
}

// scrubShard scrubs one replica at a time. The first also checks the shared storages.
func (m *Manager) scrubShard(ctx context.Context, s ident.ShardID) (reports Status, failed error) {
	nodes, _, err := m.Cluster.Replicas(s)
	if err != nil {
		return nil, err
	}
	if i := slices.Index(nodes, m.Log.Node()); i > 0 { // it also writes the backups
		nodes[0], nodes[i] = nodes[i], nodes[0]
	}
	for _, node := range nodes {
		r, err := m.checkOn(ctx, node,
			checkRequest{Shard: s, Verify: true, Scrub: true, Shared: len(reports) == 0})
		if failed = cmp.Or(failed, err); err == nil {
			reports = append(reports, r)
		}
	}
	// A backup in a folder is on one node only. Earlier replicas fetch what that one restored.
	for i := range reports {
		r := &reports[i]
		restoredLater := slices.ContainsFunc(reports[i+1:], func(r report) bool {
			return r.FromBackups > 0
		})
		if r.Missing == 0 || !restoredLater {
			continue
		}
		again, err := m.checkOn(ctx, r.Node,
			checkRequest{Shard: s, Verify: true, Scrub: true, Shared: i == 0})
		if failed = cmp.Or(failed, err); err == nil {
			again.FromNodes += r.FromNodes
			again.FromBackups += r.FromBackups
			*r = again
		}
	}
	return reports, failed
}
