package engine

import (
	"context"
	"io"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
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
	"github.com/kalamdb/kalamdb-go/internal/identity/principal"
	"github.com/kalamdb/kalamdb-go/internal/memory"
	"github.com/kalamdb/kalamdb-go/live"
	"github.com/kalamdb/kalamdb-go/store/object"
)

// Execute runs the statements of a request in order and passes each result to sink. A
// result's rows are valid only until sink returns. If a statement fails, the earlier
// ones remain committed unless they are part of the same transaction, and the
// *fault.Error has the number of the failed statement. In a cluster, statements are
// forwarded to a node that can run them.
func (e *Engine) Execute(ctx context.Context, id Identity, req Request, sink Sink) error {
	if id.Caller == principal.Visitor {
		return e.executeForVisitor(ctx, id, req, sink)
	}
	if req.Attached == nil { // a form was counted as an upload
		if err := e.CountRequest(id); err != nil && !req.Session.EndsTransaction(req.SQL) {
			e.exec.Refuse(fault.CodeOf(err))
			return err
		}
	}
	if req.Session == nil && req.Remote != "" {
		e.sessions.Heard(id, req.Remote)
	}
	e.countLoad(id)
	return e.route.Run(ctx, id, req, sink)
}

// CountRequest counts one request against UserLimits.Requests, or refuses it with
// RATE_LIMIT_EXCEEDED. Only the role user is limited. Execute and Subscribe call it; call it
// yourself before accepting an upload.
func (e *Engine) CountRequest(id Identity) error {
	if id.Role != ident.RoleUser {
		return nil
	}
	return e.limits.Ask(id.Caller)
}

// Sockets registers a function that returns the open WebSocket and MySQL connections.
// system.sessions lists them, together with the clients that call Execute with
// Request.Remote set and no Request.Session.
func (e *Engine) Sockets(f func() []activity.Session) { e.sessions.Sockets(f) }

// NewSession returns a session, which keeps a transaction open across the requests of a
// connection. Pass it in Request.Session, and close it before closing the engine.
func (e *Engine) NewSession() *Session { return e.exec.NewSession() }

// Subscribe starts a live query. It blocks only to compile the query; rows are read
// when the caller polls the subscription. The caller must close the subscription. In a
// cluster, the query runs on a node that has the rows, and resumes automatically if the
// rows move to another node.
func (e *Engine) Subscribe(ctx context.Context, id Identity, sub Subscription) (
	*live.Subscription, error,
) {
	if err := e.CountRequest(id); err != nil {
		return nil, err
	}
	return e.route.Subscribe(ctx, id, sub)
}

// Query runs one statement and returns its entire result. Each parameter must be nil, a
// boolean, a number, a string, a []byte, a time.Time or a value.Value. Query is meant
// for small results; use [Engine.Execute] to stream large ones.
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

// LiveQueries returns an owner's open live queries on this node, or all of this node's
// live queries if owner is "".
func (e *Engine) LiveQueries(owner ident.UserID) []live.Info { return e.hub.List(owner) }

// TrimAudit removes the rows of system.audit_log that are older than
// Options.AuditRetention. The engine also does this periodically.
func (e *Engine) TrimAudit(ctx context.Context) error { return e.retention.TrimAudit(ctx) }

// TrimHistory removes changes and overwritten row versions that are older than
// Options.HistoryRetention, and deleted rows that are past their own retention. A live
// query that resumes from an older cursor then gets a resync. The engine also does this
// periodically.
func (e *Engine) TrimHistory(ctx context.Context) error { return e.retention.TrimHistory(ctx) }

// EvictExpired removes the expired rows of stream tables, and their history. The engine
// also does this every Options.EvictInterval.
func (e *Engine) EvictExpired(ctx context.Context) error { return e.retention.EvictExpired(ctx) }

// Auth returns the service that checks credentials.
func (e *Engine) Auth() *auth.Service { return e.auth }

// Owners returns the service for operations on all of a user's or group's data, such as
// export, import and erasure.
func (e *Engine) Owners() *owner.Owners { return e.owners }

// Backups returns the service that creates and restores backups.
func (e *Engine) Backups() *backup.Backups { return e.backups }

// Flows returns the service that runs flows, or nil if Options.Flows is not set.
func (e *Engine) Flows() flows.Flows {
	if f := e.flows.Load(); f != nil {
		return *f
	}
	return nil
}

// Files returns the service that stores the files of users and groups.
func (e *Engine) Files() *files.Files { return e.files }

// Hub returns the hub that delivers changes to this node's live queries.
func (e *Engine) Hub() *live.Hub { return e.hub }

// MemoryBudget returns the budget that the server's protocols charge for their buffers.
func (e *Engine) MemoryBudget() *memory.Budget { return e.memory }

// Dir returns the data directory, or "" if the storage engine has none.
func (e *Engine) Dir() string { return e.db.Dir() }

// Size returns the size of the store on disk, in bytes.
func (e *Engine) Size() (int64, error) { return e.db.Size() }

// StopJobs stops starting jobs and waits for the running ones to finish. When ctx is
// done, it interrupts the remaining jobs and returns their names. An interrupted job
// either resumes when the engine is next opened or is marked as failed. StopJobs is
// optional; if you call it, call it before Close.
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

// RunningJobs returns the number of running jobs.
func (e *Engine) RunningJobs() int { return e.jobs.AtWork() }

// OnRevoked registers a function that is called when some or all of a user's
// credentials are revoked: the account was dropped, its role or password changed, or
// the user logged out. The user's live queries end, unless other logins remain valid. f
// must not block. Use Auth().Current to check whether an identity is still valid. If several
// functions are registered, all are called, in that order.
func (e *Engine) OnRevoked(f func(ident.UserID)) {
	for {
		var callbacks []func(ident.UserID)
		old := e.revoked.Load()
		if old != nil {
			callbacks = append(callbacks, *old...)
		}
		if callbacks = append(callbacks, f); e.revoked.CompareAndSwap(old, &callbacks) {
			return
		}
	}
}

// Figures returns the engine's current metrics, ordered by name.
func (e *Engine) Figures() (all []Figure) {
	for _, f := range e.figures.All() {
		all = append(all, Figure(f))
	}
	return all
}

// Spreads returns histograms of the durations of statements, commits and disk syncs.
func (e *Engine) Spreads() []Spread { return e.figures.Spreads() }

// Schedule adds periodic tasks, which run alongside the engine's own until Close. They
// are listed in system.schedules.
func (e *Engine) Schedule(entries ...schedule.Entry) { e.schedule.Add(entries...) }

// Cold returns the cold tier. In a cluster, the result is tied to the current term of
// this node's background work, so don't keep it across a change of leader.
func (e *Engine) Cold() *cold.Tier { return e.cold.Over(replica.As(e.log, e.self.Duty.Term())) }

// Flush moves user u's hot rows of a table to the cold tier. If u is "", it moves all
// of the table's hot rows.
func (e *Engine) Flush(
	ctx context.Context, ns ident.NamespaceID, name ident.TableName, u ident.UserID,
) (cold.Report, error) {
	return e.Cold().FlushTable(ctx, ns, name, u)
}

// Compact merges the segments that hold user u's rows of a table into as few segments
// as possible. For a shared table, u is "".
func (e *Engine) Compact(
	ctx context.Context, ns ident.NamespaceID, name ident.TableName, u ident.UserID,
) (cold.Report, error) {
	return e.Cold().CompactTable(ctx, ns, name, u)
}

// SweepCold deletes a table's cold files that are no longer referenced, and returns the
// number deleted.
func (e *Engine) SweepCold(ctx context.Context, ns ident.NamespaceID, name ident.TableName) (
	deleted int, err error,
) {
	return e.Cold().SweepTable(ctx, ns, name)
}

// AcceptFile stores a cold-tier file sent by another node.
func (e *Engine) AcceptFile(ctx context.Context, c cold.Copy, r io.Reader) error {
	return e.copies.Accept(ctx, c, r)
}

// LendFile opens a cold-tier file so that it can be sent to another node.
func (e *Engine) LendFile(ctx context.Context, id ident.StorageID, path string) (
	object.Reader, error,
) {
	return e.copies.Lend(ctx, id, path)
}

// FillCold fetches from other nodes the segments, uploads and exports of this
// node's shards that are missing here. It returns the number of files that it could not
// fetch, and the last error. The engine also does this periodically.
func (e *Engine) FillCold(ctx context.Context) (missing int64, err error) {
	return e.copies.Fill(ctx)
}

// SweepOwn deletes segments from this node's local storages if they are older than
// before and no manifest of any shard lists them. The engine also does this
// periodically.
func (e *Engine) SweepOwn(ctx context.Context, before time.Time) error {
	return e.copies.SweepOwn(ctx, before)
}

// Alarms returns the current problems that need an operator's attention. The alarm for
// a full store has an empty storage id.
func (e *Engine) Alarms() []storage.Alarm {
	alarms := e.storages.Alarms()
	if why, since := e.room.Full(); why != nil {
		alarms = append(alarms, storage.Alarm{Code: why.Code, Message: why.Message, Since: since})
	}
	return alarms
}

// ProbeStorages checks whether failing storages have recovered. The engine also does
// this periodically.
func (e *Engine) ProbeStorages(ctx context.Context) { e.storages.Probe(ctx) }

// Leads reports whether this node currently considers itself the leader of a shard. A
// standalone engine leads every shard. Background work that must run on only one node
// belongs on the leader of the system shard.
func (e *Engine) Leads(s ident.ShardID) bool { return replica.Leads(e.log, s) }

// OnLeader registers a function that is called whenever a shard's leader changes, until
// cancel is called. f must not block.
func (e *Engine) OnLeader(f func(s ident.ShardID, node ident.NodeID, term uint64)) (
	cancel func(),
) {
	return e.self.OnLeader(f)
}

// InCluster reports whether the engine is a node of a cluster.
func (e *Engine) InCluster() bool { return e.opts.Cluster != nil }

// ClusterID returns the cluster's id, or "" for a standalone engine.
func (e *Engine) ClusterID() string { return e.self.ID() }

// NodeID returns this node's id.
func (e *Engine) NodeID() ident.NodeID { return e.log.Node() }

// Leader returns a shard's leader and its term. The node is 0 if the leader is unknown.
// For a shard that this node does not hold, it is the leader that the replicas last reported.
func (e *Engine) Leader(s ident.ShardID) (ident.NodeID, uint64) {
	if !e.InCluster() {
		return e.log.Leader(s)
	}
	return e.self.Watch.Routes.Leader(s)
}

// Holds reports whether this node has a replica of a shard.
func (e *Engine) Holds(s ident.ShardID) bool { return e.log.Holds(s) }

// Holders returns the nodes that have a replica of a shard: the leader first, and those that don't
// respond last.
func (e *Engine) Holders(s ident.ShardID) []cluster.Node { return e.self.Holders(s) }

// LastShard returns the highest shard id. Until the first split, that is the shard of shared
// tables. The lowest is ident.SystemShard.
func (e *Engine) LastShard() ident.ShardID { return e.db.Layout().Last() }

// CaughtUp reports whether this node is in contact with the leader of the system shard,
// and has caught up with the leaders of its shards, either now or within the last
// Cluster.QuorumTimeout. It queries the leaders and waits up to one second. A
// standalone engine is always caught up.
func (e *Engine) CaughtUp(ctx context.Context) bool { return e.self.CaughtUp(ctx) }

// Answers reports whether another node is responding to this one. A node that has not
// been contacted yet counts as responding.
func (e *Engine) Answers(n ident.NodeID) bool { return e.self.Answers(n) }

// Leave ends the live queries that this node serves for other nodes, which resume them
// elsewhere, and the snapshots that their transactions read. During shutdown, call it before
// closing the connections to other nodes.
func (e *Engine) Leave() {
	if shards := e.remote.Load(); shards != nil {
		shards.Leave()
	}
	e.route.Leave()
	e.members.Leave()
}

// Answer handles a call from another node and passes each step of the response to send.
// See remote.Nodes.
func (e *Engine) Answer(
	ctx context.Context, c *remote.Call, send func(*remote.Step) error,
) error {
	return e.nodes.Answer(ctx, c, send)
}
