// Package checks has CHECK TABLE, and the job that compares the replicas of all shards. What is
// compared is in core/check.
package checks

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/access"
	"github.com/kalamdb/kalamdb-go/core/check"
	"github.com/kalamdb/kalamdb-go/core/job"
	"github.com/kalamdb/kalamdb-go/core/member"
	"github.com/kalamdb/kalamdb-go/core/remote"
	"github.com/kalamdb/kalamdb-go/core/replica"
	"github.com/kalamdb/kalamdb-go/core/statement"
	"github.com/kalamdb/kalamdb-go/core/storage"
	"github.com/kalamdb/kalamdb-go/core/system"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/dialect"
	"github.com/kalamdb/kalamdb-go/sql/dialect/ast"
	"github.com/kalamdb/kalamdb-go/sql/result"
)

// Parts are what the statement works with. Copies, Watch and Groups are nil for a server alone.
type Parts struct {
	*system.Tables
	Catalog  *catalog.Catalog
	Storages *storage.Registry
	Nodes    *remote.Nodes
	Copies   check.Copies // the files of cold rows on other nodes
	Watch    *member.Watch
	Groups   Groups
	Alone    bool // no other node changes anything
	Work     *job.Parts
}

// Statements returns the statement. Other nodes may ask this one for what it has.
func Statements(p Parts) statement.Table {
	k := &checker{Parts: p}
	k.shard = remote.New(p.Nodes, "check", k.checkShard)
	if p.Groups != nil {
		k.replicas = newReplicas(p)
		p.Work.Add(job.Compare, k.replicas.compareShard)
	}
	return statement.Table{
		dialect.CheckTable: {Run: statement.Run(k.table), Who: access.DBA, // reads all there is
			Timeout: statement.Of(func(*ast.CheckTable) time.Duration { return ast.MaxWait })},
	}
}

type checker struct {
	Parts
	shard    *remote.Func[ident.TableID, check.Finding]
	replicas *replicas // nil for a server alone
}

var columns = []result.Column{
	{Name: "kind", Kind: value.Text, NotNull: true},
	{Name: "name", Kind: value.Text, NotNull: true},
	{Name: "shard", Kind: value.Int32, NotNull: true},
	{Name: "rows", Kind: value.Int64, NotNull: true},
	{Name: "status", Kind: value.Text, NotNull: true},
	{Name: "message", Kind: value.Text},
}

// table compares a table with itself, with its files and with its replicas, and
// answers what was looked at and what is damaged.
func (k *checker) table(ctx context.Context, c *statement.Call, n *ast.CheckTable) (
	*statement.Answer, error,
) {
	t, err := c.Table(&n.TableRef)
	if err != nil {
		return nil, err
	}
	if t.Kind == ddl.SystemTable {
		kept := catalog.KeptByName(t.Name)
		if kept == nil || k.Alone {
			return nil, fault.New(fault.Unsupported, "system table %s can't be checked", t.FullName())
		}
		t = kept.Table()
	}
	found, err := k.findings(ctx, t)
	if err != nil {
		return nil, err
	}
	damaged, unknown := 0, 0
	rows := make([][]value.Value, len(found))
	for i, f := range found {
		switch f.Status {
		case check.OK:
		case string(fault.Corruption):
			damaged++
		default:
			unknown++
		}
		rows[i] = []value.Value{
			result.Text(f.Kind), result.Text(f.Name), value.NewInt(value.Int32, int64(f.Shard)),
			value.NewBigInt(f.Rows), result.Text(f.Status), result.TextOrNull(f.Message),
		}
	}
	message := fmt.Sprintf("no damage found in table %s", t.FullName())
	if damaged+unknown > 0 {
		message = fmt.Sprintf("table %s has %d damaged parts, and %d parts could not be checked",
			t.FullName(), damaged, unknown)
	}
	return &statement.Answer{Columns: columns, Rows: result.Given(rows), Message: message}, nil
}

// findings checks all shards of a table: the replicas of this node, so that each node can
// be asked for its own, and where it has none those of the leaders. A shard without a
// leader is a finding then.
func (k *checker) findings(ctx context.Context, t *ddl.Table) (all []check.Finding, err error) {
	shards := t.ShardsIn(k.DB.Layout())
	if t.Kind == ddl.SystemTable {
		shards = append(shards, k.DB.Layout().Users()...) // which may have rows of it
	}
	here := make(map[ident.ShardID][]check.Finding)
	var away []ident.ShardID
	for _, s := range shards {
		if k.Log.Holds(s) {
			err = k.checkShard(ctx, s, t.ID, func(f check.Finding) error {
				here[s] = append(here[s], f)
				return nil
			})
		}
		if !k.Log.Holds(s) || replica.IsElsewhere(err) { // the replica may have left during its check
			away, err = append(away, s), nil
		} else if err != nil {
			return nil, err
		}
	}
	found, err := k.shard.List(ctx, away, t.ID)
	if err != nil && !fault.Is(err, fault.NoQuorum) {
		return nil, err
	}
	for _, s := range shards {
		of, ok := found[s]
		switch {
		case !slices.Contains(away, s):
			of = here[s]
		case !ok:
			of = []check.Finding{check.Unread(t, s, err)}
		}
		for _, f := range of {
			if len(all) < check.MaxFindings || f.Status != check.OK {
				all = append(all, f)
			}
		}
	}
	return all, nil
}

// checkShard checks this node's replica of one shard of a table.
func (k *checker) checkShard(
	ctx context.Context, s ident.ShardID, id ident.TableID, emit func(check.Finding) error,
) error {
	cat := k.Catalog.Snapshot()
	t, ok := cat.TableByID(id)
	if kept := catalog.KeptByID(id); kept != nil {
		t, ok = kept.Table(), true
	}
	if !ok {
		return fault.New(fault.TableNotFound, "the table was dropped while it was being checked")
	}
	if _, has := k.DB.Partition(t.Partition(s)); !has && t.Kind != ddl.SystemTable {
		if err := k.Log.Barrier(ctx, s); err != nil { // a new replica may not have caught up
			return err
		}
	}
	env := check.Env{DB: k.DB, Catalog: cat, Files: k.Storages.Bucket, Copies: k.Copies}
	if k.replicas != nil {
		env.Replicas = k.replicas
	}
	return check.Shard(ctx, env, t, s, emit)
}
