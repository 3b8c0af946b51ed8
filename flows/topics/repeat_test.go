package topics_test

import (
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/flows/topics"
)

func TestNack_sameRequestID(t *testing.T) {
	t.Parallel()
	b, _ := timedBench(t, topics.Options{Deliveries: 2}, 1)
	nack := func(id, want string) {
		t.Helper()
		var got string
		b.must(b.Execute(t.Context(), root, engine.Request{SQL: "NACK chat.news GROUP 'w' OFFSET 0", RequestID: id},
			func(r *engine.Result) error { got = r.Message; return nil }))
		if !strings.Contains(got, want) {
			t.Errorf("request %s: %q, want %q", id, got, want)
		}
	}
	b.want(take, "0", "offset")
	nack("a", "delivered again")
	b.want(take, "0", "offset")
	b.reload()
	nack("a", "delivered again")
	b.want("SELECT * FROM system.topic_offsets", "1", "in_flight")
	nack("b", "dead letter")
	nack("b", "dead letter")
	nack("a", "delivered again")
	if s := b.own.Stats()[0]; s.Failed != 2 || s.GivenUp != 1 {
		t.Errorf("the metrics are %+v", s)
	}
}
