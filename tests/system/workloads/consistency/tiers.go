package consistency

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/kalamdb/kalamdb-go/tests/system/harness"
)

const moverPeriod = 3100 * time.Millisecond

// tiers is the load of flushes and compactions that are asked for, beside those that
// begin by themselves. What the other loads read is in files, then.
type tiers struct{ run *run }

func (m *tiers) setUp(context.Context) error { return nil }

func (m *tiers) work(ctx context.Context) {
	var tables []string
	for table := range m.run.tables() {
		tables = append(tables, "consistency."+table)
	}
	slices.Sort(tables)
	var wg sync.WaitGroup
	for _, verb := range []string{"FLUSH TABLE ", "COMPACT TABLE "} {
		c := m.run.Client(verb, "")
		wg.Go(func() {
			for range m.run.operations(ctx, moverPeriod) {
				sql := verb + tables[c.Rand.IntN(len(tables))]
				_, err := c.Ask(ctx, sql)
				if !harness.HasCode(err, "TABLE_NOT_FOUND") { // as one is that comes and goes
					m.run.unexpected(sql, err)
				}
				m.run.count("moves")
			}
		})
	}
	wg.Wait()
}

// check waits until no job is left. None may have failed.
func (m *tiers) check(ctx context.Context) error {
	c := m.run.Client("jobs", "")
	if err := c.AwaitJobs(ctx, "consistency"); err != nil {
		return err
	}
	sql := "SELECT kind, table_name, message, error FROM system.jobs WHERE status = 'failed'"
	if len(m.run.Workloads) > 1 {
		sql += " AND namespace = 'consistency'"
	}
	rows, err := c.Rows(ctx, sql)
	if len(rows) > 0 {
		m.run.violation("jobs", "jobs have failed: %q", rows)
	}
	return err
}

// checkTables has each node look for damage of what it holds: rows, indexes, and the
// files that they point to. Replicas are compared by that too, also of system tables, which
// the servers write all the while.
func (r *run) checkTables(ctx context.Context) error {
	var tables []string
	if r.IsCluster() { // a single server has no replicas to compare
		tables = []string{"system.users", "system.jobs", "system.nodes", "system.shards",
			"system.audit_log"}
	}
	for table := range r.tables() {
		tables = append(tables, "consistency."+table)
	}
	for _, table := range tables {
		c := r.Client("check-table-"+table, "")
		c.Timeout = harness.Patience
		for _, n := range r.Members() {
			if err := c.CheckTable(ctx, n, table); err != nil {
				return err
			}
		}
	}
	return nil
}
