package flows

import (
	"container/heap"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/internal/futuretime"
	"github.com/kalamdb/kalamdb-go/internal/records/flowrun"
)

// alarm says when a run that has a document goes on.
type alarm struct {
	at      time.Time // zero for at once
	planned time.Time // when at was computed
	seq     clock.Seq
	run     string
	owner   flowrun.OwnerKey
	bytes   int // that the run takes in memory
	index   int // in the heap
}

// alarmOf returns the alarm that a run's state asks for.
func alarmOf(r *run) *alarm {
	a := &alarm{seq: r.Event.Seq, run: r.ID, owner: flowrun.KeyOf(r.Event.Owner), bytes: r.Size()}
	if r.State == flowrun.Waiting && !r.hurried {
		a.at, a.planned = r.Next, r.plannedAt()
	}
	return a
}

func (a *alarm) usage() usage { return usage{waiting: 1, waitingBytes: a.bytes} }

// alarms has one alarm for each run that is not in memory: the earliest first, and among equals
// that of the oldest event. The zero value has none.
type alarms struct {
	heap        []*alarm
	byRun       map[string]*alarm
	lastPlanned time.Time // no alarm was planned later
}

// move changes the time of a run's alarm, and reports whether it has one.
func (h *alarms) move(run string, to time.Time) bool {
	a := h.byRun[run]
	if a != nil {
		a.at = to
		heap.Fix(h, a.index)
	}
	return a != nil
}

// notePlanned records when an alarm's time was computed.
func (h *alarms) notePlanned(a *alarm, planned time.Time) {
	if a.planned = planned; planned.After(h.lastPlanned) {
		h.lastPlanned = planned
	}
}

// wakeFuture makes the alarms due that were planned in the future; see run_clock.go.
func (h *alarms) wakeFuture(now time.Time) {
	if !futuretime.IsAhead(h.lastPlanned, now) {
		return
	}
	h.lastPlanned = time.Time{}
	for _, a := range h.heap {
		if futuretime.IsAhead(a.planned, now) {
			a.at, a.planned = time.Time{}, time.Time{}
		}
		h.notePlanned(a, a.planned)
	}
	heap.Init(h)
}

// first returns the earliest alarm, nil for none.
func (h *alarms) first() *alarm {
	if len(h.heap) == 0 {
		return nil
	}
	return h.heap[0]
}

// Len implements heap.Interface.
func (h *alarms) Len() int { return len(h.heap) }

// Less implements heap.Interface.
func (h *alarms) Less(i, j int) bool {
	a, b := h.heap[i], h.heap[j]
	return a.at.Before(b.at) || a.at.Equal(b.at) && a.seq < b.seq
}

// Swap implements heap.Interface.
func (h *alarms) Swap(i, j int) {
	h.heap[i], h.heap[j] = h.heap[j], h.heap[i]
	h.heap[i].index, h.heap[j].index = i, j
}

// Push implements heap.Interface.
func (h *alarms) Push(x any) {
	a := x.(*alarm)
	if h.byRun == nil {
		h.byRun = make(map[string]*alarm)
	}
	a.index, h.byRun[a.run] = len(h.heap), a
	h.heap = append(h.heap, a)
}

// Pop implements heap.Interface.
func (h *alarms) Pop() any {
	last := len(h.heap) - 1
	a := h.heap[last]
	h.heap[last], h.heap = nil, h.heap[:last]
	delete(h.byRun, a.run)
	return a
}
