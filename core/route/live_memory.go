package route

import (
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/exec"
	"github.com/kalamdb/kalamdb-go/core/internal/groups/livemerge"
	"github.com/kalamdb/kalamdb-go/core/session"
	"github.com/kalamdb/kalamdb-go/internal/memory"
	"github.com/kalamdb/kalamdb-go/live"
)

// freeRequestBytes is how much of a live query's SQL text and parameters is not charged to the
// memory budget. The limits on the number of subscriptions bound the uncharged total.
const freeRequestBytes = 4 << 10

func payerOf(id session.Identity) memory.Payer {
	return memory.PayerOf(id.Caller, id.Role, id.Acting())
}

// chargeRequest charges the memory budget for the SQL and parameters that f keeps for reopening.
func (f *follower) chargeRequest(sub *exec.Subscription) error {
	if sub.Of != "" && !f.localOnly {
		return nil // a per-group subquery shares its parent's request, which is already charged
	}
	size := int64(len(sub.SQL)+len(sub.Namespace)+len(sub.Options.Groups)) +
		livemerge.RowsSize([][]value.Value{sub.Params})
	f.memory.OpenLive(f.r.opts.Memory, payerOf(f.id))
	return f.memory.Grow(max(size-freeRequestBytes, 0))
}

// messagesSize returns the memory of the values in msgs, which is about that of their encoding.
func messagesSize(msgs []live.Message) (size int64) {
	for _, m := range msgs {
		switch m := m.(type) {
		case live.Batch:
			size += livemerge.RowsSize(m.Rows)
		case live.Changed:
			if size += livemerge.RowsSize(m.Rows) + livemerge.RowsSize(m.Old); m.Append != nil {
				size += int64(len(m.Append.Text))
			}
		}
	}
	return size
}

func endForMemory(err error) []live.Message {
	return []live.Message{live.Ended{Reason: live.Failed, Err: err}}
}
