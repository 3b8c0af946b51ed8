package replica

import (
	"fmt"
	"runtime/debug"

	"github.com/kalamdb/kalamdb-go/store"
)

// commitDirectly commits p on the caller's goroutine if the log is idle, and reports
// whether it did. That saves waking the committer, the finisher and then the caller again.
//
// The caller takes the same tokens as the committer: committerToken while it
// applies p, and a sync slot until p is durable. Proposals that arrive during the
// sync therefore form the next batch as usual.
func (l *Local) commitDirectly(p *proposal) bool {
	if p.alone() || !l.beginDirect() {
		return false
	}
	defer l.wg.Done()
	defer l.crashOnPanic()
	f := &inflightBatch{batch: new(store.Batch), view: l.base()}
	l.add(f, p)
	l.send(f)
	<-l.committerToken
	l.finish(f)
	return true
}

// beginDirect takes committerToken and a sync slot and joins l.wg, or returns false
// without blocking. It also returns false if the last batch had several proposals: under
// load, the committer does better, because it waits a moment for others to share the sync.
func (l *Local) beginDirect() bool {
	if len(l.queue) > 0 || len(l.syncSlots) > 0 {
		return false
	}
	l.closeMu.RLock()
	defer l.closeMu.RUnlock()
	if l.closed || !tryTake(l.committerToken) {
		return false
	}
	if l.lastWasShared || !tryTake(l.syncSlots) {
		<-l.committerToken
		return false
	}
	l.wg.Add(1)
	return true
}

func tryTake(tokens chan<- struct{}) bool {
	select {
	case tokens <- struct{}{}:
		return true
	default:
		return false
	}
}

// crashOnPanic, when deferred, makes a panic in commitDirectly end the process. Otherwise the
// request's handler would recover, and leave the log blocked with a half-applied batch.
func (l *Local) crashOnPanic() {
	if p := recover(); p != nil {
		message := fmt.Sprintf("commit a batch: %v\n\n%s", p, debug.Stack())
		l.wg.Go(func() { panic(message) })
		select {}
	}
}
