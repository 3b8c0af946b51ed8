package apply

import (
	"encoding/binary"
	"errors"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/keyspace"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/store"
)

// applyFence creates, alters or drops a shard's table, but never lowers its minimum schema version.
// A new table's history begins after seq. If f deletes the table's data, it returns its partition.
func (m *Machine) applyFence(b *store.Batch, s *shard, f command.Fence, seq clock.Seq) (
	emptied []keyspace.Name, err error,
) {
	known := s.tables[f.Table]
	if known != nil {
		if known.fence.Dropped && (!f.Emptied || known.fence.Emptied) {
			return nil, nil
		}
		f.Min = max(f.Min, known.fence.Min)
	}
	switch {
	case known != nil && !f.Dropped:
		known.fence = f
	case f.Dropped:
		if known != nil && !known.fence.Dropped {
			delete(s.touched, known)
			// Store a row count of 0 on a drop, or else the count would depend on batching.
			if err := known.table.PutCount(b, 0); err != nil {
				return nil, err
			}
		}
		s.tables[f.Table] = &tableState{fence: f}
	default:
		if err := s.addTable(m.db, f); err != nil {
			return nil, err
		}
		s.tables[f.Table].table.Begin(b, seq)
	}
	b.Put(s.part, fenceKey(f.Table), appendFence(nil, f))
	if f.Emptied {
		if part, ok := m.db.Partition(f.Partition); ok {
			b.DeleteRange(part, nil, nil)
		}
		emptied = []keyspace.Name{f.Partition}
	}
	return emptied, nil
}

// DropEmptied removes the partitions in Outcome.Emptied. Call it once their batch
// is committed. If it fails or the process ends first, the next Open removes them.
func DropEmptied(db *store.DB, outs []Outcome) (err error) {
	for i := range outs {
		for _, name := range outs[i].Emptied {
			err = errors.Join(err, db.DropPartition(name))
		}
	}
	return err
}

func (m *Machine) dropEmptiedTables() error {
	for _, s := range m.all() {
		for _, t := range s.tables {
			if !t.fence.Emptied {
				continue
			}
			if err := m.db.DropPartition(t.fence.Partition); err != nil {
				return err
			}
		}
	}
	return nil
}

// Partitions returns the partitions of a shard's tables in v. p is the shard's own partition.
func Partitions(v *store.View, p store.Partition) (names []keyspace.Name, err error) {
	fences, err := Fences(v, p)
	for _, f := range fences {
		if !f.Emptied {
			names = append(names, f.Partition)
		}
	}
	return names, err
}

func fenceKey(t ident.TableID) []byte {
	return binary.BigEndian.AppendUint32([]byte(keyFence), uint32(t))
}

const (
	fenceFormat  = 3
	fenceFormat2 = 2 // an older format, without the value fateEmptied
	fenceFormat1 = 1 // the oldest format, without fateEmptied or a TTL
)

// Values of the second byte of a shard's stored table state (fence). It is 0 if the table exists.
const (
	fateDropped = 1
	fateEmptied = 2
)

func appendFence(dst []byte, f command.Fence) []byte {
	dst = append(dst, fenceFormat, 0)
	switch {
	case f.Emptied:
		dst[len(dst)-1] = fateEmptied
	case f.Dropped:
		dst[len(dst)-1] = fateDropped
	}
	dst = binary.BigEndian.AppendUint32(dst, uint32(f.Table))
	dst = binary.BigEndian.AppendUint32(dst, uint32(f.Min))
	dst = binary.BigEndian.AppendUint64(dst, uint64(f.TTL.Milliseconds()))
	return append(dst, f.Partition...)
}

func parseFence(b []byte) (command.Fence, error) {
	plain := len(b) >= 10 && b[0] == fenceFormat1
	if !plain && (len(b) < 18 || b[0] < fenceFormat2 || b[0] > fenceFormat) {
		return command.Fence{}, fault.New(fault.Corruption,
			"a fence record is damaged or has a newer format")
	}
	f := command.Fence{
		Dropped: b[1] >= fateDropped, Emptied: b[1] == fateEmptied,
		Table: ident.TableID(binary.BigEndian.Uint32(b[2:])),
		Min:   ident.SchemaVersion(binary.BigEndian.Uint32(b[6:])),
	}
	name := b[10:]
	if !plain {
		f.TTL = time.Duration(binary.BigEndian.Uint64(name)) * time.Millisecond
		name = name[8:]
	}
	if f.Partition = keyspace.Name(name); f.Partition == "" || b[1] > fateEmptied {
		return command.Fence{}, fault.New(fault.Corruption, "a fence record is damaged")
	}
	return f, nil
}

// Told returns a table's fence in v: the shard's record of its schema version and whether it is
// dropped. p is the shard's own partition. ok is false if the shard has never had the table.
func Told(v *store.View, p store.Partition, t ident.TableID) (f command.Fence, ok bool, err error) {
	val, found, err := v.Get(p, fenceKey(t))
	if err != nil || !found {
		return command.Fence{}, false, err
	}
	f, err = parseFence(val)
	return f, err == nil, err
}
