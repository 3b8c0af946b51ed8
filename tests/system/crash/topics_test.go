package crash_test

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/internal/testkit/timelimit"
)

var (
	topicRows  = flag.Int("topic-rows", 600, "rows that the topic of TestTopics tells of")
	topicKills = flag.Int("topic-kills", 3, "how often TestTopics ends the server")
)

// TestTopics ends the server without warning while it copies rows of many users to a topic, and
// consumers take them. Each row has one message, and each message is acknowledged by somebody.
func TestTopics(t *testing.T) {
	t.Parallel()
	r := rand.New(rand.NewPCG(testkit.Seed(t), 3))
	s := testkit.Start(t, "KALAMDB_TOPICS_VISIBILITY_TIMEOUT=500ms", "KALAMDB_TOPICS_DELIVERIES=1000")
	root := s.Root()
	testkit.Must(t, root, "CREATE NAMESPACE chat")
	testkit.Must(t, root, "CREATE TABLE chat.messages (id INT PRIMARY KEY)")
	testkit.Must(t, root, "CREATE TOPIC news PARTITIONS 2")
	testkit.Must(t, root, "ALTER TOPIC news ADD SOURCE chat.messages ON INSERT")
	places := make(map[string]string) // of the messages, by key
	acked := make(map[string]bool)
	consume := func(wait string) int {
		got := testkit.Must(t, root, "CONSUME FROM news GROUP 'w' LIMIT 40 WAIT '"+wait+"'").Strings()
		last := make(map[string]string)
		for _, m := range got {
			partition, offset, key := m[1], m[2], m[3]
			if at := partition + "/" + offset; places[key] != "" && places[key] != at {
				t.Fatalf("row %s has the messages %s and %s", key, places[key], at)
			} else {
				places[key] = at
			}
			last[partition] = offset
		}
		if r.IntN(3) == 0 { // the consumer crashes
			return len(got)
		}
		for partition, offset := range last {
			testkit.Must(t, root, "ACK news GROUP 'w' PARTITION "+partition+" UPTO OFFSET "+offset)
		}
		for _, m := range got {
			acked[m[3]] = true
		}
		return len(got)
	}
	next := 0
	for kill := range *topicKills {
		for upTo := *topicRows * (kill + 1) / *topicKills; next < upTo; {
			var rows []string
			for ; len(rows) < 20 && next < upTo; next++ {
				rows = append(rows, fmt.Sprintf("(%d)", next))
			}
			testkit.Must(t, root, fmt.Sprintf("INSERT INTO chat.u%d.messages VALUES %s", next/20%30,
				strings.Join(rows, ", ")))
			if r.IntN(3) == 0 {
				consume("1ms")
			}
		}
		s.CrashAndRestart(t)
		root = s.Root()
	}
	testkit.Within(t, timelimit.Workload, "each row to be acknowledged", func() bool {
		consume("1s")
		return len(acked) == *topicRows
	})
	count := 0
	for _, row := range testkit.Must(t, root,
		"SELECT next_offset FROM system.topic_offsets WHERE group_id = 'w'").Strings() {
		n, err := strconv.Atoi(row[0])
		if err != nil {
			t.Fatal(err)
		}
		count += n
	}
	if count != *topicRows {
		t.Errorf("%d messages tell of %d rows", count, *topicRows)
	}
}
