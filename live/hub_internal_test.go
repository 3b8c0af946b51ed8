package live

import (
	"testing"

	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/predicate"
)

// No callback runs between the two steps of Subscribe, so this test takes them itself.
func TestSubscription_endedDuringSubscribe(t *testing.T) {
	h := New(Options{})
	spec := Spec{Query: &predicate.Query{Table: &ddl.Table{}, Window: &predicate.Window{Limit: 1}}}
	s := newSubscription(h, spec)
	if err := h.register(s, 0); err != nil {
		t.Fatal(err)
	}
	h.EndShard(0)
	s.shard.add(s, spec.Query, spec.User)

	spec.After = s
	if s.Known() != (Known{}) || s.Columns() != nil || newSubscription(h, spec).state != loading {
		t.Error("a subscription that was never polled must have delivered nothing")
	}
}
