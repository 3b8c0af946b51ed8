package raft

import "sync/atomic"

// A node whose store hangs while its Raft log works would keep leading shards that it can't apply.
// So it ignores the other nodes until it applies entries again. To everyone, that is a partition:
// the others elect new leaders, health reports the node, and its live queries move.
//
// A stall of the disk alone is not enough, because a slow compaction need not delay any write.

// hangState tells whether the applier waits for a disk that hangs.
type hangState struct {
	checks   atomic.Int32 // 0 while the applier is idle, or else 1 plus the checks since it began
	isolated atomic.Bool
}

// checkHang is called periodically, by one goroutine.
func (r *Log) checkHang() {
	checks := r.hang.checks.Load()
	if checks > 0 && checks <= lostAfterChecks {
		r.hang.checks.CompareAndSwap(checks, checks+1)
	}
	hangs := checks > lostAfterChecks && r.disk.health.Alarm() != nil
	if was := r.hang.isolated.Swap(hangs); hangs && !was {
		r.opts.Logger.Warn("this node leaves its shards to the others until its disk responds")
	}
}
