// Package schema changes the catalogue: namespaces, tables and their indexes. There is one change
// at a time, in steps that a restart finds, and finishes or undoes; see Schema.Recover.
package schema

import (
	"context"
	"sync"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/access"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/core/indexing"
	"github.com/kalamdb/kalamdb-go/core/internal/tables/rewrite"
	"github.com/kalamdb/kalamdb-go/core/internal/tables/rowcheck"
	"github.com/kalamdb/kalamdb-go/core/job"
	"github.com/kalamdb/kalamdb-go/core/reading"
	"github.com/kalamdb/kalamdb-go/core/replica"
	"github.com/kalamdb/kalamdb-go/core/statement"
	"github.com/kalamdb/kalamdb-go/core/storage"
	"github.com/kalamdb/kalamdb-go/core/system"
	"github.com/kalamdb/kalamdb-go/internal/records/applied"
	"github.com/kalamdb/kalamdb-go/live"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/dialect"
)

// Checks compiles the CHECK constraints of tables. sql/engine.Engine does.
type Checks interface {
	// CompileChecks refuses a table whose constraints can't be evaluated.
	CompileChecks(ctx context.Context, t *ddl.Table) error
}

// Parts are what a Schema works with. All are required, but where it is said.
type Parts struct {
	Tables   *system.Tables
	Reader   *reading.Reader
	Catalog  *catalog.Catalog
	Checks   Checks
	Storages *storage.Registry
	Jobs     *job.Manager
	Hub      *live.Hub
	Indexing *indexing.Filler
	Verifier *rowcheck.Verifier // nil refuses ADD CHECK
	Rewriter *rewrite.Rewriter  // nil refuses changes that rewrite rows
	Gen      *clock.Generator
	Now      func() time.Time
	// FollowFlows reads again which flows and topics there are.
	FollowFlows func() error
	// BackedUp reports whether a backup may need the last changes of a table. A job then removes its
	// rows, after saving those. Nil means never.
	BackedUp func(*ddl.Table) (bool, error)
	// SettleSplit is called before each change. It ends an interrupted hand-over of owners to a new
	// shard, so that it is known which shards there are. It may be nil.
	SettleSplit func(context.Context) error
	// Deprecated: these are ignored, since every node runs release 0.4 or later.
	Upgraded, UpgradedTo03, UpgradedTo04, NoWayBackTo03 func() bool
}

// Schema changes the catalogue. It is safe for concurrent use.
type Schema struct {
	Parts
	turn     chan struct{} // holds a token: one change of the catalogue at a time
	term     uint64        // of the last change, as the leader of a cluster; of who has the token
	building sync.Map      // of ident.TableID: tables whose indexes are being built, and rewrites

	awaitedRewrites sync.Map // of ident.TableID to chan rewriteOutcome
}

// steps are what a change of the catalogue does while no other one runs. Its tables, and their
// log, are in its term.
type steps struct {
	*Schema
	*system.Tables
}

// New returns a Schema.
func New(p Parts) *Schema {
	s := &Schema{Parts: p, turn: make(chan struct{}, 1)}
	s.turn <- struct{}{}
	return s
}

// Statements returns the statements that change the catalogue.
func (s *Schema) Statements() statement.Table {
	create := statement.Change(s.createAny)
	return statement.Table{
		dialect.CreateNamespace:   {Change: inTurn(s, (*steps).createNamespace), Who: access.DBA},
		dialect.AlterNamespace:    {Change: inTurn(s, (*steps).alterNamespace), Who: access.DBA},
		dialect.DropNamespace:     {Change: inTurn(s, (*steps).dropNamespace), Who: access.DBA},
		dialect.CreateUserTable:   {Change: create, Tell: answerCreated, Who: access.Makers},
		dialect.CreateStreamTable: {Change: create, Tell: answerCreated, Who: access.Makers},
		dialect.CreateSharedTable: {Change: create, Tell: answerCreated, Who: access.DBA},
		dialect.AlterTable:        {Change: statement.Change(s.changeTable), Who: access.Creators},
		dialect.DropTable:         {Change: inTurn(s, (*steps).dropAny), Who: access.Creators},
		dialect.RenameTable:       {Change: inTurn(s, (*steps).renameTables), Who: access.Creators},
		dialect.TruncateTable:     {Change: inTurn(s, (*steps).truncateTable), Who: access.DBA},
		dialect.CreateIndex:       {Change: statement.Change(s.createIndex), Who: access.Creators},
		dialect.Grant:             {Change: inTurn(s, (*steps).changeRules), Who: access.Makers},
		dialect.Revoke:            {Change: inTurn(s, (*steps).changeRules), Who: access.Makers},
		dialect.CreatePolicy:      {Change: inTurn(s, (*steps).changeRules), Who: access.Makers},
		dialect.DropPolicy:        {Change: inTurn(s, (*steps).changeRules), Who: access.Makers},
		dialect.DropIndex:         {Change: statement.Change(s.dropIndex), Who: access.Creators},
	}
}

// inTurn is statement.Change for a change that runs while there is no other one of the
// catalogue, so that none meets another's half-made table.
func inTurn[N dialect.Node](s *Schema,
	f func(*steps, context.Context, *statement.Call, N) (string, error),
) func(context.Context, *statement.Call) (string, error) {
	return func(ctx context.Context, c *statement.Call) (string, error) {
		return s.change(ctx, func(ctx context.Context, in *steps) (string, error) {
			return statement.Change(func(
				ctx context.Context, c *statement.Call, n N,
			) (string, error) {
				return f(in, ctx, c, n)
			})(ctx, c)
		})
	}
}

// timeout bounds a change of the catalogue once it has begun.
const timeout = time.Minute

// Exclusively runs f while no other change of the catalogue runs, and makes
// the outcome known whatever it is. Once begun it goes on although the client
// is gone, so that nothing is left half done by that. What f writes goes through the
// tables it is given: a later leader of the system tables has them refuse it.
func (s *Schema) Exclusively(ctx context.Context,
	f func(context.Context, *system.Tables) (string, error),
) (string, error) {
	return s.change(ctx, func(ctx context.Context, in *steps) (string, error) {
		return f(ctx, in.Tables)
	})
}

// change is Exclusively for changes that take steps.
func (s *Schema) change(ctx context.Context,
	f func(context.Context, *steps) (string, error),
) (string, error) {
	if err := s.lock(ctx); err != nil {
		return "", err
	}
	defer s.unlock()
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), timeout)
	defer cancel()
	log, err := s.inTerm(ctx)
	if err != nil {
		return "", err
	}
	if r := applied.RequestOf(ctx); r != nil && !r.Marked.Load() {
		if err := r.Check(); err != nil { // another leader may have run a copy meanwhile
			return "", err
		}
	}
	message, err := f(ctx, &steps{s, s.Tables.Over(log)})
	switch {
	case !fault.Is(err, fault.NotLeader):
	case !log.Changed():
		err = replica.NotLeading(ident.SystemShard)
	default:
		err = fault.New(fault.NotLeader, "another node became the leader of the system tables "+
			"during the change, and has either completed or undone it; check the schema, or send "+
			"the statement again")
	}
	if refresh := s.Catalog.Refresh(); err == nil {
		err = refresh
	}
	return message, err
}

func (s *Schema) lock(ctx context.Context) error {
	select {
	case <-s.turn:
		return nil
	case <-ctx.Done():
		return fault.From(ctx.Err())
	}
}

func (s *Schema) unlock() { s.turn <- struct{}{} }

// inTerm returns the log for a change of the catalogue by this node as the leader of the
// system tables. The first one of a term tells these of it: a change that an
// earlier leader is at ends there, so that none runs beside those of this node.
// REQUIRES: the schema is locked.
func (s *Schema) inTerm(ctx context.Context) (*replica.Termed, error) {
	log := s.Tables.Log
	if s.Reader.Alone() {
		return replica.As(log, 0), s.settleSplit(ctx)
	}
	node, term := log.Leader(ident.SystemShard)
	if node != log.Node() {
		return nil, replica.NotLeading(ident.SystemShard)
	}
	if term != s.term {
		out, err := replica.Propose(ctx, log, &command.Command{
			Shard: ident.SystemShard, Clock: s.Tables.Clock.Now(), Epoch: term,
		})
		switch {
		case err != nil:
			return nil, err
		case fault.Is(out.Err, fault.NotLeader):
			return nil, replica.NotLeading(ident.SystemShard)
		case out.Err != nil:
			return nil, out.Err
		}
		if err := s.Reader.CatchUp(ctx); err != nil {
			return nil, err
		}
		s.term = term
	}
	return replica.As(log, term), s.settleSplit(ctx)
}

func (s *Schema) settleSplit(ctx context.Context) error {
	if s.SettleSplit == nil {
		return nil
	}
	return s.SettleSplit(ctx)
}

// Recover finishes what a crash left half done: tables that were being dropped
// go, and so do those that were being made, since nobody was told of them; what
// ALTER and TRUNCATE have begun is finished, or undone where nobody saw it.
// It is called before statements are run or, in a cluster, when this node comes to
// lead the system tables; changes that it has begun since are waited for.
func (s *Schema) Recover(ctx context.Context) error {
	if err := s.lock(ctx); err != nil {
		return err
	}
	defer s.unlock()
	log, err := s.inTerm(ctx)
	if err != nil {
		return err
	}
	in := &steps{s, s.Tables.Over(log)}
	if err := s.Reader.CatchUp(ctx); err != nil {
		return err
	}
	for _, t := range s.Catalog.Snapshot().All() {
		if s.rewriting(t) { // its job may have to wait for a turn, but writes must not
			if err := in.resumeWrites(ctx, t); err != nil {
				return fault.Wrap(fault.CodeOf(err), err, "resume the writes to table %s", t.FullName())
			}
		}
		if s.notBuilding(t) != nil { // by this node, which goes on
			continue
		}
		var err error
		if t.State == ddl.Ready {
			if err = in.tellMissing(ctx, t); err == nil {
				err = in.settle(ctx, t)
			}
		} else {
			err = in.finishDrop(ctx, t)
		}
		if err != nil {
			return fault.Wrap(fault.CodeOf(err), err, "clean up the unfinished table %s", t.FullName())
		}
	}
	return s.Catalog.Refresh()
}
