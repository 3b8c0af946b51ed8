package topics_test

import (
	"strings"
	"testing"
	"time"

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

func TestStatements_sameRequestID(t *testing.T) {
	t.Parallel()
	const (
		ack    = "ACK chat.news GROUP 'w' UPTO OFFSET 0"
		nack   = "NACK chat.news GROUP 'w' OFFSET 0"
		retry  = "RETRY TOPIC chat.news GROUP 'w'"
		rewind = "RESET CONSUMER GROUP 'w' ON chat.news TO 0"
	)
	for name, c := range map[string]struct {
		before  []string
		sql     string
		between []string
		want    string // the offset that is delivered in the end
	}{
		"ACK":                {nil, ack, []string{rewind, take}, "0"},
		"ACK without effect": {[]string{ack}, ack, []string{rewind, take}, "0"},
		"EXTEND": {nil, "EXTEND chat.news GROUP 'w' OFFSET 0 BY '2h'",
			[]string{rewind, take}, "0"},
		"RETRY":                {[]string{nack, take, nack}, retry, []string{take, nack, take, nack}, ""},
		"RETRY without effect": {nil, retry, []string{nack, take, nack}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			b, pass := timedBench(t, topics.Options{Deliveries: 2}, 1)
			send := func(first []string) (message string) {
				for _, sql := range first {
					b.run(root, sql)
				}
				b.reload()
				b.must(b.Execute(t.Context(), root, engine.Request{SQL: c.sql, RequestID: "r"},
					func(r *engine.Result) error { message = r.Message; return nil }))
				return message
			}
			b.want(take, "0", "offset")
			if first, second := send(c.before), send(c.between); first != second {
				t.Errorf("%q, then %q", first, second)
			}
			pass(time.Hour)
			b.want(take, c.want, "offset")
		})
	}
}
