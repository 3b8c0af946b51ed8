package engine

import (
	"cmp"
	"context"
	"encoding/json"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/feed"
	"github.com/kalamdb/kalamdb-go/core/internal/integrations/model"
	"github.com/kalamdb/kalamdb-go/core/internal/integrations/push"
	"github.com/kalamdb/kalamdb-go/core/internal/shards/flowpause"
	"github.com/kalamdb/kalamdb-go/core/internal/wiring"
	"github.com/kalamdb/kalamdb-go/core/job"
	"github.com/kalamdb/kalamdb-go/core/remote"
	"github.com/kalamdb/kalamdb-go/core/replica"
	"github.com/kalamdb/kalamdb-go/core/statement/flows"
	"github.com/kalamdb/kalamdb-go/core/statement/topics"
	"github.com/kalamdb/kalamdb-go/core/system"
	"github.com/kalamdb/kalamdb-go/internal/fair"
	"github.com/kalamdb/kalamdb-go/live"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
)

// flowServices connect the engine to flows and topics.
type flowServices struct {
	flows      atomic.Pointer[flows.Flows] // nil for none
	flowsOpen  chan struct{}               // closed once flows is set for good
	observer   atomic.Pointer[publisher]   // see Host.Wiring.ObserveCommits
	flowPauses *flowpause.Pauses           // nil for a single server
	askFlows   *remote.Func[json.RawMessage, json.RawMessage]
	askTopics  *remote.Func[json.RawMessage, json.RawMessage]
}

// Flows returns the service that runs flows, or nil if Options.Flows is not set.
func (e *Engine) Flows() flows.Flows {
	if f := e.flows.Load(); f != nil {
		return *f
	}
	return nil
}

// Host is the set of services that the engine provides to flows and topics. The engine
// passes it to Options.Flows.
type Host struct {
	*system.Tables
	Catalog  *catalog.Catalog // namespaces, tables and indexes
	Accounts *system.Accounts // user accounts
	Feed     *feed.Reader     // reads committed changes
	Gen      *clock.Generator // generates unique ids
	Checks   Checks           // evaluates conditions on rows
	// Run runs statements on the node that has their rows.
	Run func(context.Context, Identity, Request, Sink) error
	// Charge counts one run of a user's own flow against limits.user.requests, without
	// blocking. It returns 0 if the run may start; otherwise it counts nothing and returns
	// how long to wait before calling it again. Call it only for the role user.
	Charge func(ident.UserID) (wait time.Duration)
	// Scheduler shares the processors between users.
	Scheduler *fair.Scheduler
	// BeginJournal starts the journal of a shard that this node leads, unless it
	// already has one.
	BeginJournal func(context.Context, ident.ShardID) error
	// Seal encrypts a secret and binds it to the object named by of. Unseal decrypts
	// it, given the same name.
	Seal   func(text, of string) ([]byte, error)
	Unseal func(sealed []byte, of string) (string, error)
	// ErasedUpTo returns the seq at which a user id was last erased, or 0 if it never
	// was. Earlier changes don't belong to the id's current user.
	ErasedUpTo func(ident.UserID) (clock.Seq, error)
	// AskFlows calls Flows.Serve on the leader of each shard and returns the responses.
	AskFlows func(ctx context.Context, shards []ident.ShardID, args json.RawMessage) (
		map[ident.ShardID][]json.RawMessage, error)
	// AskTopics calls Topics.Serve on the leader of a shard and passes the response to
	// take.
	AskTopics func(ctx context.Context, s ident.ShardID, args json.RawMessage,
		take func(json.RawMessage) error) error
	// PushStore has the subscriptions that the step PUSH sends to.
	PushStore *push.Store
	// Models calls named models, with the rights and the limit of a caller.
	Models *model.Service
	// Deprecated: RequireUpgrade returns nil, since every node runs release 0.4 or later.
	RequireUpgrade func(feature string) error
	// Wiring has the services of newer features. It is only for package flows.
	Wiring wiring.Flows
	// Leads reports whether this node leads a shard.
	Leads  func(ident.ShardID) bool
	Now    func() time.Time // the engine's clock
	Logger *slog.Logger     // the engine's logger; never nil
}

// Checks compiles and evaluates the CHECK constraints of a table.
type Checks interface {
	// CompileChecks returns an error if a constraint of the table is invalid.
	CompileChecks(ctx context.Context, t *ddl.Table) error
	// Violates returns a constraint of the table that the row violates, or nil if there
	// is none.
	Violates(ctx context.Context, t *ddl.Table, vals []value.Value) (*ddl.Check, error)
}

// follow reads the catalogue again, which flows there are, and what was changed of the schedule.
func (e *Engine) follow() error {
	err := e.exec.Follow()
	if err == nil {
		err = e.upkeep.Follow()
	}
	if f := e.Flows(); f != nil && err == nil {
		err = f.Follow()
	}
	return err
}

// observeForFlows also passes changes to the function of Host.Wiring.ObserveCommits.
func (e *Engine) observeForFlows(next publisher) publisher {
	return func(s ident.ShardID, applied clock.Seq, changes []live.Change) {
		next(s, applied, changes)
		if observe := e.observer.Load(); observe != nil {
			(*observe)(s, applied, changes)
		}
	}
}

// openFlows begins what runs flows.
func (e *Engine) openFlows(ctx context.Context) (err error) {
	if e.opts.Flows == nil {
		return nil
	}
	f, err := e.opts.Flows(ctx, Host{
		RequireUpgrade: func(string) error { return nil },
		Tables:         e.tables, Catalog: e.catalog, Accounts: e.accounts, Gen: e.gen, Checks: e.sql,
		Feed: &feed.Reader{DB: e.db, Machine: e.machine, Catalog: e.catalog, Cold: e.cold},
		Run:  e.runForFlow, Leads: e.Leads, Charge: e.limits.Charge, Scheduler: e.hub.Scheduler(),
		Seal: e.storages.Seal, Unseal: e.storages.Unseal,
		BeginJournal: e.retention.BeginJournal, ErasedUpTo: e.erasures.UpTo, Now: e.opts.Now,
		Logger: e.opts.Logger, AskFlows: e.askFlows.List, PushStore: e.push, Models: e.models,
		Wiring: wiring.Flows{
			Pauses:         e.flowPauses,
			NoteLabel:      e.exec.Commits.NoteIrreversible,
			OpenFile:       e.openFileForFlow,
			Memory:         e.exec.Memory,
			AskAllFlows:    e.askAllFlows,
			ObserveCommits: func(p publisher) { e.observer.Store(&p) },
		},
		AskTopics: func(ctx context.Context, s ident.ShardID, args json.RawMessage,
			take func(json.RawMessage) error,
		) error {
			return e.askTopics.Each(ctx, []ident.ShardID{s}, args,
				func(_ ident.ShardID, answer json.RawMessage) error { return take(answer) })
		},
	})
	if err != nil || f == nil {
		return err
	}
	e.flows.Store(&f)
	return nil
}

// runForFlow is Host.Run.
func (e *Engine) runForFlow(ctx context.Context, id Identity, req Request, sink Sink) error {
	if err := e.flowPauses.Wait(ctx); err != nil {
		return err
	}
	return e.route.Run(ctx, id, req, sink)
}

// openFileForFlow is Host.Wiring.OpenFile.
func (e *Engine) openFileForFlow(ctx context.Context, id Identity, ns ident.NamespaceID,
	file string,
) (wiring.File, error) {
	f, content, err := e.files.OpenByID(ctx, id, ns, file)
	if err != nil {
		return wiring.File{}, err
	}
	return wiring.File{Name: f.Name, Type: f.Type, Size: f.Size, Content: content.Verified()}, nil
}

// flowService returns Flows for jobs, which can start before the flows have been opened.
func (e *Engine) flowService(ctx context.Context) (any, error) {
	select {
	case <-e.flowsOpen:
		return e.Flows(), nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// runRewrite runs the job of a rewrite, which has to know the flows and topics of its table.
func (e *Engine) runRewrite(ctx context.Context, w *job.Work) error {
	if _, err := e.flowService(ctx); err != nil {
		return err
	}
	return e.exec.RunRewrite(ctx, w)
}

// topicService is flowService for Topics.
func (e *Engine) topicService(ctx context.Context) (any, error) {
	_, err := e.flowService(ctx)
	return e.Topics(), err
}

// Topics returns the service that queues messages about row changes for workers, or nil
// if Options.Flows is not set.
func (e *Engine) Topics() topics.Topics {
	if f := e.Flows(); f != nil {
		return f.Topics()
	}
	return nil
}

// askAllFlows is Host.Wiring.AskAllFlows. It does not wait for a node that is known to be
// unreachable.
func (e *Engine) askAllFlows(ctx context.Context, args json.RawMessage) error {
	if !e.InCluster() {
		_, err := e.askFlows.On(ctx, e.log.Node(), args)
		return err
	}
	nodes := e.Holders(ident.SystemShard)
	errs := make([]error, len(nodes))
	var wg sync.WaitGroup
	for i, n := range nodes {
		if n.ID != e.log.Node() && !e.Answers(n.ID) {
			errs[i] = fault.New(fault.ForwardFailed, "node %d is not responding", n.ID)
			continue
		}
		wg.Go(func() { _, errs[i] = e.askFlows.On(ctx, n.ID, args) })
	}
	wg.Wait()
	return cmp.Or(errs...)
}

// serveFlows answers other nodes about the runs of flows.
func (e *Engine) serveFlows(
	ctx context.Context, s ident.ShardID, args json.RawMessage, emit func(json.RawMessage) error,
) error {
	f := e.Flows()
	switch {
	case f != nil:
		return f.Serve(ctx, s, args, emit)
	case e.opts.Flows == nil:
		return flows.Missing()
	}
	return replica.NotLeading(s) // this node is starting
}

// serveTopics answers other nodes about topics.
func (e *Engine) serveTopics(
	ctx context.Context, s ident.ShardID, args json.RawMessage, emit func(json.RawMessage) error,
) error {
	t := e.Topics()
	switch {
	case t != nil:
		return t.Serve(ctx, s, args, emit)
	case e.opts.Flows == nil:
		return topics.Missing()
	}
	return replica.NotLeading(s) // this node is starting
}
