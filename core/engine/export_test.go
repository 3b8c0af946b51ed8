package engine

import (
	"context"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/apply"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/sql/plan"
	"github.com/kalamdb/kalamdb-go/store/row"
	"github.com/kalamdb/kalamdb-go/store/table"
)

// WrapQueryEngine replaces the query engine with what wrap returns. No statement may be running.
func (e *Engine) WrapQueryEngine(wrap func(plan.Engine) plan.Engine) { e.exec.SQL = wrap(e.exec.SQL) }

// DuringSchemaChange runs f as if it were a change of the schema.
func (e *Engine) DuringSchemaChange(ctx context.Context, f func() error) error {
	return e.exec.BetweenChanges(ctx, f)
}

// AskForSystemShard is member.Self.AskForSystemShard.
func (e *Engine) AskForSystemShard(ctx context.Context) error { return e.self.AskForSystemShard(ctx) }

// Propose proposes a command on this node.
func (e *Engine) Propose(ctx context.Context, c *command.Command) (apply.Outcome, error) {
	c.Clock = e.clock.Now()
	return e.log.Propose(ctx, c)
}

// PrepareDelete prepares the deletion of an owner's first row of app.t, on shard 1.
func (e *Engine) PrepareDelete(ctx context.Context, tx command.Tx, owner ident.UserID) (apply.Outcome, error) {
	t, err := e.catalog.Snapshot().Table("app", "t")
	if err != nil {
		return apply.Outcome{}, err
	}
	v := e.db.View()
	defer v.Release()
	part, _ := v.Partition(t.Partition(1))
	rows := table.Table{Part: part}.Headers(v, owner, table.Span{})
	defer rows.Close()
	rows.Next()
	rec, _, err := table.Table{Part: part}.Peek(v, owner, rows.PK())
	if err != nil {
		return apply.Outcome{}, err
	}
	return e.Propose(ctx, &command.Command{Shard: 1, Prepare: &command.Prepare{Tx: tx}, Writes: []command.Write{{
		Table: t.ID, Schema: t.Version, Op: row.Delete, User: owner, PK: rows.PK(), Expect: rec.Seq,
		Codec: rec.Codec, Payload: rec.Payload,
	}}})
}

// WithoutMeter runs f while plain statements are not added to the totals. No other may be running.
func (e *Engine) WithoutMeter(f func()) {
	meter := e.exec.Board.Meter
	defer func() { e.exec.Board.Meter = meter }()
	e.exec.Board.Meter = nil
	f()
}

// StepClock makes the wall clock read what stepped returns, without moving the monotonic clock.
func (o *Options) StepClock(stepped func(time.Time) time.Time) { o.stepped = stepped }
