package flush

import (
	"cmp"
	"encoding/binary"
	"encoding/json"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/keyspace"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/row"
)

const checkpointFormat = 1

// checkpoint is the result of this node's last automatic flush of a table in a shard; see
// docs/format/shard.md. Losing it costs one scan, and flushes by other nodes leave it valid, so it
// is neither synced nor replicated. It names no owner.
type checkpoint struct {
	Format int       `json:"format"`
	Rule   rule      `json:"rule"`
	Seq    clock.Seq `json:"seq"`              // the writes up to here were examined
	Oldest clock.Seq `json:"oldest,omitempty"` // of the rows that wait for MaxAge; 0 for none

	// Only a flush of idle rows sets these, and leaves Seq at 0.
	Time    time.Time     `json:"time,omitzero"`
	Watched time.Duration `json:"watched,omitempty"` // since the last scan
}

func (c *checkpoint) addWaiting(seq clock.Seq) { c.Oldest = min(cmp.Or(c.Oldest, seq), seq) }

func (f *shardFlush) checkpointPrefix() []byte {
	return binary.BigEndian.AppendUint16([]byte("flush"), uint16(f.job.Shard))
}

func (f *shardFlush) checkpointKey() []byte {
	return binary.BigEndian.AppendUint32(f.checkpointPrefix(), uint32(f.t.ID))
}

// loadCheckpoint returns the zero checkpoint if there is none that this release can read.
func (f *shardFlush) loadCheckpoint(v *store.View) (c checkpoint, err error) {
	node, ok := f.DB.Partition(keyspace.Node)
	if !ok {
		return c, nil
	}
	stored, _, err := v.Get(node, f.checkpointKey())
	if err != nil || json.Unmarshal(stored, &c) != nil || c.Format != checkpointFormat {
		return checkpoint{}, err
	}
	return c, nil
}

// saveCheckpoint stores the next checkpoint, and deletes those of the shard's dropped tables.
func (f *shardFlush) saveCheckpoint() error {
	node, ok := f.DB.Partition(keyspace.Node)
	encoded, err := json.Marshal(f.next)
	if err != nil || !ok {
		return err
	}
	var b store.Batch
	b.Put(node, f.checkpointKey(), encoded)
	v := f.DB.View()
	defer v.Release()
	prefix, tables := f.checkpointPrefix(), f.Catalog.Snapshot()
	it := v.Scan(node, store.Range{Lo: prefix, Hi: row.PrefixEnd(prefix)})
	for it.Next() {
		id := ident.TableID(binary.BigEndian.Uint32(it.Key()[len(prefix):]))
		if _, ok := tables.TableByID(id); !ok {
			b.Delete(node, it.Key())
		}
	}
	if err := cmp.Or(it.Err(), it.Close()); err != nil {
		return err
	}
	return f.DB.Commit(&b, false)
}
