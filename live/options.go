package live

import (
	"context"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/internal/memory"
	"github.com/kalamdb/kalamdb-go/internal/records/cost"
	"github.com/kalamdb/kalamdb-go/internal/timeguard"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/predicate"
	"github.com/kalamdb/kalamdb-go/sql/writeset"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/row"
	"github.com/kalamdb/kalamdb-go/store/table"
)

// Change is a committed change to one row, the input to [Hub.Publish]. Old and New are the row
// before and after the change; each is nil if the row did not exist or was a tombstone. The hub
// reads the payloads during Publish and retains no references to them.
type Change struct {
	Table ident.TableID
	User  ident.UserID
	Op    row.Op
	Seq   clock.Seq
	Last  bool // the last change of its commit for this table and user
	PK    []byte
	Old   *row.Record
	New   *row.Record
	// Expired reports that Old is an expired row of a STREAM table, which this change
	// removes or replaces with an insert.
	Expired bool
}

// Source gives a [Hub] access to the engine's stored data. Its methods must be safe for
// concurrent use. The hub holds no lock while it calls them.
type Source interface {
	// View returns the published view, and the seq up to which it contains the shard's commits. The
	// caller releases the view. A commit must be in the view before Publish is called for it.
	View(shard ident.ShardID) (v *store.View, applied clock.Seq)
	// Partition returns the partition that holds a table's rows on a shard, or false if
	// the table no longer exists.
	Partition(t *ddl.Table, shard ident.ShardID) (store.Partition, bool)
	// Reader returns a reader that decodes records written with schema version v as
	// rows of t. Publish calls it, so it must not do I/O.
	Reader(t *ddl.Table, v ident.SchemaVersion) (*row.Reader, error)
	// Shard returns the shard that holds a user's rows.
	Shard(t *ddl.Table, u ident.UserID) ident.ShardID
	// Covered returns nil if a client's cursor belongs to the table's history on the
	// shard. It returns CURSOR_TOO_OLD if the cursor is in the future, is in a gap left
	// by a crash, or predates the creation or truncation of the table or the erasure of
	// user u's rows. Cursor 0 is the start of every history.
	Covered(t *ddl.Table, shard ident.ShardID, u ident.UserID, cursor clock.Seq) error
}

// Options configures a [Hub]. Source is required; for the other fields, the zero value
// selects the default.
type Options struct {
	Source Source
	// Cold reads the rows that were moved to cold storage. It may be nil if there are none.
	Cold table.Cold
	// QueueEvents is the maximum number of events queued for one subscriber. Default 1024.
	QueueEvents int
	// QueueBytes limits the memory of the events queued for one subscriber. Each event
	// counts in full, even if subscribers share it. An empty queue accepts one event of
	// any size. Default 1 MiB.
	QueueBytes int
	// Total limits the memory of the events queued for all subscribers, with each event counted
	// once. Code that forwards events may add its own buffers to this budget. While the budget is
	// exceeded, each subscriber's queue is limited to 16 KiB; a subscriber with more catches up
	// from history or is disconnected, depending on its [Policy]. Default 64 MiB.
	Total *Budget
	// Memory is charged for materialized results and large queries. It may be nil.
	Memory *memory.Budget
	// TakeBytes limits the in-memory size of the events that one Poll takes from the
	// queue. Poll always takes at least one. Default 8 KiB.
	TakeBytes int
	// MaxPerUser is the maximum number of subscriptions per owner. Default 1000.
	MaxPerUser int
	// MaxTotal is the maximum number of subscriptions on the hub. Default 100,000.
	MaxTotal int
	// MaxGroups is the maximum number of groups in a subscription over all of a user's groups;
	// further ones are omitted. It is enforced not by the hub but by the code that merges the
	// per-group subscriptions. Default 1000.
	MaxGroups int
	// BatchSize is the number of rows per snapshot batch, unless the subscriber chooses
	// another. Default 1000.
	BatchSize int
	// MaxBatchSize is the largest batch size that a subscriber may choose. Default 10,000.
	MaxBatchSize int
	// BatchBytes ends a batch early once its rows use this much memory. It also limits
	// how much one Poll reads. Default 1 MiB.
	BatchBytes int
	// ScanRows is the maximum number of stored rows or changes that one Poll scans, so
	// that a filter that matches nothing can't block the caller for long. Default 4096.
	ScanRows int
	// WindowRows is the maximum number of rows in the window of a query with ORDER BY
	// and LIMIT, including rows skipped by OFFSET. Default 1000.
	WindowRows int
	// ResultRows and ResultBytes limit the result of a re-evaluated or aggregate query.
	// Default 10,000 rows and 16 MiB.
	ResultRows  int
	ResultBytes int
	// RerunInterval is the minimum time between a run of the whole statement of a
	// re-evaluated query and the next update of its result for that user. Changes made
	// in between are delivered together. There is no such pause after an incremental
	// update. A negative value disables the limit. Default 100 ms.
	RerunInterval time.Duration
	// RerunTimeout limits one run of a re-evaluated query, and all runs of one incremental update
	// together. If the latter exceed it, the whole statement is run instead. Default 10 s.
	RerunTimeout time.Duration
	// Node is included in the subscription ids that the hub generates. It is 0 for a
	// standalone server.
	Node ident.NodeID
	// Now returns the current time. It is used for Info.Created, and to exclude expired
	// rows from the snapshots and replays of STREAM tables. Default time.Now.
	Now func() time.Time
	// Guard, if not nil, corrects the age of such rows after a wrong clock.
	Guard *timeguard.Guard
}

func (o Options) withDefaults() Options {
	set := func(p *int, def int) {
		if *p <= 0 {
			*p = def
		}
	}
	set(&o.QueueEvents, 1024)
	set(&o.QueueBytes, 1<<20)
	set(&o.TakeBytes, 8<<10)
	set(&o.MaxPerUser, 1000)
	set(&o.MaxTotal, 100_000)
	set(&o.MaxGroups, 1000)
	set(&o.BatchSize, 1000)
	set(&o.MaxBatchSize, 10_000)
	set(&o.BatchBytes, 1<<20)
	set(&o.ScanRows, 4096)
	set(&o.WindowRows, 1000)
	set(&o.ResultRows, 10_000)
	set(&o.ResultBytes, 16<<20)
	if o.RerunInterval == 0 {
		o.RerunInterval = 100 * time.Millisecond
	}
	if o.RerunTimeout <= 0 {
		o.RerunTimeout = 10 * time.Second
	}
	o.BatchSize = min(o.BatchSize, o.MaxBatchSize)
	if o.Total == nil {
		o.Total = NewBudget(64 << 20)
	}
	if o.Now == nil {
		o.Now = time.Now
	}
	return o
}

// stallTime is the maximum age of a subscriber's oldest queued event, relative to the newest.
// Beyond it the queue is dropped and the subscriber catches up from history, so that one that never
// polls stops adding work to commits. It does not apply to the policy Disconnect.
const stallTime = 2 * time.Second

var stallSpan = clock.SeqAt(clock.Epoch.Add(stallTime))

// overloadQueueBytes limits each subscriber's queue while Options.Total is exceeded.
const overloadQueueBytes = 16 << 10

// Policy determines what happens when a subscriber's queue overflows.
type Policy string

// The values of [Policy].
const (
	Replay     Policy = "replay"     // the default: catch up from history without losing changes
	Disconnect Policy = "disconnect" // end with SLOW_CONSUMER and a cursor to resume from
	// Conflate catches up by delivering only the latest state of each changed row, in the order in
	// which those states were committed. A row that was inserted and deleted in the meantime is
	// skipped. The last event of each catch-up round is marked Commit and has the Seq that the
	// round reached; the subscriber then has the result as of that seq.
	Conflate Policy = "conflate"
)

// SubscribeOptions holds the options that a subscriber may choose.
type SubscribeOptions struct {
	// LastRows limits the snapshot to the last rows in primary key order; nil means all
	// rows, and 0 means none. Changes to the omitted rows are not delivered, but newly
	// inserted rows are, whatever their keys.
	LastRows *int
	// BatchSize is the maximum number of rows in a Batch; 0 means the hub's default.
	BatchSize int
	// From, if not nil, resumes after that cursor instead of reading a snapshot. A
	// subscription over all of a user's groups passes its cursor in Groups instead.
	From   *clock.Seq
	Groups string `json:",omitempty"`
	// Policy determines what happens when the subscriber's queue overflows. Default Replay. With
	// Conflate, a resume also delivers only the latest state of each changed row.
	Policy Policy
}

// Spec describes a subscription.
type Spec struct {
	ID    ident.LiveID // unique on the hub; if empty, the hub generates one
	Owner ident.UserID // the user who subscribes, for limits and system tables
	User  ident.UserID // the owner of the rows; "" if the table's rows are not per user
	// Member is the group member on whose behalf a group's rows are read, or "" if
	// membership is not required. May returns nil while the subscriber is allowed to
	// read the rows, and otherwise the reason why not. It must consult a state at least
	// as new as any that the subscription has read. A nil May always allows access.
	Member ident.UserID
	May    func() error
	// MayResume, if not nil, reports whether the subscriber may receive the changes after
	// a cursor. If not, the subscriber gets a [Resync] and a new snapshot instead.
	MayResume func(cursor clock.Seq) (bool, error)
	// Reader marks a subscriber who may read User's current rows, but not their
	// history. [Hub.Trace] refuses such a subscription, and [Hub.EndUser] for User
	// ends it only if May returns an error.
	Reader bool
	// OfGroups marks a query over all of the owner's groups. Such a subscription delivers no rows
	// itself. It represents the query in limits and system tables, receives the events that end it,
	// and reports membership changes through [Subscription.Regrouped]. Part marks a subscription
	// that delivers one group's rows for such a query; parts do not count toward limits.
	OfGroups, Part bool

	Peer    string           // the subscriber's address, for system tables
	Query   *predicate.Query // the compiled query, over a USER or STREAM table
	SQL     string           // the query's original text, for system tables
	Options SubscribeOptions
	// After, if not nil, is the subscription that this one continues. It must have the
	// same owner and have ended with SchemaChanged or TableTruncated; the query text,
	// ID and Options should be the same too. The subscriber keeps its rows if they are
	// still valid, and otherwise receives a Resync.
	After *Subscription
	// Known, if not nil, is what the subscriber received from a subscription that ended with Moved
	// or whose node failed. This subscription continues from exactly that point.
	Known *Known
	// Budget, if not nil, limits the bytes queued for all subscriptions that share it, typically
	// those of one socket. The subscription that exceeds it is handled according to its Policy.
	Budget *Budget
	// Payer identifies whose share of Options.Memory the subscription is charged to.
	Payer memory.Payer
	// Notify, if not nil, is called when an idle subscriber should call Poll again. It
	// is called with no lock held, possibly on a committing goroutine, so it must not
	// block or call the subscription's methods. It may be called spuriously.
	Notify func()
	// Ask, if not nil, is called when Owner is refused another subscription because of a limit. It
	// should start a check that closes this subscription if its subscriber has disconnected. It
	// must not block or call the subscription's methods itself.
	Ask func()
	// OnEnd, if not nil, is called once when a subscription that Subscribe has returned ends. It
	// must not block or call the subscription's methods.
	OnEnd func()
	// OnWarning, if not nil, is called by Poll with the full text of each warning that it returns.
	// That may quote rows which the subscriber can't read, so it is only for the server's log.
	OnWarning func(warning string)
	// RunOwnQuery selects the function that recomputes a shared result when this
	// subscriber triggers the update: its own Query.Rerun.Run if true, and otherwise
	// that of the result's first subscriber.
	RunOwnQuery bool
	// RunOverlaid runs the query with some stored rows replaced by past versions, to rebuild the
	// result at a cursor. If it is nil, a re-evaluated query resumes only if nothing has changed.
	RunOverlaid overlaidRun
	// Call, if not nil, makes this a subscription to a procedure's result. The engine sets it.
	Call liveCall
	// Meter, if not nil, measures the reads that Poll makes. The engine sets it.
	Meter cost.Meter
}

type overlaidRun = func(ctx context.Context, v *store.View, overlay *writeset.Set,
	part predicate.Part, visit func([]value.Value) error) ([]predicate.Column, error)

func (h *Hub) checkSpec(spec *Spec) error {
	if !isCompiled(spec.Query) {
		return fault.New(fault.Internal, "the subscription has no compiled query")
	}
	if err := h.checkMaterialized(spec); err != nil {
		return err
	}
	switch t := spec.Query.Table; {
	case t.Kind == ddl.SharedTable:
		return fault.New(fault.LiveSharedTable,
			"%s is a SHARED table; live queries support only USER and STREAM tables", t.FullName())
	case t.Kind != ddl.UserTable && t.Kind != ddl.StreamTable:
		return fault.New(fault.LiveUnsupportedQuery,
			"can't subscribe to %s; live queries support only USER and STREAM tables", t.FullName())
	case !t.PerUser() && spec.User != "":
		return fault.New(fault.Internal, "the subscription specifies a user, but the rows of %s "+
			"don't belong to users", t.FullName())
	case spec.User == "" && t.PerUser():
		return fault.New(fault.UserRequired, "the rows of %s belong to users; specify the user "+
			"whose rows to subscribe to", t.FullName())
	}
	return h.checkOptions(&spec.Options)
}

func (h *Hub) checkOptions(o *SubscribeOptions) error {
	switch o.Policy {
	case "":
		o.Policy = Replay
	case Replay, Conflate, Disconnect:
	default:
		return fault.New(fault.InvalidParameter,
			"unknown policy %.64q; use %q, %q or %q", o.Policy, Replay, Conflate, Disconnect)
	}
	if o.BatchSize == 0 {
		o.BatchSize = h.opts.BatchSize
	}
	switch {
	case o.BatchSize < 0 || o.BatchSize > h.opts.MaxBatchSize:
		return fault.New(fault.InvalidParameter,
			"batch_size must be between 1 and %d", h.opts.MaxBatchSize)
	case o.LastRows != nil && *o.LastRows < 0:
		return fault.New(fault.InvalidParameter, "last_rows must not be negative")
	case o.From != nil && *o.From < 0:
		return fault.New(fault.InvalidParameter, "from must not be negative")
	}
	return nil
}
