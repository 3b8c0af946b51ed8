package reading

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/system"
	"github.com/kalamdb/kalamdb-go/core/apply"
	"github.com/kalamdb/kalamdb-go/core/internal/shards/readscope"
	"github.com/kalamdb/kalamdb-go/core/internal/shards/remoteshard"
	"github.com/kalamdb/kalamdb-go/core/replica"
	tables "github.com/kalamdb/kalamdb-go/core/system"
	"github.com/kalamdb/kalamdb-go/internal/storedsql/migrationlock"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/store"
)

// In a cluster a node's state may be behind what other nodes have answered. A
// statement is planned on a view that was taken behind a barrier of each shard
// that it reads. Which these are is known once its names are resolved: a shard
// that had no barrier yet ends the planning, and it is planned again behind one.
//
// The catalogue is taken before the barriers, so that a view has all that its
// tables were made with. That it is older than the rows is known from the fence
// that each shard keeps of a table; see docs/adr/0021-cluster.md.

// Statement is what a Reader has to know of one.
type Statement struct {
	Owner     ident.UserID      // whose rows a plain table name means
	Namespace ident.NamespaceID // in use
	Text      string            // under which the shards that it reads are remembered; "" for never
	Age       time.Duration     // what is read may be that old; 0 for not at all
	RequestID string            // of the client, or ""
	// Inserts lets the plan open the table that it writes without a barrier; see State.Guessed.
	Inserts bool
	Frozen  *Frozen // of its transaction; nil for none

	// AllowRemote lets the statement read the shards of other nodes. If it is also Forwardable, it
	// does so only if it needs a shard of users on this node as well.
	AllowRemote, Forwardable bool
}

// State is what a statement reads. Who gets one from Read releases it.
type State struct {
	View    *store.View
	Catalog *catalog.Snapshot

	reader *Reader
	waited *waited // nil where nothing has to be waited for

	// On a server alone: whether the view may be from before the catalogue, and whether it has
	// turned out to lack the rows of a rewritten table.
	olderView, missedCopy bool
}

// waited is what a statement has seen to before it reads.
type waited struct {
	st      Statement
	shards  []ident.ShardID // that the view is behind a barrier of
	missing []ident.ShardID

	scope   readscope.Scope
	blocked bool // the plan has opened rows that the scope blocks

	// blind says that a table may be written without a barrier. skipped are
	// the shards for which that was made use of.
	blind   bool
	skipped []ident.ShardID
	old     bool // the catalogue is older than what a shard was told
	parsed  bool // the query engine has worked on it, which is worth remembering

	validated bool // see State.ValidateReads

	refuted        []ident.ShardID // were skipped by a plan that then failed
	barriersBefore uint64          // Reader.firstBarriers before the view was taken
}

// maxPlannings bounds the attempts of Read. Each further one waits for more shards,
// or has a newer catalogue.
const maxPlannings = 16

// ErrAgain ends a plan whose state is insufficient, so that Read tries again. Read
// itself returns it after maxPlannings attempts.
var ErrAgain = fault.New(fault.TransactionConflict,
	"the statement's tables changed repeatedly while it was running; run it again")

// Release ends the use of the state.
func (s *State) Release() { s.View.Release() }

// Reads is result.Env.Reads, nil where nothing has to be waited for.
func (s *State) Reads() func(t *ddl.Table, shard ident.ShardID, write bool) error {
	if s.olderView {
		return s.copyInView
	}
	if s.waited == nil {
		return nil
	}
	return s.opened
}

func (s *State) opened(t *ddl.Table, shard ident.ShardID, write bool) error {
	return s.open(t, readscope.Rows{Shard: shard}, write)
}

func (s *State) open(t *ddl.Table, rows readscope.Rows, write bool) error {
	if t.Kind == ddl.SystemTable && !catalog.Replicated(system.Table(t.Name)) {
		return nil
	}
	w, shard := s.waited, rows.Shard
	// No cross-shard transaction changes a definition or drops an account, so the barrier suffices.
	onlyDefinition := shard == ident.SystemShard && t.Kind != ddl.SystemTable
	switch {
	case !onlyDefinition && w.mustAwait(rows):
		return ErrAgain
	case slices.Contains(w.shards, shard):
		return s.fenced(t, shard)
	case write && w.blind && s.reader.Log.Holds(shard):
		w.skipped = append(w.skipped, shard)
		return nil
	}
	w.missing = append(w.missing, shard)
	return ErrAgain
}

// fenced compares a table's definition with what its shard was told.
func (s *State) fenced(t *ddl.Table, shard ident.ShardID) error {
	if t.Kind == ddl.SystemTable {
		return nil
	}
	part, err := s.reader.Machine.Partition(shard)
	if err != nil {
		return err
	}
	if copiedOn(t, shard) {
		if err := checkCopy(s.View, part, t); err != nil {
			return err
		}
	}
	f, ok, err := apply.Told(s.View, part, t.ID)
	if err == nil && t.WritesPaused() && !f.Dropped && f.Min == t.Version+1 {
		return s.Require(ident.SystemShard) // it records the end of the pause
	}
	if err == nil && ok && (f.Dropped || f.Min > t.Version) {
		s.waited.old = true
		err = ErrAgain
	}
	return err
}

// Parse is called before the query engine works on the statement. It fails where a plan that
// was tried has found that there is something to wait for.
func (s *State) Parse() error {
	w := s.waited
	if w == nil {
		return nil
	}
	if len(w.missing) > 0 || w.old || w.blocked {
		return ErrAgain
	}
	w.parsed = true
	return nil
}

// Renew gives s the current catalogue, after a table was dropped during planning.
// In a cluster it does nothing and reports false, because Read then plans again.
func (s *State) Renew() (renewed bool, err error) {
	if s.waited != nil {
		return false, nil
	}
	if err := s.reader.Catalog.Refresh(); err != nil {
		return false, err
	}
	s.Catalog, s.olderView = s.reader.Catalog.Snapshot(), true
	return true, nil
}

// Read calls plan with a state that includes every write that any node has
// acknowledged, and returns that state. The caller must release it.
//
// Read retries only plan, when the state turns out to be insufficient: a shard has
// had no barrier, a transaction across shards is undecided, the catalogue is
// outdated, or a split or a rewrite has moved the rows; see planOutcome. It gives
// up with ErrAgain after maxPlannings attempts, and ctx bounds each wait.
//
// That is safe because plan proposes nothing. It must discard the results of its
// earlier calls. core/route/write.go describes the retries around this one.
func (r *Reader) Read(ctx context.Context, st *Statement, plan func(*State) error) (
	*State, error,
) {
	if r.alone {
		return r.readAlone(st.Frozen, plan)
	}
	w := &waited{st: *st, blind: st.Inserts, shards: r.needed(st)}
	for attempt := range maxPlannings {
		w.scope.All = attempt >= maxPlannings/2 // or each view might block another of many owners
		s := &State{reader: r, waited: w}
		err := s.begin(ctx)
		if store.IsMoved(err) { // a shard is ahead of this node's layout, or behind it
			if err = tables.AwaitLayout(ctx, r.DB, r.Log); err == nil {
				w.st.Age, w.shards = 0, r.needed(st)
				continue
			}
		}
		if err != nil {
			return nil, err
		}
		outcome, err := s.evaluatePlan(ctx, plan(s))
		if outcome == planAccepted {
			if w.parsed {
				r.noteNeed(st, w.shards, w.refuted)
			}
			return s, nil
		}
		s.Release()
		switch outcome {
		case planFailed:
			return nil, err
		case needsCatalog:
			if err := r.CatchUp(ctx); err != nil {
				return nil, err
			}
		}
	}
	return nil, ErrAgain
}

// begin takes the catalogue and, behind the barriers, a view.
func (s *State) begin(ctx context.Context) error {
	r, w := s.reader, s.waited
	w.old, w.missing, w.skipped, w.validated, w.blocked = false, nil, nil, false, false
	s.Catalog = r.Catalog.Snapshot()
	if f := w.st.Frozen; f != nil {
		w.shards, w.blind, w.scope = f.caughtUp, false, f.scope
		s.View = f.viewFor(ctx)
		return nil
	}
	local, remote, err := r.split(&w.st, w.shards)
	if err != nil {
		return err
	}
	if err := r.barrier(ctx, w.st.Age, local...); err != nil {
		return err
	}
	if w.st.Age == 0 {
		r.noteBarriers(s.Catalog, local)
	}
	w.barriersBefore = r.firstBarriers.Load()
	far, err := r.openAll(ctx, remote)
	if err != nil {
		return err
	}
	defer far.release()
	if slices.Contains(w.shards, ident.SystemShard) {
		if err := r.Follow(); err != nil {
			return err
		}
		s.Catalog = r.Catalog.Snapshot()
	}
	look := r.Machine.Look(w.shards...)
	if w.st.Age > 0 {
		look = r.Machine.LookStale(w.shards...)
	}
	w.scope.Initial = [2]readscope.Rows{r.rowsOf(w.st.Owner), {Shard: r.DB.Layout().Shared()}}
	w.scope.RequestID = w.st.RequestID
	look.Restrict(&w.scope)
	v, err := r.settledView(ctx, look, far)
	if err != nil {
		return err
	}
	defer v.Release()
	s.View = remoteshard.Join(ctx, v, far)
	for _, shard := range local {
		if !r.Log.Holds(shard) { // not any more, or a snapshot of it is being installed
			s.Release()
			return replica.NotHere(shard)
		}
	}
	for _, shard := range w.shards {
		if owners, err := s.View.Owners(shard); cmp.Or(err, owners.Check()) != nil {
			s.Release()
			return cmp.Or(err, owners.Check())
		}
	}
	return nil
}

// planOutcome is what Read does after one call of its plan function.
type planOutcome uint8

const (
	planAccepted planOutcome = iota // return the state
	planFailed                      // return the error
	needsNewView                    // plan again, after waiting for more shards or transactions
	needsCatalog                    // plan again with the current catalogue
)

// evaluatePlan returns the outcome of a plan that ended with err, and adds the shards that the next
// plan must wait for. The error is nil except with planFailed.
func (s *State) evaluatePlan(ctx context.Context, err error) (planOutcome, error) {
	r, w := s.reader, s.waited
	switch {
	case w.blocked && w.st.Frozen != nil:
		return planFailed, errBlocked
	case len(w.missing) > 0 && w.st.Frozen != nil && w.validated &&
		!slices.ContainsFunc(w.missing, func(id ident.ShardID) bool { return !r.CanReach(id) }):
		if err := r.widen(ctx, w.st.Frozen, w.missing); err != nil {
			return planFailed, err
		}
		return needsNewView, nil
	case len(w.missing) > 0 && w.st.Frozen != nil:
		return planFailed, r.absent(w.st.Frozen, w.missing[0])
	case len(w.missing) > 0, w.blocked:
		w.shards = append(w.shards, w.missing...)
		return needsNewView, nil
	case w.old:
		return needsCatalog, nil
	case err == nil:
		return planAccepted, nil
	case migrationlock.Refused(err):
		return planFailed, err
	case len(w.skipped) > 0: // the error may come from outdated rows
		w.blind, w.refuted = false, w.skipped
		w.shards = append(w.shards, w.skipped...)
		return needsNewView, nil
	case w.st.Frozen != nil && remoteshard.IsLost(s.View):
		return planFailed, err
	case fault.Is(err, fault.TransactionConflict): // a table was dropped during planning
		return needsCatalog, nil
	}
	return planFailed, err
}
