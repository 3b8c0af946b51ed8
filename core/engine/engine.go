// Package engine runs KalamDB inside a Go program: SQL and live queries on a data
// directory, without a server.
//
//	db, err := engine.Open("data", engine.Options{})
//	if err != nil {
//		return err
//	}
//	defer db.Close()
//	alice := engine.Identity{Caller: "alice", Role: ident.RoleUser}
//	table, err := db.Query(ctx, alice, "SELECT * FROM chat.messages WHERE id = $1", 7)
//
// A live query is a loop:
//
//	for change, err := range db.Watch(ctx, alice, "SELECT content FROM chat.messages") {
//		if err != nil {
//			return err
//		}
//		for _, row := range change.Rows {
//			fmt.Println(change.Type, row[0].Text())
//		}
//	}
//
// Start with [Open] and the methods that [Engine] lists. Each call takes the caller's
// [Identity]. The engine trusts this identity and checks its permissions, so
// authenticating users is up to your program. Failed statements return a *fault.Error
// with the same codes as the HTTP API.
//
// With the build tag kalamdb_lean, the engine supports a single node with Pebble or
// Memory and local storages. It does not link the libraries for clusters, cloud
// storage, Badger and Redis.
package engine

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/kalamdb/kalamdb-go/core/backend"
	"github.com/kalamdb/kalamdb-go/core/cluster"
	"github.com/kalamdb/kalamdb-go/core/exec"
	"github.com/kalamdb/kalamdb-go/core/figures"
	"github.com/kalamdb/kalamdb-go/core/internal/issuer"
	"github.com/kalamdb/kalamdb-go/core/internal/wiring"
	"github.com/kalamdb/kalamdb-go/core/recovery"
	"github.com/kalamdb/kalamdb-go/core/session"
	"github.com/kalamdb/kalamdb-go/internal/memory"
	sqlengine "github.com/kalamdb/kalamdb-go/sql/engine"
)

// Aliases for types of other packages, so that a program needs to import only this one.
type (
	// Identity is the caller of a request. Set Caller to a user id, and Role to ident.RoleUser, or
	// to ident.RoleDBA for schema changes. Group selects a group's rows instead of the user's own.
	Identity = session.Identity
	// Request holds SQL statements. Set SQL and Params, or Batch, which Atomic makes a transaction.
	// Namespace resolves unqualified table names, and RequestID makes a retry safe.
	Request = exec.Request
	// Query is one statement of Request.Batch, with its own parameters.
	Query = exec.Query
	// Result is the result of one statement: Columns and Rows, or the number of Affected rows. Its
	// rows are valid only until the Sink returns.
	Result = exec.Result
	// Sink receives the results of a request in order. Returning an error ends the request.
	Sink = exec.Sink
	// Subscription describes the live query that [Engine.Subscribe] starts. Set SQL, Params and
	// Notify, which is called when there are messages to poll, and must not block.
	Subscription = exec.Subscription
	// Session keeps a transaction open across requests. See [Engine.NewSession].
	Session = exec.Session
	// SQLOptions configures the query engine. It is the type of Options.SQL.
	SQLOptions = sqlengine.Options
	// MemoryLimits has the fields Total, User and UserLive: the bytes of memory for all users, for
	// one user, and for one user's live queries. 0 means no limit.
	MemoryLimits = memory.Limits
)

// Table is the entire result of [Engine.Query]: Columns and Rows, or the number of Affected rows.
type Table exec.Table

// Figure is a metric of the running engine. It also appears as a row of system.stats.
type Figure figures.Figure

// Label is a name and value that distinguishes metrics with the same name.
type Label = figures.Label

// Spread is a histogram of durations, such as those of commits.
type Spread = figures.Spread

// Engine is an open database. Create one with [Open]. Most programs need only these methods:
//
//   - [Engine.Query] runs a statement, and returns its whole result.
//   - [Engine.Watch] runs a live query.
//   - [Engine.Execute] streams large results, and runs batches and transactions.
//   - [Engine.NewSession] keeps a transaction open across calls of Execute.
//   - [Engine.Subscribe] runs a live query with pages and cursors.
//   - [Engine.Health] reports a broken or hanging disk.
//   - [Engine.Close] waits for the engine's goroutines, and releases the data directory, which
//     only one process at a time can open.
//
// The other methods exist for kalamdb-server. An Engine is safe for concurrent use.
type Engine struct {
	opts   Options
	wiring wiring.Services

	// Each subject declares and opens its services in its own file.
	storeServices
	healthServices
	clusterServices
	accountServices
	groupServices
	fileServices
	ownerServices
	limitServices
	integrationServices
	requestServices
	flowServices
	monitoringServices
	backgroundServices

	once sync.Once
	err  error // of Close
}

// Open opens the database in dir, creating it if dir is missing or empty. For Memory
// and Redis, dir must be "". Open returns when the engine is ready to run statements.
// If the directory is incompatible with the options, Open returns a *fault.Error and
// leaves the directory unchanged.
func Open(dir string, opts Options) (*Engine, error) {
	opts = opts.withDefaults()
	if opts.Cluster == nil && dir != "" {
		if err := cluster.CheckAlone(dir); err != nil {
			return nil, err
		}
	}
	e := &Engine{opts: opts}
	issuers, err := issuer.New(context.Background(), issuer.Options{
		Issuers: opts.Issuers, Leeway: opts.IssuerLeeway, Logger: opts.Logger,
		Now: func() time.Time { return e.opts.Now() }, // see openGuard
	})
	if err != nil {
		return nil, err
	}
	s, err := backend.Open(dir, opts.backend())
	if err != nil {
		return nil, err
	}
	e.db, e.disk, e.room, e.flowsOpen = s.DB, s.Disk, s.Room, make(chan struct{})
	e.memory = memory.NewBudget(opts.MemoryLimits)
	e.issuers = issuers
	e.showSetting("storage.shards", e.db.Shards())
	if err := e.start(); err != nil {
		return nil, errors.Join(err, e.Close())
	}
	return e, nil
}

// start opens the services, each after those that it uses.
func (e *Engine) start() error {
	ctx := context.Background()
	if c := e.opts.Cluster; c != nil {
		var cancel context.CancelFunc
		ctx, cancel = cluster.Starting(ctx, c.StartTimeout, c.Stop)
		defer cancel()
	}
	for _, open := range []func(context.Context) error{
		e.openHealth, e.openGuard, e.openSelf, e.openLog, e.trackCommitTimes,
		e.openTables, e.openAuth, e.openNodes, e.openStorages, e.openCold,
		e.openRemoteShards, e.openSplits, e.openGroups, e.openSignup, e.openFlushes, e.openOwnerJobs,
		e.openJobs, e.openLimits, e.openWebhooks, e.openModels, e.openPush,
		e.openStatements, e.openFiles, e.openOwners, e.openMetrics, e.begin,
	} {
		if err := open(ctx); err != nil {
			return err
		}
	}
	return nil
}

// begin recovers interrupted work, and starts the jobs, flows, loops and periodic tasks.
func (e *Engine) begin(starting context.Context) error {
	ctx, stop := context.WithCancel(context.Background())
	e.stop = stop
	var serve []func(context.Context)
	if e.InCluster() {
		e.follower.Again()
		unbind := func(ctx context.Context) { e.exec.Unbind(ctx, e.opts.Logger) }
		serve = append(e.self.Begin(e.jobs, e.exec.Recover), unbind, e.follower.Serve)
		serve = append(serve, e.storages.AdoptClaims, e.watchLiveness)
	} else {
		if err := e.repairSplits(starting); err != nil {
			return err
		}
		if err := e.exec.Recover(starting); err != nil {
			return err
		}
		if err := e.removeAllBoundRows(starting); err != nil {
			return err
		}
		e.jobs.Begin()
	}
	serve = append(serve, e.loops...)
	if e.disk != nil {
		o := e.opts.backend()
		serve = append(serve, func(ctx context.Context) { o.Watch(ctx, e.disk, e.InCluster()) })
	}
	if err := e.openFlows(ctx); err != nil {
		return err
	}
	close(e.flowsOpen)
	for _, f := range serve {
		e.wg.Go(func() { f(ctx) })
	}
	if err := e.upkeep.Follow(); err != nil {
		return err
	}
	e.schedule.Add(e.tasks...)
	return nil
}

// Close ends live queries and jobs, finishes queued writes and closes the store.
// Resumable jobs continue when the engine is next opened; to give jobs time to finish,
// call [Engine.StopJobs] first. Close returns when all of the engine's goroutines have
// exited. If a job does not stop, Close leaves the store open and returns an error. It
// is safe to call Close more than once.
func (e *Engine) Close() error { return e.closeBy(time.Time{}) }

// closeBy is CloseBy. A zero deadline is none.
func (e *Engine) closeBy(deadline time.Time) error {
	e.once.Do(func() {
		ended, end := context.WithCancel(context.Background())
		end()
		// Without a majority, each of these may wait out cluster.quorum_timeout, so they overlap.
		var stopping sync.WaitGroup
		if e.InCluster() && e.audit != nil { // the other nodes may be stopping too
			stopping.Go(func() { e.err = e.flushLastAudit(deadline) })
		}
		if e.stop != nil {
			e.stop()
		}
		e.issuers.Close()
		if e.oauth != nil {
			e.oauth.Close()
		}
		e.room.Close() // a write that waits for room would wait for ever
		if f := e.Flows(); f != nil {
			stopping.Go(f.Close)
		}
		if e.schedule != nil {
			stopping.Go(e.schedule.Close)
		}
		e.closeWaitsFor.Store("flows and maintenance, which may be using a storage")
		stopping.Wait()
		e.closeBackups(deadline)
		e.closeWaitsFor.Store("jobs and background work")
		e.wg.Wait()
		if e.hub != nil {
			e.hub.Close()
			e.groupWatch.Close()
			e.members.Close()
		}
		for _, closeService := range slices.Backward(e.closers) {
			closeService()
		}
		if _, err := e.StopJobs(ended); err != nil {
			e.err = err
			return // a job goes on that uses what would be closed
		}
		if e.storages != nil {
			e.err = errors.Join(e.err, e.storages.Close())
		}
		if e.audit != nil {
			e.closeWaitsFor.Store("the audit log")
			e.err = errors.Join(e.err, e.flushLastAudit(deadline))
		}
		e.closeWaitsFor.Store("the store")
		if e.log != nil {
			e.err = errors.Join(e.err, e.log.Close())
		}
		e.err = errors.Join(e.err, e.db.Close())
	})
	return e.err
}

// EndWaits fails the writes that are waiting for free space or for an unresponsive
// store, and makes later writes fail immediately instead of waiting. Call it when a
// graceful shutdown has run out of time.
func (e *Engine) EndWaits() { e.room.Close() }

// Recovered describes a data directory that [RecoverAlone] has made standalone.
type Recovered = recovery.Result

// RecoverAlone converts a node's data directory into a standalone one, for use when the
// cluster has permanently lost its majority. The directory keeps all of the node's
// data, including log entries that were not yet applied. It gets a new cluster id, so
// that nodes of the old cluster reject it.
//
// opts.Cluster must have the node's previous Node, Nodes and Sealer. If RecoverAlone
// fails or is interrupted, run it again; the directory can't be opened until it has
// completed.
func RecoverAlone(ctx context.Context, dir string, opts Options) (Recovered, error) {
	opts = opts.withDefaults()
	return recovery.Alone(ctx, dir, opts.backend(), opts.node())
}

// DiscardDamagedLog makes a data directory usable that [Open] refuses because a write-ahead log
// is damaged. The writes from the damage onward are lost; the result's Discarded field is false
// if there was no damage. If opts.Cluster is set, it also does what [RecoverAlone] does, because a
// node that has lost writes must not return to its cluster.
func DiscardDamagedLog(ctx context.Context, dir string, opts Options) (Recovered, error) {
	opts = opts.withDefaults()
	return recovery.DiscardDamagedLog(ctx, dir, opts.backend(), opts.node())
}
