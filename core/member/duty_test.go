package member

import (
	"context"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/replica"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
)

// onTakeUp is Jobs that only calls a function.
type onTakeUp func(context.Context) error

func (f onTakeUp) TakeUp(ctx context.Context) error { return f(ctx) }
func (onTakeUp) Begin()                             {}
func (onTakeUp) Rest() error                        { return nil }

func TestDuty_previousLeaderStoresNoJobAfterTakeUp(t *testing.T) {
	b, must := foundedBook(t)
	var late error
	d := &Duty{Log: b.Log, clock: b.Clock, Recover: func(context.Context) error { return nil },
		Jobs: onTakeUp(func(ctx context.Context) error {
			late = b.Over(replica.As(b.Log, 6)).Put(ctx, catalog.KeptJobs, "late", struct{}{}, 0)
			return nil
		})}
	must(d.takeUp(t.Context(), 7))
	if !fault.Is(late, fault.NotLeader) {
		t.Errorf("the previous leader's write returned %v, want NOT_LEADER", late)
	}
}
