package backup

import (
	"sync"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/store/table"
)

// newestRows records the highest seq of the rows that a restore has placed in each partition. It is
// safe for concurrent use.
type newestRows struct {
	mu   sync.Mutex
	seqs map[shardOf]clock.Seq
}

func (n *newestRows) add(b *batch) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.seqs == nil {
		n.seqs = make(map[shardOf]clock.Seq)
	}
	in := shardOf{b.place.Table, b.shard}
	n.seqs[in] = max(n.seqs[in], b.seq)
}

// beginHistories makes the history of each partition begin no earlier than its newest row. Rows
// keep their seqs but may lack old versions, so AS OF would otherwise leave out those from a
// server whose clock was ahead of this one's.
func (f *filling) beginHistories() error {
	for _, t := range f.tables {
		for _, s := range t.is.ShardsIn(f.DB.Layout()) {
			b := newBatch(shardOf{t.is.ID, s})
			if b.seq = f.newest.seqs[shardOf{t.is.ID, s}]; b.seq <= t.is.Since {
				continue
			}
			key, val := table.BegunPair(b.seq)
			b.put(command.Pair{Key: key, Value: val})
			if err := f.send(f.ctx, b); err != nil {
				return err
			}
		}
	}
	return nil
}
