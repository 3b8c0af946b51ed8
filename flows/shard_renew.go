package flows

import "github.com/kalamdb/kalamdb-go/commons/clock"

// catchUp has a flow or version that began at from read what the shard passed before it knew.
func (sh *shard) catchUp(f *Flow, from clock.Seq) {
	if from < sh.seen && len(f.sources()) > 0 {
		sh.stream(f.ID).rewind(from, sh.seen)
	}
}

// renew acts on what has changed in the definitions.
func (sh *shard) renew(defs *definitions) {
	for _, id := range defs.changedSince(sh.known) {
		sh.renewFlow(id, defs.flow(id))
	}
	sh.known = defs
}

// renewFlow acts on the difference between a flow in sh.known and f, which is nil if the flow was
// dropped.
func (sh *shard) renewFlow(id int, f *Flow) {
	delete(sh.conditions, id)
	if f == nil {
		delete(sh.replays, id)
		if t := sh.streams[id]; t != nil {
			t.cancel()
			sh.mu.Lock()
			delete(sh.streams, id)
			sh.mu.Unlock()
		}
		return
	}
	old := sh.known.flow(id)
	if err := sh.expectRestored(f, old == nil); err != nil {
		sh.abort(err)
	}
	if old == nil {
		sh.catchUp(f, f.Begun)
	} else if next := f.version(old.Number + 1); next != nil {
		sh.catchUp(f, next.From)
	}
	if f.Replay > sh.replays[id] {
		sh.replays[id] = f.Replay
		sh.stream(id).rewind(f.Replayed, sh.seen)
	}
	if t := sh.streams[id]; t != nil && (f != old || !t.served) {
		sh.wake(t)
	}
}
