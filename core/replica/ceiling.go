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

// ceilingAhead is how far ahead of use the ceiling is persisted. A start after a crash waits up to
// that long, and a write after a longer pause costs a second sync.
const ceilingAhead = time.Second

// Keys of the node's partition. See docs/format/shard.md.
const (
	keyCeiling = "ceiling" // -> seq that was never given, with a flag of a clean stop
	keyEntered = "entered" // -> the ceiling, and the last start of a cluster's log
	keyRun     = "run"     // -> number of that start; core/raft writes it
)

// TellAhead has the logger told when the clock is ahead of that of the machine.
func TellAhead(ck *clock.Clock, logger *slog.Logger) {
	ck.OnAhead(func(ahead time.Duration) {
		logger.Warn("the system clock is behind the newest rows: it is wrong now, or was ahead "+
			"when they were written. Until it catches up, new rows get timestamps in the future, "+
			"and expiry uses those timestamps", "behind", ahead.Round(time.Second))
	})
}

// awaitCeiling waits until the clock has reached the ceiling that a crash has left, because all
// earlier writes would get the ceiling's time. It gives up if the wall clock stops or goes back,
// and takes at most five seconds, since ck.Time skips a longer lead.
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

func (l *Local) putCeiling(b *store.Batch, s clock.Seq, clean byte) {
	putCeiling(b, l.node, s, clean, l.run)
}

func putCeiling(b *store.Batch, node store.Partition, s clock.Seq, clean byte, run []byte) {
	val := append(binary.BigEndian.AppendUint64(nil, uint64(s)), clean)
	b.Put(node, []byte(keyCeiling), val)
	b.Put(node, []byte(keyEntered), slices.Concat(val, run))
}

// raiseCeiling makes a ceiling durable that is ahead of used, with what else is
// in b.
func (l *Local) raiseCeiling(b *store.Batch, used clock.Seq) error {
	ceiling := ahead(used)
	l.putCeiling(b, ceiling, 0)
	if err := l.db.Commit(b, true); err != nil {
		return err
	}
	l.ceiling.Store(uint64(ceiling))
	return nil
}

func ahead(used clock.Seq) clock.Seq { return clock.SeqAt(used.Time().Add(ceilingAhead)) }

// holdCeiling makes sure, before any seq of a proposal is given, that a durable
// ceiling stands above all of them. It syncs only when the ceiling was passed,
// which under load the batches' own renewal prevents.
func (l *Local) holdCeiling(p *proposal) error {
	for _, c := range p.cs {
		l.most = max(l.most, c.Clock) + clock.Seq(len(c.Writes)+1)
	}
	if l.most < clock.Seq(l.ceiling.Load()) {
		return nil
	}
	l.stats.syncs.Add(1)
	return l.raiseCeiling(new(store.Batch), l.most)
}

// renewCeiling adds a ceiling to a batch when half of what is ahead was used. It
// returns what stands once the batch is durable, 0 for no change.
func (l *Local) renewCeiling(b *store.Batch) clock.Seq {
	half := clock.SeqAt(l.most.Time().Add(ceilingAhead / 2))
	if half <= clock.Seq(l.ceiling.Load()) {
		return 0
	}
	l.putCeiling(b, ahead(l.most), 0)
	return ahead(l.most)
}
