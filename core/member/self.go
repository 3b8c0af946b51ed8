package member

import (
	"cmp"
	"context"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/keyspace"
	"github.com/kalamdb/kalamdb-go/core/apply"
	"github.com/kalamdb/kalamdb-go/core/cluster"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/core/internal/shards/routing"
	"github.com/kalamdb/kalamdb-go/core/replica"
	"github.com/kalamdb/kalamdb-go/core/system"
	"github.com/kalamdb/kalamdb-go/internal/testhook/failpoint"
	"github.com/kalamdb/kalamdb-go/internal/timeguard"
	"github.com/kalamdb/kalamdb-go/live"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/store"
)

// Log is the log of a node of a cluster; see raft.Log.
type Log interface {
	replica.Log
	Groups
	Follows() []ident.ShardID
	Totals() replica.Totals
	Coordinator() *replica.Coordinator
	// For CHECK CLUSTER and CLUSTER SNAPSHOT.
	Mark(ctx context.Context, s ident.ShardID) (id uint64, err error)
	Digest(ctx context.Context, s ident.ShardID, mark uint64, wait time.Duration,
		names ...keyspace.Name) (replica.Digest, error)
	Cut(ctx context.Context, s ident.ShardID, keep uint64) (replica.Cut, error)
	Reached(ctx context.Context) (map[ident.ShardID]uint64, error)
	Renew(ctx context.Context, upTo map[ident.ShardID]uint64) (removed uint64, err error)
	// Finish applies all that the log of a cluster that is no more has, and returns the shards
	// of which this node has no whole replica.
	Finish(ctx context.Context) (without []ident.ShardID, err error)
}

// AskLive asks a node for the live queries that are open there: those of an owner, or all for "".
type AskLive func(context.Context, cluster.Node, ident.UserID) ([]live.Info, error)

// Config is how this server is a node of a cluster; see engine.Cluster.
type Config struct {
	Node                          ident.NodeID
	Nodes                         []cluster.Node
	Join                          bool
	Listen, Release               string
	Credentials                   *cluster.Credentials
	Sealer                        *cluster.Sealer
	Replicas                      int
	MaxClockOffset, QuorumTimeout time.Duration
	Greet                         cluster.Greet
	Met                           func(*cluster.Member)
	Failed                        func(error)
	AskLive                       AskLive
	Reads                         command.Version
	Now                           func() time.Time
	Logger                        *slog.Logger

	// Tick is the unit of the cluster's timers; 0 means 100 ms. A starting node greets the others
	// every 5 ticks, and a running one every 20. A node takes the next step in moving replicas
	// and leaders every 10 ticks, and repeats a request to lead a shard after 100. Raft sends
	// a heartbeat every 2 ticks and elects a new leader after 8 to 16 without one, but its tick is
	// at least 50 ms. Timeouts do not depend on Tick.
	Tick time.Duration

	Zone         string
	ReplaceAfter time.Duration
	NoReadLeases bool
	AdvertiseURL string
}

const (
	defaultTick = 100 * time.Millisecond
	// minRaftTick keeps a slow fsync or a busy processor from looking like a dead leader.
	minRaftTick = 50 * time.Millisecond
)

// ticks returns the duration of n ticks.
func (c *Config) ticks(n time.Duration) time.Duration {
	return n * cmp.Or(c.Tick, failpoint.Tick(), defaultTick)
}

// Self is this server among the nodes of its cluster: it meets them, opens the log that they
// share, and knows who leads and who has a shard. The zero Self is a server alone. It is safe
// for concurrent use once it is started, and has no goroutine of its own; its owner runs what
// Begin returns.
type Self struct {
	Config
	DB    *store.DB
	Guard *timeguard.Guard // gets the clocks of the other nodes, unless it is nil
	Log   Log              // nil for a server alone, as are Book and Watch
	Book  *Book            // see Read
	Watch *Watch           // likewise
	Duty  Duty
	Files replicaFiles // see Agent.Files; set before Begin
	// RepairShard brings a recovered shard up to date with the others, except for those that it
	// returns because they are unavailable. Set it before Begin.
	RepairShard func(context.Context, ident.ShardID) (skipped []ident.ShardID, err error)
	// AskForSystemShard asks its leader to make this node the next one. It is called until the
	// node leads; after an error, the node takes over without asking. Set it before Begin.
	AskForSystemShard func(context.Context) error
	// Drain asks a node to finish its writes to a shard; see raft.Log.Drain. Set it before Begin.
	Drain func(context.Context, ident.ShardID, ident.NodeID) error

	routes   *routing.Table
	greetNow chan struct{} // see Watch.greetNow
	member   *cluster.Member
	failOnce sync.Once

	mu   sync.Mutex
	next int
	told map[int]func(ident.ShardID, ident.NodeID, uint64)
}

// Meet finds out whether this node belongs to its cluster.
func (s *Self) Meet(ctx context.Context) (err error) {
	s.countClocks()
	s.greetNow = make(chan struct{}, 1)
	s.routes = routing.New(ctx, routing.Options{
		Self: s.Node, Zone: s.Zone, LastShard: s.DB.LastShard,
		MaxClockOffset: s.MaxClockOffset, Configured: s.Nodes, Load: s.startupBook().placement,
		URL: s.AdvertiseURL, LoadWindow: s.ticks(10 * balanceLooks),
	})
	s.member, err = cluster.NewMember(cluster.Setup{
		Dir: s.DB.Dir(), Directory: s.DB.ID(), Used: len(s.DB.Partitions()) > 0, Node: s.Node,
		Nodes: s.Nodes, Join: s.Join, Shards: s.DB.Shards(), Release: s.Release,
		Commands: int(s.Reads), Barrier: s.storedBarrier, MaxClockOffset: s.MaxClockOffset,
		Now: s.wallClock(), NewID: cluster.NewID, Logger: s.Logger, MeetEvery: s.ticks(5),
		ListenFirst: s.ticks(50), OnRejected: s.fail, Routes: s.routes, Guard: s.Guard,
	})
	if err != nil {
		return err
	}
	if s.Met != nil {
		s.Met(s.member)
	}
	restarted := s.ID() != ""
	if err := s.member.Meet(ctx, s.Greet); err != nil || !restarted {
		return err
	}
	if err := s.greetStoredMembers(ctx); err != nil {
		return err
	}
	return s.awaitReleases(ctx)
}

// storedBarrier returns the newest format of commands that may be in the log, 0 when it
// can't be read: whoever needs it finds that out.
func (s *Self) storedBarrier() int {
	v, err := apply.StoredBarrier(s.DB)
	if err != nil {
		return 0
	}
	return int(v)
}

// Open has open start the log, with o filled in, and waits until this node has what the system
// group has.
func (s *Self) Open(ctx context.Context, o replica.GroupOptions,
	open func(replica.GroupOptions) (Log, error),
) (err error) {
	self, ok := cluster.Find(s.Nodes, s.Node)
	if !ok {
		return fault.New(fault.InvalidParameter, "node %d is not listed in cluster.nodes", s.Node)
	}
	members := make(replica.Members, len(s.Nodes))
	for _, n := range s.Nodes {
		members[n.ID] = n.Raft
	}
	o.Groups = make(map[ident.ShardID]replica.Members)
	for g := ident.SystemShard; !s.Join && g <= s.DB.LastShard(); g++ {
		// The Agent starts the shards of splits, except those of a server that founds a cluster.
		if g <= s.DB.Layout().Shared() || len(members) == 1 && s.hasData(g) {
			o.Groups[g] = members
		}
	}
	s.Duty.turns = make(chan struct{}, 1)
	o.Node, o.Cluster, o.Listen, o.Advertise = s.Node, cluster.LogID(s.ID()), s.Listen, self.Raft
	o.Dir, o.Timeout = cluster.LogDir(s.DB.Dir()), s.QuorumTimeout
	o.RTT, o.SnapshotEntries = max(s.ticks(1), minRaftTick), failpoint.LogEntries()
	o.TLS = replica.GroupTLS{Server: s.Credentials.Server(), Client: s.Credentials.ClientAt}
	o.OnLeader, o.OnFailed, o.Logger = s.led, s.fail, s.Logger
	o.NoReadLeases = s.NoReadLeases
	o.OnLostEntries, o.Rejected = s.member.RejectOlderCopy, s.member.Rejected
	s.connectRoutes(&o)
	defer func() { err = cmp.Or(s.member.Rejected(), err) }()
	if s.Log, err = open(o); err != nil {
		return err
	}
	s.routes.UseLog(s.Log)
	if s.Join && s.Log.Figures(ident.SystemShard).Replica == 0 {
		err := s.Log.StartGroup(ident.SystemShard, replica.FirstReplica(s.Node), false)
		if err != nil {
			return err
		}
	}
	if err := s.awaitSystemShard(ctx); err != nil {
		return err
	}
	if err := s.decideTime(ctx); err != nil {
		return err
	}
	return s.awaitReleases(ctx)
}

// connectRoutes lets the log consult the routing table, and invalidate it.
func (s *Self) connectRoutes(o *replica.GroupOptions) {
	o.FromSnapshot = s.member.FromSnapshot()
	o.Lost, o.Recovery, o.Stalled = s.routes.Lost, s.routes.Recovery, s.routes.StaysStalled
	nodes, shards := catalog.KeptNodes.Table().ID, catalog.KeptShards.Table().ID
	publish, installed := o.Publish, o.OnInstalled
	o.Publish = func(shard ident.ShardID, applied clock.Seq, changes []live.Change) {
		for i := 0; shard == ident.SystemShard && i < len(changes); i++ {
			if table := changes[i].Table; table == nodes || table == shards {
				s.routes.Invalidate()
			}
		}
		if publish != nil {
			publish(shard, applied, changes)
		}
	}
	o.OnInstalled = func(shard ident.ShardID) {
		s.routes.Invalidate()
		if installed != nil {
			installed(shard)
		}
	}
}

// Read begins to read what is kept of the nodes and their shards.
func (s *Self) Read(tables *system.Tables) {
	s.Book = &Book{Tables: tables, Replicas: s.Replicas, Now: s.Now}
	s.Watch = s.newWatch(s.Book, s.Logger)
	s.Watch.Routes, s.Watch.greetNow, s.Watch.beforeRound = s.routes, s.greetNow, s.stampSaver()
}

// resolveEvery is how often it is looked for transactions over several shards whose
// coordinator is gone.
const resolveEvery = time.Second

// Begin returns what a node does beside requests, until its context ends.
func (s *Self) Begin(jobs Jobs, recover func(context.Context) error) []func(context.Context) {
	s.Duty.Log, s.Duty.Jobs, s.Duty.Recover, s.Duty.Logger = s.Log, jobs, recover, s.Logger
	s.Duty.clock = s.Book.Clock
	agent := &Agent{
		Book: s.Book, Groups: s.Log, Logger: s.Logger, Every: s.ticks(10), Files: s.Files,
		routes: s.routes, replaceAfter: s.ReplaceAfter, recoverShard: s.recoverShard,
		askForSystemShard: s.AskForSystemShard, repairShard: s.RepairShard, drain: s.Drain,
	}
	if !s.Join {
		for _, n := range s.Nodes {
			agent.Founders = append(agent.Founders, Node{ID: n.ID, Raft: n.Raft, API: n.API})
		}
	}
	coordinate := func(ctx context.Context) { s.Log.Coordinator().Run(ctx, resolveEvery, s.Logger) }
	return []func(context.Context){s.Duty.Serve, agent.Serve, s.Watch.Serve, coordinate}
}

// ID returns the id of the cluster, "" for a server alone.
func (s *Self) ID() string {
	if s.member == nil {
		return ""
	}
	return s.member.ID()
}

// FormerIDs returns the ids that the database had before: of clusters that it was taken out of,
// and in a cluster those of the nodes' directories, one of which may have been a single server.
func (s *Self) FormerIDs() (ids []string, err error) {
	if dir := s.DB.Dir(); dir != "" {
		record, err := cluster.ReadRecord(dir)
		if err != nil {
			return nil, err
		}
		ids = append(record.Was, slices.Sorted(maps.Values(record.Peers))...)
	}
	if s.member != nil {
		ids = append(ids, s.DB.ID())
	}
	return ids, nil
}

// Holders returns the nodes that have a replica of a shard: all that are configured, before the
// members are known, and none for a server alone. The leader comes first, and the nodes that don't
// respond last.
func (s *Self) Holders(shard ident.ShardID) []cluster.Node {
	if s.routes == nil {
		return slices.Clone(s.Nodes)
	}
	return s.routes.Holders(shard)
}

// Answers reports whether another node answers this one. One that was not asked yet is
// taken for one that does.
func (s *Self) Answers(n ident.NodeID) bool { return s.routes == nil || s.routes.Answers(n) }

// CaughtUp reports whether this node has what the leaders of its shards have, or did within the
// time that a statement waits for one; and whether it hears of the leader of the system group.
// It asks, and waits for up to a second. A server alone always has.
//
// A shard that has lost its majority does not count: no other node could serve it either. A node
// whose clock is outvoted has never caught up.
func (s *Self) CaughtUp(ctx context.Context) bool {
	if s.Log == nil {
		return true
	}
	if s.member != nil && s.member.Rejected() != nil || s.outvoted() != nil {
		return false
	}
	follows := slices.DeleteFunc(s.follows(), s.routes.Down)
	stalled := func(shard ident.ShardID) bool { return s.routes.Stalled(s.Node, shard) }
	return s.routes.CutOff() == nil && !slices.ContainsFunc(follows, stalled) &&
		caughtUp(ctx, s.Log, follows, s.QuorumTimeout)
}

// follows is Log.Follows, with the shared shard also if this node has it without a vote.
func (s *Self) follows() []ident.ShardID {
	list := s.Log.Follows()
	if s.DB == nil {
		return list
	}
	shared := s.DB.Layout().Shared()
	_, complete := cluster.Find(s.Holders(shared), s.Node)
	if complete && s.Log.Holds(shared) && !replica.Leads(s.Log, shared) &&
		!slices.Contains(list, shared) {
		list = append(list, shared)
	}
	return list
}

// OnLeader has f told, until cancel is called, when another node leads a shard. f is not to
// block.
func (s *Self) OnLeader(f func(s ident.ShardID, node ident.NodeID, term uint64)) (
	cancel func(),
) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.next++
	key := s.next
	if s.told == nil {
		s.told = make(map[int]func(ident.ShardID, ident.NodeID, uint64))
	}
	s.told[key] = f
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.told, key)
	}
}

// led is told when another node leads a shard.
func (s *Self) led(shard ident.ShardID, node ident.NodeID, term uint64) {
	s.mu.Lock()
	told := make([]func(ident.ShardID, ident.NodeID, uint64), 0, len(s.told))
	for _, f := range s.told {
		told = append(told, f)
	}
	s.mu.Unlock()
	if shard == ident.SystemShard {
		s.Logger.Info("the leader of the system shard changed", "node", node, "term", term)
	}
	s.Duty.led(shard, node, term)
	if node == s.Node { // the nodes without a replica learn of it from greetings
		startRound(s.greetNow)
	}
	for _, f := range told {
		f(shard, node, term)
	}
}
