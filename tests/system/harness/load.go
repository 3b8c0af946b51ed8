package harness

import (
	"context"
	"fmt"

	"github.com/kalamdb/kalamdb-go/internal/testkit/blackbox"
)

// FrequentFlushes returns settings with which rows move to the cold tier within seconds.
func FrequentFlushes() []string {
	return []string{"KALAMDB_FLUSH_CHECK_INTERVAL=250ms", "KALAMDB_FLUSH_ROWS=200",
		"KALAMDB_FLUSH_MIN_ROWS=5", "KALAMDB_FLUSH_COMPACT_SEGMENTS=3", "KALAMDB_FLUSH_KEEP_ROWS=2"}
}

// Resend continues like Ask with a request for which Once has returned ErrUnknown.
func (c *Client) Resend(ctx context.Context, r blackbox.Request) (*blackbox.Answer, error) {
	r.Retry = true
	return c.repeat(ctx, c.AnyNode, r)
}

// AwaitJobs waits until a namespace has no unfinished job.
func (c *Client) AwaitJobs(ctx context.Context, namespace string) error {
	return Eventually(ctx, func() error {
		rows, err := c.Rows(ctx, "SELECT job_id, kind, status, message, error FROM system.jobs "+
			"WHERE namespace = $1 AND status NOT IN ('completed', 'failed', 'cancelled', 'skipped')",
			namespace)
		if len(rows) > 0 {
			return fmt.Errorf("jobs have not ended: %q", rows)
		}
		return err
	})
}
