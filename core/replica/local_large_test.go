package replica

import (
	"context"
	"testing"

	"golang.org/x/sync/semaphore"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/internal/fair"
)

func TestLocal_admitLarge(t *testing.T) {
	l := &Local{large: semaphore.NewWeighted(maxLargeCost)}
	admit := func(ctx context.Context, role ident.Role, rows int) (int64, error) {
		task := new(fair.Task)
		task.Init(nil, "ana", role)
		p := &proposal{cs: []*command.Command{{Writes: make([]command.Write, rows)}}}
		return l.admitLarge(new(fair.Context).With(ctx, task), p)
	}
	if cost, err := admit(t.Context(), ident.RoleUser, 100_000); cost != maxLargeCost || err != nil {
		t.Fatalf("a huge write costs %d: %v", cost, err)
	}
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := admit(ended, ident.RoleUser, 1000); !fault.Is(err, fault.Cancelled) {
		t.Errorf("a second large write did not wait: %v", err)
	}
	for role, rows := range map[ident.Role]int{ident.RoleUser: 10, ident.RoleService: 100_000} {
		if cost, err := admit(ended, role, rows); cost != 0 || err != nil {
			t.Errorf("%d rows of a %s cost %d: %v", rows, role, cost, err)
		}
	}
}

func TestLocal_fillLeavesALargeProposalToTheNextBatch(t *testing.T) {
	for _, firstIsLarge := range []bool{false, true} {
		l := &Local{opts: Options{}.withDefaults(), queue: make(chan *proposal, 1), syncSlots: make(chan struct{}, 1)}
		propose := func(large bool) *proposal {
			p := &proposal{cs: []*command.Command{{}}, large: large}
			p.state.Store(withdrawn) // so that no store is needed
			return p
		}
		l.queue <- propose(true)
		l.fill(new(inflightBatch), propose(firstIsLarge))
		if held := l.deferred != nil; held == firstIsLarge {
			t.Errorf("behind a large proposal: %t; left to the next batch: %t", firstIsLarge, held)
		}
	}
}
