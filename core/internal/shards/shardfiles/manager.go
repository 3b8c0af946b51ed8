package shardfiles

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/internal/shards/routing"
	"github.com/kalamdb/kalamdb-go/core/remote"
	"github.com/kalamdb/kalamdb-go/core/schedule"
	"github.com/kalamdb/kalamdb-go/store"
)

// Cluster describes the nodes and their shards, as far as this node knows. A single server is a
// cluster of one.
type Cluster interface {
	// Replicas returns the nodes that have a vote in a shard, and those that should have one.
	Replicas(ident.ShardID) (voting, wanted []ident.NodeID, err error)
	Leaving(ident.NodeID) (bool, error)
	Answers(ident.NodeID) bool
}

// Config holds the dependencies of a Manager. All are required.
type Config struct {
	DB      *store.DB
	Log     remote.Log
	Nodes   *remote.Nodes
	Cluster Cluster
	Store   *Store
	// Standalone is true on a single server.
	Standalone bool
	// PerNode reports whether each node of a cluster has its own copy of a storage.
	PerNode func(ident.StorageID) (bool, error)
	// Indexes returns the records that name the files of a shard.
	Indexes func(ident.ShardID) []Index
	// CatchUp waits until the shard and the catalogue reflect all acknowledged writes.
	CatchUp func(context.Context, ident.ShardID) error
	// Backups returns the places in backups that may have a content.
	Backups func(context.Context, Checksum) ([]Opener, error)
	// Room returns an error if the disk of the storage `local` is too full for another copy.
	Room   func() error
	Now    func() time.Time
	Logger *slog.Logger
}

// Manager maintains this node's copies of files. It is safe for concurrent use.
type Manager struct {
	Config
	checks   *remote.Func[checkRequest, report]
	lists    *remote.Func[struct{}, Content]
	verifies *remote.Func[[]Content, bool]
	statuses *remote.Poll[struct{}, report]
	shards   routing.PerShard[shardState]

	mu     sync.Mutex
	local  map[ident.ShardID]report // of the last check, or the one in progress
	others []report                 // of other nodes, at the last poll
}

// shardState is what one check of a shard leaves for the next.
type shardState struct {
	// turn has a token while files are fetched or deleted. Its holder owns the other fields.
	turn chan struct{}
	// stalledSince is when checks began to wait for leaving nodes.
	stalledSince time.Time
}

// New returns a Manager. It must be called before the node answers other nodes.
func New(c Config) *Manager {
	m := &Manager{Config: c, local: make(map[ident.ShardID]report)}
	m.shards.New = func(ident.ShardID) *shardState { return &shardState{turn: make(chan struct{}, 1)} }
	m.checks = remote.New(c.Nodes, "check files", m.serveCheck)
	m.lists = remote.New(c.Nodes, "list files", m.serveList)
	m.verifies = remote.New(c.Nodes, "verify files", m.serveVerify)
	m.statuses = remote.NewPoll(c.Nodes, "file status", m.localReports)
	return m
}

// Entries returns the periodic tasks of every node.
func (m *Manager) Entries() []schedule.Entry {
	fill := schedule.Entry{Name: "get missing files", Times: schedule.Every(5 * time.Minute),
		First: schedule.AtOnce, Retry: 15 * time.Second, Run: m.FillAll}
	if m.Standalone {
		fill.Name, fill.Retry = "recheck lost files", 0
		return []schedule.Entry{fill}
	}
	return []schedule.Entry{fill,
		{Name: "send missed files", Times: schedule.Every(5 * time.Second), Run: m.fillMissed},
		{Name: "count missing files", Times: schedule.Every(5 * time.Second),
			Run: func(ctx context.Context) error { m.poll(ctx); return nil }},
		{Name: "delete files of other nodes' shards", Times: schedule.Every(6 * time.Hour),
			First: time.Hour, Run: m.DeleteSurplus},
	}
}

// dataShards yields the shards that can have files.
func (m *Manager) dataShards(yield func(ident.ShardID) bool) {
	for s := ident.SystemShard + 1; s <= m.DB.Layout().Last(); s++ {
		if !yield(s) {
			return
		}
	}
}

// inTurn calls f while no other call fetches or deletes files of the shard.
func (m *Manager) inTurn(ctx context.Context, s ident.ShardID, f func(*shardState) error) error {
	state := m.shards.Of(s)
	select {
	case state.turn <- struct{}{}:
		defer func() { <-state.turn }()
		return f(state)
	case <-ctx.Done():
		return fault.From(ctx.Err())
	}
}

// FillAll fetches the files that this node's replicas lack. Lost files are no error; see Status.
func (m *Manager) FillAll(ctx context.Context) (first error) {
	for s := range m.dataShards {
		if m.Standalone && m.Status().OfShard(s).Missing() == 0 {
			if damaged, err := loadDamaged(m.DB, s); len(damaged) == 0 { // nor before a restart
				first = cmp.Or(first, err)
				continue
			}
		}
		votes, err := m.votesIn(s)
		if votes {
			r, failed := m.check(ctx, checkRequest{Shard: s})
			if votes, err = m.votesIn(s); votes { // else the shard has just moved away
				err = cmp.Or(failed, r.incomplete())
			}
		}
		first = cmp.Or(first, err)
	}
	return first
}

func (m *Manager) votesIn(s ident.ShardID) (bool, error) {
	voting, _, err := m.Cluster.Replicas(s)
	return slices.Contains(voting, m.Log.Node()), err
}

// Fetch returns nil once this node has a verified copy of each file of a shard that is not lost.
func (m *Manager) Fetch(ctx context.Context, s ident.ShardID) error {
	r, err := m.check(ctx, checkRequest{Shard: s, Verify: true})
	return cmp.Or(err, r.incomplete())
}

// Confirm has the given replicas fetch the files of a shard, and returns nil if they then have all
// that are not lost. A minority is excused if it is down.
func (m *Manager) Confirm(ctx context.Context, s ident.ShardID, nodes []ident.NodeID) error {
	errs := make([]error, len(nodes))
	var wg sync.WaitGroup
	for i, node := range nodes {
		wg.Go(func() {
			// An only replica will have no other node to repair damage from.
			r, err := m.checkOn(ctx, node, checkRequest{Shard: s, Verify: len(nodes) == 1})
			errs[i] = cmp.Or(err, r.incomplete())
		})
	}
	wg.Wait()
	confirmed := 0
	for i, err := range errs {
		switch {
		case err == nil:
			confirmed++
		case m.Cluster.Answers(nodes[i]):
			return err
		}
	}
	if 2*confirmed > len(nodes) {
		return nil
	}
	return fault.New(fault.StorageUnavailable, "only %d of the %d replicas of shard %d have "+
		"confirmed their files: %v", confirmed, len(nodes), s, errors.Join(errs...))
}

func errNotResponding(node ident.NodeID) error {
	return fault.New(fault.StorageUnavailable, "node %d is not responding; start or replace it", node)
}

func (m *Manager) checkOn(ctx context.Context, node ident.NodeID, req checkRequest) (
	report, error,
) {
	if !m.Cluster.Answers(node) {
		return report{}, errNotResponding(node)
	}
	list, err := m.checks.On(ctx, node, req)
	if err != nil {
		return report{}, err
	}
	if len(list) != 1 {
		return report{}, fault.New(fault.Internal, "node %d returned %d reports, expected one",
			node, len(list))
	}
	return list[0], nil
}

func (m *Manager) serveCheck(
	ctx context.Context, _ ident.ShardID, req checkRequest, emit func(report) error,
) error {
	if req.Shard > m.DB.LastShard() {
		return fault.New(fault.InvalidParameter, "there is no shard %d", req.Shard)
	}
	r, err := m.check(ctx, req)
	if err != nil {
		return err
	}
	return emit(r)
}
