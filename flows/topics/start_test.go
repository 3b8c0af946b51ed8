package topics_test

import (
	"testing"

	"github.com/kalamdb/kalamdb-go/flows/topics"
)

func TestBacklog_unreadPartitions(t *testing.T) {
	t.Parallel()
	b := newBench(t, topics.Options{})
	b.run(root, "CREATE TOPIC wide PARTITIONS 3")
	b.run(root, "ALTER TOPIC wide ADD SOURCE chat.messages ON INSERT")
	f := b.open(b.own, nil)
	b.insert(0, 29)
	f.copy()
	b.run(root, "CONSUME FROM wide GROUP 'w' LIMIT 1")
	b.want("SELECT SUM(backlog) AS n, SUM(in_flight) AS held FROM system.topic_offsets", "30|1", "n", "held")
	if s := b.own.Stats()[1]; s.Lag != 30 {
		t.Errorf("the metrics are %+v", s)
	}
}
