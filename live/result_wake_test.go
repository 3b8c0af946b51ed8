package live_test

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/live"
	"github.com/kalamdb/kalamdb-go/sql/predicate"
	"github.com/kalamdb/kalamdb-go/store/memkv"
)

// topicCounter subscribes to a materialized result over alice's notes with one topic, and counts
// the notes and the hub's work.
type topicCounter struct {
	w     *world
	topic string
	sub   *live.Subscription

	notes  int64
	cursor clock.Seq // as of which notes is known; 0 before the snapshot

	wakes, evaluations int
}

// countTopic subscribes to a window that holds all notes of a topic, or else to their COUNT(*).
// The latter would be wrong if it saw a change twice.
func (w *world) countTopic(topic string, window bool) *topicCounter {
	c := &topicCounter{w: w, topic: topic}
	q := follow{topic: topic}.query()
	q.Text += fmt.Sprint(" window ", window)
	match := q.Match
	q.Match = func(r []value.Value) (bool, error) {
		c.evaluations++
		return match(r)
	}
	if window {
		q.Window = &predicate.Window{Limit: 100}
	} else {
		q.Columns, q.Project = intColumns("n"), nil
		q.Groups = &predicate.Groups{Cells: []predicate.Cell{{Call: predicate.Count, From: -1, Kind: value.Int64}}}
	}
	var err error
	c.sub, err = w.hub.Subscribe(live.Spec{Owner: "alice", User: "alice", Query: q, Notify: func() { c.wakes++ }})
	if err != nil {
		w.t.Fatal(err)
	}
	return c
}

// drain takes all messages, and checks the count at each cursor that they report.
func (c *topicCounter) drain() {
	t := c.w.t
	t.Helper()
	for more := true; more; {
		msgs, again, err := c.sub.Poll(t.Context(), 100)
		if more = again; err != nil {
			t.Fatal(err)
		}
		for _, m := range msgs {
			c.take(m)
		}
	}
	c.progress()
}

func (c *topicCounter) take(m live.Message) {
	switch m := m.(type) {
	case live.Batch:
		if c.notes = int64(len(m.Rows)); c.notes == 1 && len(m.Rows[0]) == 1 {
			c.notes = m.Rows[0][0].Int()
		}
		c.reach(m.LastSeq)
	case live.Changed:
		switch {
		case m.Seq <= c.cursor:
			c.w.t.Fatalf("a change at %d after the cursor %d", m.Seq, c.cursor)
		case m.Type == live.Delete:
			c.notes--
		case len(m.Rows[0]) == 1:
			c.notes = m.Rows[0][0].Int()
		case m.Type == live.Insert:
			c.notes++
		}
		if m.Commit {
			c.reach(m.Seq)
		}
	case live.Resync, live.Ended:
		c.w.t.Fatalf("got %+v", m)
	}
}

func (c *topicCounter) progress() {
	if p, ok := c.sub.Progress(); ok {
		c.reach(p.Seq)
	}
}

func (c *topicCounter) reach(cursor clock.Seq) {
	c.cursor = cursor
	f, want := follow{topic: c.topic}, int64(0)
	for _, ch := range c.w.log {
		if ch.seq <= cursor && f.matches(ch.old) {
			want--
		}
		if ch.seq <= cursor && f.matches(ch.new) {
			want++
		}
	}
	if c.notes != want {
		c.w.t.Fatalf("topic %s has %d notes at %d, want %d", c.topic, c.notes, cursor, want)
	}
}

func TestHub_Publish_wakesResultsByValue(t *testing.T) {
	for _, open := range []int{10, 2000} {
		for _, window := range []bool{false, true} {
			t.Run(fmt.Sprintf("%d open, window %t", open, window), func(t *testing.T) {
				w := newWorld(t, memkv.Name, live.Options{MaxPerUser: open})
				var all []*topicCounter
				for i := range open {
					all = append(all, w.countTopic(fmt.Sprint(i), window))
					all[i].drain()
				}
				expect := func(after string, wantWakes, wantEvaluations int) {
					t.Helper()
					wakes, evaluations := 0, 0
					for _, c := range all {
						c.drain()
						wakes, evaluations = wakes+c.wakes, evaluations+c.evaluations
						if c.wakes, c.evaluations = 0, 0; c.cursor != w.applied {
							t.Fatalf("after %s, topic %s is at %d, want %d", after, c.topic, c.cursor, w.applied)
						}
					}
					if wakes != wantWakes || evaluations != wantEvaluations {
						t.Errorf("after %s: %d wakes and %d evaluated rows, want %d and %d", after, wakes, evaluations, wantWakes, wantEvaluations)
					}
				}
				foreign := func(from int64) {
					for id := range int64(100) {
						w.apply(commit{"alice", []op{put(from+id, "other", "")}})
					}
				}
				w.apply(commit{"alice", []op{put(1, "3", "")}})
				expect("an insert", 1, 1)
				foreign(1000)
				expect("changes to other topics", 0, 0)
				w.apply(commit{"alice", []op{put(2, "3", "")}})
				foreign(2000)
				expect("an insert between such changes", 1, 1)
				w.trim(w.applied)
				w.apply(commit{"alice", []op{put(3, "3", "")}})
				expect("trimming and an insert", 1, 1)
			})
		}
	}
}

func TestHub_Publish_wakesAllResultsBeyondTheBudget(t *testing.T) {
	w := newWorld(t, memkv.Name, live.Options{})
	c := w.countTopic("a", false)
	c.drain()
	w.apply(commit{"alice", []op{put(1, strings.Repeat("x", 5<<20), ""), put(2, "a", "")}})
	if c.drain(); c.wakes != 1 || c.notes != 1 {
		t.Errorf("got %d wakes and %d notes, want 1 of each", c.wakes, c.notes)
	}
}

// Subscribers come, read and go at every stage of a commit, and commits happen during updates.
func TestHub_Publish_sleepingResultsMatchModel(t *testing.T) {
	r := rand.New(rand.NewPCG(testkit.Seed(t), 105))
	w := newWorld(t, memkv.Name, live.Options{ScanRows: 1 + r.IntN(20)})
	topic := func() string { return fmt.Sprint(r.IntN(6)) }
	counters := make([]*topicCounter, 8)
	for i := range counters {
		counters[i] = w.countTopic(topic(), i%2 == 0)
	}
	var writing, reading bool
	write := func() {
		if writing {
			return
		}
		writing = true
		var commits []commit
		for _, id := range r.Perm(30)[:1+r.IntN(2)] {
			o := put(int64(id), topic(), "")
			o.del = r.IntN(5) == 0
			commits = append(commits, commit{"alice", []op{o}})
		}
		w.apply(commits...)
		writing = false
	}
	read := func() {
		if reading {
			return
		}
		reading = true
		switch i := r.IntN(len(counters)); r.IntN(8) {
		case 0:
			counters[i].sub.Close(live.Unsubscribed)
			counters[i] = w.countTopic(topic(), i%2 == 0)
		case 1, 2:
			counters[i].progress()
		default:
			counters[i].drain()
		}
		reading = false
	}
	w.beforePublish, w.midPublish = read, read
	w.afterView = func() {
		for r.IntN(3) == 0 {
			write()
		}
	}
	for range 1500 {
		write()
		for r.IntN(3) > 0 {
			read()
		}
		if r.IntN(100) == 0 {
			w.trim(w.applied)
		}
	}
	w.afterView = nil
	for _, c := range counters {
		if c.drain(); c.cursor != w.applied {
			t.Errorf("topic %s is at %d, want %d", c.topic, c.cursor, w.applied)
		}
	}
}
