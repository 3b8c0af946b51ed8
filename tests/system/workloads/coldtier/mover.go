package coldtier

import (
	"context"
	"fmt"

	"github.com/kalamdb/kalamdb-go/internal/testkit/blackbox"
	"github.com/kalamdb/kalamdb-go/tests/system/harness"
)

// movers are the statements that move rows, each list given in random order by
// a caller of its own, so that flushes and compactions meet.
var movers = [][]string{
	{"FLUSH TABLE " + userTable, "FLUSH TABLE " + userTable + " FOR USER '%s'",
		"FLUSH TABLE " + sharedTable},
	{"COMPACT TABLE " + userTable, "COMPACT TABLE " + sharedTable, "FLUSH ALL IN " + namespace},
}

// move runs one of the statements, and waits for its jobs.
func (r *run) move(ctx context.Context, c *harness.Client, statements []string) error {
	sql := statements[c.Rand.IntN(len(statements))]
	if sql == movers[0][1] {
		sql = fmt.Sprintf(sql, userName(c.Rand.IntN(users)))
	}
	return r.job(ctx, c, sql)
}

// job runs a statement and waits for the jobs that it starts, which must not fail.
func (r *run) job(ctx context.Context, c *harness.Client, sql string) error {
	started, err := result(ctx, c, sql)
	if err != nil {
		return err
	}
	for _, id := range column(started, "job_id") {
		if id == "NULL" {
			continue
		}
		job, err := result(ctx, c, "WAIT FOR JOB '"+id+"' TIMEOUT '120s'")
		if err != nil {
			return fmt.Errorf("%s: %w", sql, err)
		}
		kind, status := column(job, "kind"), column(job, "status")
		if len(status) != 1 || len(kind) != 1 || status[0] != "completed" && status[0] != "skipped" {
			return fmt.Errorf("%s: its job is %q", sql, job.Strings())
		}
		r.tally(kind[0]+" "+status[0], 1)
	}
	return nil
}

// result returns the result of one statement.
func result(ctx context.Context, c *harness.Client, sql string) (*blackbox.Result, error) {
	answer, err := c.Ask(ctx, sql)
	switch {
	case err != nil:
		return nil, fmt.Errorf("%s: %w", sql, err)
	case len(answer.Results) != 1:
		return nil, fmt.Errorf("%s: %d results", sql, len(answer.Results))
	}
	return &answer.Results[0], nil
}

// column returns a column of a result by its name; a name that is not there is
// an empty column.
func column(a *blackbox.Result, name string) (cells []string) {
	for i, c := range a.Schema {
		if c.Name != name {
			continue
		}
		for _, row := range a.Strings() {
			cells = append(cells, row[i])
		}
	}
	return cells
}
