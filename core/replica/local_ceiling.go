package replica

import (
	"encoding/binary"
	"log/slog"
	"slices"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/store"
)

// The ceiling is a durable upper bound on the seqs that a Local has assigned. A restart
// resumes above it, so no seq is reused, even if a crash has lost writes that readers saw.
//
// ceilingAhead is how far the ceiling is set ahead of the last seq. A start after a
// crash waits up to that long, and a write after a longer idle time costs a second sync.
const ceilingAhead = time.Second

// Keys of the node's partition. See docs/format/shard.md.
const (
	keyCeiling = "ceiling" // upper bound on seqs, then a byte that is 1 after a clean stop
	keyEntered = "entered" // copy of the other two values; stale if journals missed writes
	keyRun     = "run"     // number of the last start as a cluster node; core/raft writes it
)

// TellAhead makes ck log a warning when it is ahead of the system clock.
//
// Deprecated: the engine raises the alarm COMMIT_TIME_AHEAD instead.
func TellAhead(ck *clock.Clock, logger *slog.Logger) {
	ck.OnAhead(func(ahead time.Duration) {
		logger.Warn("the system clock is behind the newest rows: it is wrong now, or was ahead "+
			"when they were written. Until it catches up, new rows get timestamps in the future, "+
			"and expiry uses those timestamps", "behind", ahead.Round(time.Second))
	})
}

// awaitCeiling waits after a crash until the clock reaches ceiling, the stored upper bound on seqs.
// Otherwise all writes until then would get the ceiling's timestamp. It gives up if the wall clock
// stops or goes back, and takes at most five seconds, since ck.Time skips a longer lead.
func awaitCeiling(ck *clock.Clock, ceiling clock.Seq) {
	const step = 20 * time.Millisecond
	var before time.Time
	for now := ck.Time(); now.Before(ceiling.Time()) && now.After(before); now = ck.Time() {
		before = now
		time.Sleep(step)
	}
}

func readCeiling(db *store.DB, p store.Partition) (ceiling clock.Seq, clean bool, err error) {
	v := db.View()
	defer v.Release()
	val, found, err := v.Get(p, []byte(keyCeiling))
	if err != nil || !found {
		return 0, false, err
	}
	if len(val) != 9 {
		return 0, false, fault.New(fault.Corruption,
			"this node's record of the latest timestamp it has used is damaged")
	}
	return clock.Seq(binary.BigEndian.Uint64(val)), val[8] == 1, nil
}

func putCeiling(b *store.Batch, node store.Partition, s clock.Seq, clean byte, run []byte) {
	val := append(binary.BigEndian.AppendUint64(nil, uint64(s)), clean)
	b.Put(node, []byte(keyCeiling), val)
	b.Put(node, []byte(keyEntered), slices.Concat(val, run))
}

// raiseCeiling adds to b a new upper bound on seqs, ceilingAhead past used, and commits b durably.
func (l *Local) raiseCeiling(b *store.Batch, used clock.Seq) error {
	ceiling := ceilingAbove(used)
	putCeiling(b, l.node, ceiling, 0, l.run)
	if err := l.db.Commit(b, true); err != nil {
		return err
	}
	l.ceiling.Store(uint64(ceiling))
	return nil
}

func ceilingAbove(used clock.Seq) clock.Seq { return clock.SeqAt(used.Time().Add(ceilingAhead)) }

// ensureCeiling makes sure that the ceiling, the durable upper bound on seqs, is above every seq
// that p may get. It syncs only if the ceiling is too low, which renewCeiling prevents under load.
func (l *Local) ensureCeiling(p *proposal) error {
	for _, c := range p.cs {
		l.maxSeq = max(l.maxSeq, c.Clock) + clock.Seq(len(c.Writes)+1)
	}
	if l.maxSeq < clock.Seq(l.ceiling.Load()) {
		return nil
	}
	l.stats.syncs.Add(1)
	return l.raiseCeiling(new(store.Batch), l.maxSeq)
}

// renewCeiling adds a higher ceiling (upper bound on seqs) to b if the current one is less than
// ceilingAhead/2 away. It returns the new ceiling, which takes effect once b is durable, or else 0.
func (l *Local) renewCeiling(b *store.Batch) clock.Seq {
	half := clock.SeqAt(l.maxSeq.Time().Add(ceilingAhead / 2))
	if half <= clock.Seq(l.ceiling.Load()) {
		return 0
	}
	putCeiling(b, l.node, ceilingAbove(l.maxSeq), 0, l.run)
	return ceilingAbove(l.maxSeq)
}
