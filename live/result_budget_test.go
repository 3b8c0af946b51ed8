package live_test

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/internal/records/cost"
	"github.com/kalamdb/kalamdb-go/live"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/predicate"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/memkv"
	"github.com/kalamdb/kalamdb-go/store/table"
)

// countingEngine counts the keys that are read through its snapshots.
type countingEngine struct {
	store.Engine
	reads *atomic.Int64
}

type countingSnapshot struct {
	store.Snapshot
	reads *atomic.Int64
}

type countingIterator struct {
	store.Iterator
	reads *atomic.Int64
}

func (e countingEngine) Snapshot() (store.Snapshot, error) {
	s, err := e.Engine.Snapshot()
	return countingSnapshot{s, e.reads}, err
}

func (s countingSnapshot) Get(key []byte) ([]byte, bool, error) {
	s.reads.Add(1)
	return s.Snapshot.Get(key)
}

func (s countingSnapshot) Scan(lo, hi []byte, reverse bool) store.Iterator {
	return countingIterator{s.Snapshot.Scan(lo, hi, reverse), s.reads}
}

func (it countingIterator) Next() bool {
	it.reads.Add(1)
	return it.Iterator.Next()
}

// noteResult is a subscription to a materialized result over the note whose id is its topic.
type noteResult struct {
	w     *world
	id    int64
	sub   *live.Subscription
	usage cost.Usage

	engineRows int64 // rows that a run of the statement reports as read
	wholeRuns  int
}

// Measure implements cost.Meter.
func (r *noteResult) Measure(ctx context.Context, work cost.Work) error { return work(ctx, &r.usage) }

var noteResultKinds = []string{"window", "aggregate", "extremes", "incremental", "keyless"}

// query returns a query that finds the note by its primary key, or else scans all notes.
func (r *noteResult) query(kind string, scans bool) *predicate.Query {
	q := follow{topic: fmt.Sprint(r.id)}.query()
	q.Text += kind
	q.Path = &predicate.Path{Spans: make([]table.Span, 1)}
	if !scans {
		q.Path.Spans[0] = table.Span{Lo: encodeKey(r.id), Hi: encodeKey(r.id + 1)}
	}
	body := []predicate.Column{{Name: "body", Kind: value.Text}}
	switch kind {
	case "window":
		q.Window = &predicate.Window{Limit: 100}
	case "aggregate", "extremes":
		q.Columns, q.Project = body, nil
		q.Groups = &predicate.Groups{Cells: []predicate.Cell{{Call: predicate.Greatest, From: 2, Kind: value.Text}}}
		if kind == "extremes" {
			q.Groups.Extremes = []*predicate.Path{q.Path}
		}
	default:
		// If the text grows, history is searched for an append with a key, and for a delete without.
		columns := append(intColumns("id"), body...)
		columns[0].Key = kind == "incremental"
		source := predicate.Source{Table: notes.ID, Reads: []int{0, 1, 2}, Equal: q.Equal,
			Key: func(row []value.Value) ([]value.Value, bool) { return row[:1], true }}
		q = &predicate.Query{Text: q.Text, Table: notes, Columns: columns, Rerun: r.rerun(columns, source)}
	}
	return q
}

func (r *noteResult) rerun(columns []predicate.Column, source predicate.Source) *predicate.Rerun {
	type visitor = func([]value.Value) error
	run := func(_ context.Context, _ *store.View, part predicate.Part, visit visitor) ([]predicate.Column, error) {
		if part.Key == nil {
			r.wholeRuns++
			r.usage.RowsRead += r.engineRows
		} else if part.Key[0].Int() != r.id {
			r.w.t.Errorf("the result for note %d ran for note %d", r.id, part.Key[0].Int())
		}
		n, found := r.w.rows["alice"][r.id]
		if !found {
			return columns, nil
		}
		key := value.NewString(value.Bytes, string(encodeKey(r.id)))
		return columns, visit([]value.Value{value.NewBigInt(n.id), value.NewText(n.body), key, key})
	}
	return &predicate.Rerun{
		Follows:     []*ddl.Table{notes},
		Run:         func(context.Context, *store.View, visitor) ([]predicate.Column, error) { panic("not used") },
		Incremental: &predicate.Incremental{Sources: []predicate.Source{source}, Routes: 1, Run: run},
	}
}

func (r *noteResult) subscribe(kind string, scans bool) {
	var err error
	r.sub, err = r.w.hub.Subscribe(live.Spec{Owner: "alice", User: "alice", Query: r.query(kind, scans), Meter: r, Notify: func() {}})
	if err != nil {
		r.w.t.Fatal(err)
	}
	r.changes()
}

// changes takes all messages, and returns the types and the rows of the events.
func (r *noteResult) changes() string {
	var text strings.Builder
	for more := true; more; {
		msgs, again, err := r.sub.Poll(r.w.t.Context(), 100)
		if more = again; err != nil {
			r.w.t.Fatal(err)
		}
		for _, m := range msgs {
			switch m := m.(type) {
			case live.Changed:
				fmt.Fprint(&text, m.Type)
				for _, row := range m.Rows {
					for _, v := range row {
						fmt.Fprint(&text, " ", v.Text())
					}
				}
				text.WriteString(";")
			case live.Resync, live.Ended:
				r.w.t.Fatalf("got %+v", m)
			}
		}
	}
	return text.String()
}

// writeNotes sets the body of the first n notes in one commit.
func (w *world) writeNotes(n int, body string) {
	c := commit{user: "alice"}
	for id := range int64(n) {
		c.ops = append(c.ops, put(id, fmt.Sprint(id), body))
	}
	w.apply(c)
}

func TestHub_Publish_manyResultsOfOneCommitCostLinearWork(t *testing.T) {
	readsPerResult := func(t *testing.T, kind string, open int) int64 {
		var reads atomic.Int64
		w := newWorldOn(t, "", store.Options{Engine: memkv.Name, OpenEngine: func(string) (store.Engine, error) {
			return countingEngine{memkv.New(), &reads}, nil
		}}, live.Options{MaxPerUser: open, RerunInterval: -1})
		w.writeNotes(open, "old")
		results := make([]*noteResult, open)
		for i := range results {
			results[i] = &noteResult{w: w, id: int64(i), engineRows: 1}
			results[i].subscribe(kind, false)
		}
		w.writeNotes(open, "older")
		reads.Store(0)
		for _, r := range results {
			if got := r.changes(); !strings.Contains(got, " older;") {
				t.Fatalf("the result for note %d got %q, want the new text", r.id, got)
			}
		}
		return reads.Load() / int64(open)
	}
	for _, kind := range noteResultKinds {
		t.Run(kind, func(t *testing.T) {
			few, many := readsPerResult(t, kind, 100), readsPerResult(t, kind, 1000)
			if t.Logf("%d and %d keys", few, many); few == 0 || many > few*3/2 {
				t.Errorf("each of 100 results read %d keys, and each of 1000 read %d", few, many)
			}
		})
	}
}

func TestHub_Publish_costlyResultsKeepReadingHistory(t *testing.T) {
	const stored, changed = 1000, 300
	for _, kind := range noteResultKinds {
		t.Run(kind, func(t *testing.T) {
			w := newWorld(t, memkv.Name, live.Options{RerunInterval: -1})
			w.writeNotes(stored, "b")
			w.apply(commit{"alice", []op{put(stored, "7", "z")}}) // the MAX, so that it stays
			r := &noteResult{w: w, id: 7, engineRows: stored}
			r.subscribe(kind, true)
			for _, body := range []string{"c", "d"} {
				r.usage.RowsRead = 0
				w.writeNotes(changed, body)
				if r.changes(); r.usage.RowsRead >= stored {
					t.Errorf("%d changes caused %d rows to be read", changed, r.usage.RowsRead)
				}
			}
		})
	}
}

// A whole run would delay the next update by Options.RerunInterval.
func TestHub_Publish_ownChangesCauseNoWholeRun(t *testing.T) {
	w := newWorld(t, memkv.Name, live.Options{RerunInterval: -1})
	r := &noteResult{w: w, id: 7}
	r.subscribe("incremental", false)
	for i := range 200 {
		w.apply(commit{"alice", []op{put(7, "7", fmt.Sprint(i))}})
	}
	if got := r.changes(); !strings.Contains(got, " 199;") || r.wholeRuns != 1 {
		t.Errorf("got %q after %d whole runs, want the last text after 1", got, r.wholeRuns)
	}
}
