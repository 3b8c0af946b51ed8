package coldtier

import (
	"context"
	"fmt"

	"github.com/kalamdb/kalamdb-go/tests/system/harness"
)

// check compares everything with what was acknowledged, by every way of reading
// it, before rows move again and behind one more flush and compaction.
func (r *run) check(ctx context.Context, p *harness.Phase) error {
	if err := r.checkRealms(ctx); err != nil {
		return err
	}
	if err := r.arrive(ctx, r.root); err != nil {
		return fmt.Errorf("%s: %w", leaver, err)
	}
	if err := r.root.AwaitJobs(ctx, namespace); err != nil {
		return err
	}
	if r.root.Rand.IntN(2) == 0 || p.Number == len(r.Faults)-1 {
		for _, sql := range []string{"FLUSH ALL IN " + namespace, "COMPACT TABLE " + userTable,
			"COMPACT TABLE " + sharedTable} {
			if err := r.job(ctx, r.root, sql); err != nil {
				return err
			}
		}
		if err := r.checkRealms(ctx); err != nil {
			return err
		}
	}
	for _, table := range []string{userTable, sharedTable} {
		if err := r.root.CheckTable(ctx, r.root.AnyNode(), table); err != nil {
			return err
		}
	}
	return harness.Eventually(ctx, func() error { return r.checkFiles(ctx) })
}

// checkRealms reads all realms in every way.
func (r *run) checkRealms(ctx context.Context) error {
	for _, m := range r.realms {
		for _, q := range m.reads(r.root.Rand) {
			if err := r.compare(ctx, m, q); err != nil {
				return fmt.Errorf("%s: %s: %w", m.name, q.sql, err)
			}
		}
		for id := m.lo; id < m.hi; id += 1 + r.root.Rand.Int64N(m.hi-m.lo)/8 {
			if err := r.compare(ctx, m, m.byKey(id)); err != nil {
				return fmt.Errorf("%s: row %d: %w", m.name, id, err)
			}
		}
		if err := r.count(ctx, m); err != nil {
			return fmt.Errorf("%s: count: %w", m.name, err)
		}
		// A busy cluster may change a leader. Wrong rows are reported at the first attempt.
		if err := harness.Eventually(ctx, func() error { return r.snapshot(ctx, m) }); err != nil {
			return fmt.Errorf("%s: live snapshot: %w", m.name, err)
		}
	}
	return nil
}

func (m *realm) byKey(id int64) read {
	q := read{fmt.Sprintf("SELECT id, n, body FROM %s WHERE id = %d", m.table, id), nil}
	if c, ok := m.rows[id]; ok {
		q.want = map[int64]content{id: c}
	}
	return q
}
