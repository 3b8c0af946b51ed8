package engine

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
)

// idStepPause, times the number of nodes, is how long a node waits between two steps of its clock.
// All nodes together then move it at a quarter of real speed at most, so the wall clock catches up.
const idStepPause = 4 * time.Millisecond

// idTime returns the source of the time for generated ids, which start after floor.
//
// After a write of a node with a faster clock, seqs are ahead of the wall clock and
// their time stands still. Ids from that time would sort by node, so a reply could come before its
// question. An id therefore takes the millisecond after the last seq, and the node first steps its
// clock by one. The seq of the write carries the step to the other nodes.
func (e *Engine) idTime(floor clock.Seq) func() time.Time {
	if !e.InCluster() {
		return e.standaloneIDTime(floor)
	}
	var mu sync.Mutex
	var nextStep time.Time
	return func() time.Time {
		now, last := e.clock.Time(), e.clock.Last().Time()
		if !last.After(now) {
			return now
		}
		pause := idStepPause * time.Duration(1+e.self.Watch.Peers())
		mu.Lock()
		defer mu.Unlock()
		if !now.Before(nextStep) {
			e.clock.Observe(clock.SeqAt(last.Add(time.Millisecond)))
			nextStep = now.Add(pause)
		}
		return e.clock.Last().Time().Add(time.Millisecond)
	}
}

// idsPerMillisecond is the number of ids after which clock.Generator takes the next millisecond.
const idsPerMillisecond = 1 << 12

// standaloneIDTime returns the wall clock. While the ids are ahead of it, it moves the seqs along
// with them, because the ids of the next start continue after the last seq.
func (e *Engine) standaloneIDTime(floor clock.Seq) func() time.Time {
	if !floor.Time().After(e.opts.Now()) {
		return e.opts.Now
	}
	var issued atomic.Int64
	return func() time.Time {
		now, ahead := e.opts.Now(), time.Duration(1+issued.Add(1)/idsPerMillisecond)*time.Millisecond
		if latest := floor.Time().Add(ahead); latest.After(now) {
			e.clock.Observe(clock.SeqAt(latest))
		}
		return now
	}
}
