package nodes

import (
	"cmp"
	"context"
	"fmt"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/member"
	"github.com/kalamdb/kalamdb-go/core/statement"
	"github.com/kalamdb/kalamdb-go/sql/result"
)

// logCut is what a node has cut off the logs of its replicas.
type logCut struct {
	Shards  int    `json:"shards"`
	Removed uint64 `json:"removed"` // entries
}

// keepEntries is how many entries of each log stay when all are cut: a replica that
// lacks more gets all of the shard anew.
const keepEntries = 1024

func (p *nodes) cutHere(
	ctx context.Context, _ ident.ShardID, _ struct{}, emit func(logCut) error,
) error {
	var sum logCut
	var first error
	for s := ident.SystemShard; s <= p.DB.Layout().Last(); s++ {
		if !p.Log.Holds(s) {
			continue
		}
		c, err := p.Groups.Cut(ctx, s, keepEntries)
		if first = cmp.Or(first, err); err == nil {
			sum.Shards++
			sum.Removed += c.Removed
		}
	}
	if first != nil {
		return first
	}
	return emit(sum)
}

// cutAll has each node take a snapshot of each shard now, up to which its log is cut.
func (p *nodes) cutAll(ctx context.Context, _ *statement.Call) (*statement.Answer, error) {
	if p.Groups == nil {
		return nil, errAlone
	}
	nodes, err := p.present()
	if err != nil {
		return nil, err
	}
	cuts, errs := member.AskAll(ctx, p.Watch, p.cut, nodes, struct{}{})
	rows, done := make([][]value.Value, len(nodes)), 0
	for i, n := range nodes {
		status, why := "ok", value.NullValue
		if errs[i] == nil {
			done++
		} else {
			told := fault.From(errs[i])
			status, why = string(told.Code), result.Text(told.Message)
		}
		rows[i] = []value.Value{result.Int(int(n)), result.Int(cuts[i].Shards),
			value.NewBigInt(int64(cuts[i].Removed)), result.Text(status), why}
	}
	return &statement.Answer{
		Columns: []result.Column{
			{Name: "node", Kind: value.Int32, NotNull: true},
			{Name: "shards", Kind: value.Int32, NotNull: true},
			{Name: "entries_removed", Kind: value.Int64, NotNull: true},
			{Name: "status", Kind: value.Text, NotNull: true},
			{Name: "message", Kind: value.Text},
		},
		Rows:    result.Given(rows),
		Message: fmt.Sprintf("%d of %d nodes truncated their logs", done, len(nodes)),
	}, nil
}
