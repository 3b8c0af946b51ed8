package engine

import (
	"context"
	"io"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/keyspace"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/activity"
	"github.com/kalamdb/kalamdb-go/core/auth"
	"github.com/kalamdb/kalamdb-go/core/backup"
	"github.com/kalamdb/kalamdb-go/core/cluster"
	"github.com/kalamdb/kalamdb-go/core/cold"
	"github.com/kalamdb/kalamdb-go/core/files"
	"github.com/kalamdb/kalamdb-go/core/owner"
	"github.com/kalamdb/kalamdb-go/core/remote"
	"github.com/kalamdb/kalamdb-go/core/replica"
	"github.com/kalamdb/kalamdb-go/core/schedule"
	"github.com/kalamdb/kalamdb-go/core/statement/flows"
	"github.com/kalamdb/kalamdb-go/core/storage"
	"github.com/kalamdb/kalamdb-go/live"
	"github.com/kalamdb/kalamdb-go/store/object"
)

// Execute runs the statements of a request; see exec.Executor.Run. In a cluster they run at a
// node that can run them.
func (e *Engine) Execute(ctx context.Context, id Identity, req Request, sink Sink) error {
	if id.Role == ident.RoleUser {
		if err := e.limits.Ask(id.Caller); err != nil {
			e.exec.Refuse(fault.CodeOf(err))
			return err
		}
	}
	if req.Session == nil && req.Remote != "" {
		e.sessions.Heard(id, req.Remote)
	}
	return e.route.Run(ctx, id, req, sink)
}

// Sockets has system.sessions list the WebSockets that f returns, beside the clients of Execute
// whose requests name a Remote and no Session.
func (e *Engine) Sockets(f func() []activity.Session) { e.sessions.Sockets(f) }

// NewSession returns a session, which keeps a transaction open between the
// requests of a connection. Its owner closes it before the engine.
func (e *Engine) NewSession() *Session { return e.exec.NewSession() }

// Subscribe opens a live query; see exec.Executor.Subscribe. In a cluster it is open at a node
// that has the rows, and goes on by itself when that changes.
func (e *Engine) Subscribe(ctx context.Context, id Identity, sub Subscription) (
	*live.Subscription, error,
) {
	return e.route.Subscribe(ctx, id, sub)
}

// Query runs one statement and reads its result whole. Parameters are nil,
// booleans, numbers, strings, []byte, time.Time or value.Value. It is meant
// for small results; Execute streams.
func (e *Engine) Query(ctx context.Context, id Identity, sql string, params ...any) (Table, error) {
	values, err := value.InferAll(params)
	if err != nil {
		return Table{}, err
	}
	var t Table
	err = e.Execute(ctx, id, Request{SQL: sql, Params: values}, func(r *Result) error {
		whole, err := r.Whole(ctx)
		t = Table(whole)
		return err
	})
	return t, err
}

// LiveQueries returns the live queries that are open at this node: those of an owner,
// or all for "".
func (e *Engine) LiveQueries(owner ident.UserID) []live.Info { return e.hub.List(owner) }

// TrimAudit removes rows of system.audit_log that are older than the
// retention. It is done from time to time without being asked.
func (e *Engine) TrimAudit(ctx context.Context) error { return e.retention.TrimAudit(ctx) }

// TrimHistory removes changes and overwritten versions that are older than the retention, and
// deleted rows that are older than theirs. It is done from time to time without being asked.
// Cursors from before are answered by a resync afterwards.
func (e *Engine) TrimHistory(ctx context.Context) error { return e.retention.TrimHistory(ctx) }

// EvictExpired removes the rows of stream tables that have expired, and their history. It is
// done from time to time without being asked.
func (e *Engine) EvictExpired(ctx context.Context) error { return e.retention.EvictExpired(ctx) }

// Auth returns the service that checks credentials.
func (e *Engine) Auth() *auth.Service { return e.auth }

// Owners returns what takes all that a user or group has as a whole.
func (e *Engine) Owners() *owner.Owners { return e.owners }

// Backups returns what makes and restores backups.
func (e *Engine) Backups() *backup.Backups { return e.backups }

// Flows returns what runs flows, nil for none.
func (e *Engine) Flows() flows.Flows {
	if f := e.flows.Load(); f != nil {
		return *f
	}
	return nil
}

// Files returns the files of users and groups.
func (e *Engine) Files() *files.Files { return e.files }

// Hub returns the hub of live queries.
func (e *Engine) Hub() *live.Hub { return e.hub }

// Dir returns the data directory, "" for Memory.
func (e *Engine) Dir() string { return e.db.Dir() }

// Size returns the bytes that the store takes on disk.
func (e *Engine) Size() (int64, error) { return e.db.Size() }

// StopJobs begins no more jobs and waits until ctx ends for those that run. It
// returns the names of those that it cut off then. They are taken up again when
// the engine is opened the next time, or have failed. It is called before Close,
// or not at all.
func (e *Engine) StopJobs(ctx context.Context) (cut []string, err error) {
	if e.jobs == nil {
		return nil, nil
	}
	records, err := e.jobs.Close(ctx)
	for _, r := range records {
		cut = append(cut, r.Name())
	}
	return cut, err
}

// RunningJobs returns how many jobs run now.
func (e *Engine) RunningJobs() int { return e.jobs.AtWork() }

// OnRevoked has f told of each user some of whose credentials from before are void now:
// the account was dropped, has another role or password, or was logged out. The live
// queries of the user end, unless other logins go on. f is not to block; Auth().Current
// tells which credentials are good.
func (e *Engine) OnRevoked(f func(ident.UserID)) { e.revoked.Store(&f) }

// Figures returns what is told of the engine, by name.
func (e *Engine) Figures() (all []Figure) {
	for _, f := range e.figures.All() {
		all = append(all, Figure(f))
	}
	return all
}

// Spreads tells how long statements, commits and syncs took.
func (e *Engine) Spreads() []Spread { return e.figures.Spreads() }

// Schedule has entries run beside the engine's own, until Close. system.schedules shows them.
func (e *Engine) Schedule(entries ...schedule.Entry) { e.schedule.Add(entries...) }

// Cold returns the cold tier, for work in the term in which this node works in the background.
func (e *Engine) Cold() *cold.Tier { return e.cold.Over(replica.As(e.log, e.self.Duty.Term())) }

// Flush moves the hot rows of a table to the cold tier: those of a user, or of all
// for "".
func (e *Engine) Flush(
	ctx context.Context, ns ident.NamespaceID, name ident.TableName, u ident.UserID,
) (cold.Report, error) {
	return e.Cold().FlushTable(ctx, ns, name, u)
}

// Compact rewrites all segments of a user's rows of a table into as few as they
// fit in; u is "" for a shared table.
func (e *Engine) Compact(
	ctx context.Context, ns ident.NamespaceID, name ident.TableName, u ident.UserID,
) (cold.Report, error) {
	return e.Cold().CompactTable(ctx, ns, name, u)
}

// SweepCold takes away the files of a table that nothing points to, and returns
// how many.
func (e *Engine) SweepCold(ctx context.Context, ns ident.NamespaceID, name ident.TableName) (
	deleted int, err error,
) {
	return e.Cold().SweepTable(ctx, ns, name)
}

// AcceptFile stores a file of the cold tier that another node sends.
func (e *Engine) AcceptFile(ctx context.Context, c cold.Copy, r io.Reader) error {
	return e.copies.Accept(ctx, c, r)
}

// LendFile returns a file of the cold tier for another node.
func (e *Engine) LendFile(ctx context.Context, id ident.StorageID, path string) (
	object.Reader, error,
) {
	return e.copies.Lend(ctx, id, path)
}

// FillCold gets the files that manifests of this node's shards name, and that it lacks,
// from other nodes. It returns how many it did not get, and why the last one. It is
// done from time to time without being asked.
func (e *Engine) FillCold(ctx context.Context) (missing int64, err error) {
	return e.copies.Fill(ctx)
}

// SweepOwn deletes the segments in this node's own storages that are older than before
// and that no manifest of its shards names. It is done from time to time without being
// asked.
func (e *Engine) SweepOwn(ctx context.Context, before time.Time) error {
	return e.copies.SweepOwn(ctx, before)
}

// Alarms returns what an operator should look at now. That of a full store names
// no storage.
func (e *Engine) Alarms() []storage.Alarm {
	alarms := e.storages.Alarms()
	if why, since := e.room.Full(); why != nil {
		alarms = append(alarms, storage.Alarm{Code: why.Code, Message: why.Message, Since: since})
	}
	return alarms
}

// ProbeStorages looks whether the storages that fail work again. It is done from
// time to time without being asked.
func (e *Engine) ProbeStorages(ctx context.Context) { e.storages.Probe(ctx) }

// Leads reports whether this node leads a shard, as far as it knows. A server alone
// leads all. Work in the background that one node does at a time belongs to the
// leader of the system group.
func (e *Engine) Leads(s ident.ShardID) bool { return replica.Leads(e.log, s) }

// OnLeader has f told, until cancel is called, when another node leads a shard. f is
// not to block.
func (e *Engine) OnLeader(f func(s ident.ShardID, node ident.NodeID, term uint64)) (
	cancel func(),
) {
	return e.self.OnLeader(f)
}

// InCluster reports whether the engine is a node of a cluster.
func (e *Engine) InCluster() bool { return e.opts.Cluster != nil }

// ClusterID returns the id of the cluster, "" for a server alone.
func (e *Engine) ClusterID() string { return e.self.ID() }

// NodeID returns the number of this node.
func (e *Engine) NodeID() ident.NodeID { return e.log.Node() }

// Leader returns the node that leads a shard and the term of that, 0 for unknown.
func (e *Engine) Leader(s ident.ShardID) (ident.NodeID, uint64) { return e.log.Leader(s) }

// Holds reports whether this node has a replica of a shard.
func (e *Engine) Holds(s ident.ShardID) bool { return e.log.Holds(s) }

// Holders returns the nodes that have a replica of a shard.
func (e *Engine) Holders(s ident.ShardID) []cluster.Node { return e.self.Holders(s) }

// LastShard returns the highest shard, that of shared tables. The first is the system
// group's.
func (e *Engine) LastShard() ident.ShardID { return keyspace.SharedShard(e.db.Shards()) }

// CaughtUp reports whether this node has what the leaders of its shards have, or did within the
// time that a statement waits for one; and whether it hears of the leader of the system group.
// It asks, and waits for up to a second. A server alone always has.
func (e *Engine) CaughtUp(ctx context.Context) bool { return e.self.CaughtUp(ctx) }

// Answers reports whether another node answers this one. One that was not asked yet is
// taken for one that does.
func (e *Engine) Answers(n ident.NodeID) bool { return e.self.Answers(n) }

// Leave ends the live queries that other nodes follow at this one; they go on elsewhere. It is
// called before the other nodes are cut off.
func (e *Engine) Leave() { e.route.Leave() }

// Answer does what another node asks of this one; see remote.Nodes.
func (e *Engine) Answer(
	ctx context.Context, c *remote.Call, send func(*remote.Step) error,
) error {
	return e.nodes.Answer(ctx, c, send)
}
