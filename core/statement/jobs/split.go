package jobs

import (
	"context"
	"crypto/sha256"
	"fmt"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/access"
	"github.com/kalamdb/kalamdb-go/core/job"
	"github.com/kalamdb/kalamdb-go/core/statement"
	"github.com/kalamdb/kalamdb-go/sql/dialect"
)

// SplitStatement returns CLUSTER SPLIT. start starts its job with the given owner and parameters.
func SplitStatement(start func(context.Context, job.Request) (job.Record, error)) statement.Table {
	run := func(ctx context.Context, c *statement.Call) (*statement.Answer, error) {
		if start == nil {
			return nil, fault.New(fault.Unsupported, "this executor can't split shards")
		}
		r := job.Request{Owner: c.ID.Caller, Params: make(map[string]string)}
		if request, err := c.Request(); err != nil {
			return nil, err
		} else if request != nil {
			r.Params["request"] = fmt.Sprintf("%.16x", sha256.Sum256([]byte(request.ID)))
		}
		rec, err := start(ctx, r)
		if err != nil {
			return nil, err
		}
		return started([]job.Record{rec}, fmt.Sprintf("job %s is %s", rec.ID, rec.State)), nil
	}
	return statement.Table{dialect.ClusterSplit: {Run: run, Who: access.DBA}}
}
