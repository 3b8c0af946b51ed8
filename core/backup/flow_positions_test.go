package backup

import (
	"fmt"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
)

// A topic catches up on an hour of changes while the backup reads the shards.
func TestPositions_ofTopicThatCatchesUp(t *testing.T) {
	now := time.Now()
	ago := func(d time.Duration) clock.Seq { return clock.SeqAt(now.Add(-d)) }
	for exact, want := range map[bool]clock.Seq{false: ago(time.Hour), true: ago(0)} {
		p := newPositions(&About{Exact: exact, To: make([]clock.Seq, 3)}, now)
		p.advance(1, shardPositions{Seen: ago(2 * time.Hour)}, 1)
		p.advance(1, shardPositions{Seen: ago(time.Minute), Topics: map[int]clock.Seq{7: ago(time.Hour)}}, ago(time.Minute))
		p.advance(1, shardPositions{Seen: ago(time.Second)}, ago(time.Second))
		p.advance(1, shardPositions{Seen: ago(0)}, ago(0))
		if got := p.shards[1].ofTopic(7); got != want {
			t.Errorf("exact %v: the topic resumes at %v, want %v", exact, got.Time(), want.Time())
		}
	}
}

func TestNoteIfLate(t *testing.T) {
	for exact, want := range map[bool]string{false: "[7-1-6 (ship)]", true: "[]"} {
		c := &chain{links: []*backup{{About: About{Exact: exact, To: []clock.Seq{30, 20, 40}}}}}
		s := &runSet{flowSet: &flowSet{restoring: &restoring{chain: c}}, byOldID: map[int]jsonObject{7: {"name": "ship"}}}
		s.noteIfLate("7-1-5", 20)
		s.noteIfLate("7-1-6", 21)
		s.noteIfLate("8-1-6", 21) // of a flow that is not restored
		if got := fmt.Sprint(s.lateRuns); got != want {
			t.Errorf("exact %v: got %s, want %s", exact, got, want)
		}
	}
}
