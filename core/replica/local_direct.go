package replica

import (
	"fmt"
	"runtime/debug"

	"github.com/kalamdb/kalamdb-go/store"
)

// commitDirectly commits p on the caller's goroutine if the log is idle, and reports whether it
// did. That saves waking the committer, the finisher and then the caller again.
//
// The caller takes the same tokens as the committer: turn while it applies p, and room until p is
// durable. Proposals that arrive during the sync therefore form the next batch as usual.
func (l *Local) commitDirectly(p *proposal) bool {
	if p.alone() || !l.beginDirect() {
		return false
	}
	defer l.wg.Done()
	defer l.crashOnPanic()
	f := &flight{batch: new(store.Batch), view: l.base()}
	l.add(f, p)
	l.send(f)
	<-l.turn
	l.finish(f)
	return true
}

// beginDirect takes both tokens and joins l.wg, or returns false at once. While batches are shared,
// it leaves the log to the committer, which waits a moment for others who need the same sync.
func (l *Local) beginDirect() bool {
	if len(l.queue) > 0 || len(l.room) > 0 {
		return false
	}
	l.sending.RLock()
	defer l.sending.RUnlock()
	if l.closed || !tryTake(l.turn) {
		return false
	}
	if l.shared || !tryTake(l.room) {
		<-l.turn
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

// crashOnPanic ends the process, as a panic of the committer does. A request's handler would
// recover, and leave the log with a half-applied batch and without its tokens.
func (l *Local) crashOnPanic() {
	if p := recover(); p != nil {
		message := fmt.Sprintf("commit a batch: %v\n\n%s", p, debug.Stack())
		l.wg.Go(func() { panic(message) })
		select {}
	}
}
