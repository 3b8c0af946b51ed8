package shardfiles

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/internal/text/units"
)

// report is the result of checking one shard on one node; see docs/format/cluster.md.
type report struct {
	Node        ident.NodeID  `json:"node"`
	Shard       ident.ShardID `json:"shard"`
	Checked     int64         `json:"checked,omitempty"`
	FromNodes   int64         `json:"from_nodes,omitempty"`
	FromBackups int64         `json:"from_backups,omitempty"`
	Missing     int64         `json:"missing,omitempty"` // or damaged; includes Lost
	Lost        int64         `json:"lost,omitempty"`
	LostFrom    []string      `json:"lost_from,omitempty"` // tables and owners
	Error       string        `json:"error,omitempty"`     // of a file that is missing but not lost
	BackupError string        `json:"backup_error,omitempty"`
}

// incomplete returns an error if files are missing that another attempt may get.
func (r *report) incomplete() error {
	if r.Missing == r.Lost {
		return nil
	}
	return fault.New(fault.StorageUnavailable, "node %d lacks %s of shard %d, such as one of %s",
		r.Node, units.Count(r.Missing-r.Lost, "file"), r.Shard, r.Error)
}

func describe(table string, owner ident.UserID) string {
	if owner == "" {
		return table
	}
	if group, ok := owner.Group(); ok {
		return fmt.Sprintf("%s (group '%s')", table, group)
	}
	return fmt.Sprintf("%s (user '%s')", table, owner)
}

// maxNames bounds the tables and owners that a message names. The log has all.
const maxNames = 10

// addName adds a name to a set. It keeps one more than maxNames, to show that there are more.
func addName(names []string, name string) []string {
	if len(names) > maxNames || slices.Contains(names, name) {
		return names
	}
	return append(names, name)
}

func (m *Manager) publish(r report) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.local[r.Shard] = r
}

func (m *Manager) publishProgress(s ident.ShardID, missing int64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	r := m.local[s]
	r.Node, r.Shard, r.Missing = m.Log.Node(), s, max(missing, r.Lost)
	m.local[s] = r
}

// localReports returns the reports of this node's replicas that lack files, after an empty one
// that shows that the node has answered.
func (m *Manager) localReports(struct{}) []report {
	list := []report{{Node: m.Log.Node()}}
	for s := range m.dataShards {
		m.mu.Lock()
		r := m.local[s]
		m.mu.Unlock()
		if r.Missing > 0 && m.Log.Holds(s) {
			list = append(list, r)
		}
	}
	return list
}

// poll collects the reports of the other nodes, so that Status never waits for one.
func (m *Manager) poll(ctx context.Context) {
	others := Status(m.statuses.All(ctx, struct{}{})).where(func(r report) bool {
		return r.Node != m.Log.Node()
	})
	m.mu.Lock()
	defer m.mu.Unlock()
	m.others = others
}

// Status holds the latest reports of the nodes that respond.
type Status []report

// Status returns the current status. That of a nil Manager is empty.
func (m *Manager) Status() Status {
	if m == nil {
		return nil
	}
	local := m.localReports(struct{}{})
	m.mu.Lock()
	defer m.mu.Unlock()
	return append(local, m.others...)
}

func (st Status) where(keep func(report) bool) Status {
	return slices.DeleteFunc(slices.Clone(st), func(r report) bool { return !keep(r) })
}

// OfShard returns the status of one shard.
func (st Status) OfShard(s ident.ShardID) Status {
	return st.where(func(r report) bool { return r.Shard == s })
}

// OfNode returns the status of one node. It is empty if the node has not reported.
func (st Status) OfNode(n ident.NodeID) Status {
	return st.where(func(r report) bool { return r.Node == n })
}

// Missing returns the number of copies that are missing or damaged.
func (st Status) Missing() (n int64) {
	for _, r := range st {
		n += r.Missing
	}
	return n
}

// Lost returns the number of files of which no node has an intact copy.
func (st Status) Lost() (n int64) {
	byShard := make(map[ident.ShardID]int64) // all replicas report the same files
	for _, r := range st {
		byShard[r.Shard] = max(byShard[r.Shard], r.Lost)
	}
	for _, lost := range byShard {
		n += lost
	}
	return n
}

// LostFrom names the tables and owners of the lost files. It returns "" if there are none.
func (st Status) LostFrom() string {
	var names []string
	for _, r := range st {
		for _, name := range r.LostFrom {
			names = addName(names, name)
		}
	}
	if slices.Sort(names); len(names) > maxNames {
		names[maxNames] = "and others that the server's log names"
	}
	return strings.Join(names, ", ")
}

// LossError returns a CORRUPTION error if files are lost.
func (st Status) LossError() error {
	if st.Lost() == 0 {
		return nil
	}
	advice := "restore or delete the data; see docs/operate/monitoring.md#kalamdbfileslost"
	if failed := st.where(func(r report) bool { return r.BackupError != "" }); len(failed) > 0 {
		advice = "a repair from a backup failed (" + failed[0].BackupError + "); " + advice
	}
	return fault.New(fault.Corruption, "there is no intact copy of %s of %s; %s",
		units.Count(st.Lost(), "file"), st.LostFrom(), advice)
}
