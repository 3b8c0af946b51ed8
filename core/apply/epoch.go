package apply

import (
	"encoding/binary"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/keyspace"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/store"
)

// checkEpoch refuses a former leader's background command once a later leader's was applied.
func (s *shard) checkEpoch(c *command.Command) Outcome {
	if c.Epoch == 0 || c.Epoch >= s.epoch {
		return Outcome{}
	}
	return Outcome{Err: fault.New(fault.NotLeader,
		"another node has taken over this work and will continue it")}
}

// advanceEpoch stores c's leader epoch and newest allowed command format, if they have risen.
func (m *Machine) advanceEpoch(b *store.Batch, s *shard, c *command.Command) error {
	if c.Epoch > s.epoch {
		s.epoch = c.Epoch
		b.Put(s.part, []byte(keyEpoch), binary.BigEndian.AppendUint64(nil, c.Epoch))
	}
	if s.id != ident.SystemShard || c.Barrier <= m.CommandVersion() {
		return nil
	}
	if err := m.checkReadable(c.Barrier); err != nil {
		return err
	}
	m.barrier.Store(uint32(c.Barrier))
	b.Put(s.part, []byte(keyBarrier), []byte{byte(c.Barrier)})
	return nil
}

// checkReadable fails if the cluster may propose commands in a format that this build can't read.
func (m *Machine) checkReadable(barrier command.Version) error {
	if barrier <= m.maxVersion {
		return nil
	}
	return fault.New(fault.Unsupported, "the data uses features of a newer release (command "+
		"format %d, but this release reads formats up to %d); upgrade this node, or restore a "+
		"backup from before the upgrade into an empty data directory", barrier, m.maxVersion)
}

// Limit makes the machine accept command formats only up to v, like an older
// release. It is for upgrade tests, and must be called before anything is applied.
func (m *Machine) Limit(v command.Version) error {
	m.maxVersion = v
	return m.checkReadable(m.CommandVersion())
}

// CommandVersion returns the newest command format that may be proposed, according to this
// node's replica of the system shard. It is safe for concurrent use.
func (m *Machine) CommandVersion() command.Version { return command.Version(m.barrier.Load()) }

// Barrier returns the newest command format that may be proposed.
//
// Deprecated: use [Machine.CommandVersion].
func (m *Machine) Barrier() command.Version { return m.CommandVersion() }

// ForgetEpoch deletes a shard's epoch when its node is taken out of a cluster. The terms of
// a new cluster start again at 1, so its background commands would otherwise be refused.
func ForgetEpoch(b *store.Batch, shard store.Partition) { b.Delete(shard, []byte(keyEpoch)) }

func (m *Machine) loadEpoch(v *store.View, s *shard) error {
	val, found, err := v.Get(s.part, []byte(keyEpoch))
	if err != nil {
		return err
	}
	if s.epoch = 0; found {
		if len(val) != 8 {
			return fault.New(fault.Corruption, "a shard's stored epoch is damaged")
		}
		s.epoch = binary.BigEndian.Uint64(val)
	}
	if s.id != ident.SystemShard {
		return nil
	}
	barrier, err := storedBarrier(v, s.part)
	if err != nil {
		return err
	}
	m.barrier.Store(uint32(barrier))
	return m.checkReadable(barrier)
}

func storedBarrier(v *store.View, system store.Partition) (command.Version, error) {
	val, found, err := v.Get(system, []byte(keyBarrier))
	switch {
	case err != nil:
		return 0, err
	case !found:
		return command.First, nil
	case len(val) != 1:
		return 0, fault.New(fault.Corruption, "the stored command format version is damaged")
	}
	return command.Version(val[0]), nil
}

// StoredBarrier is Machine.CommandVersion for a store that has no open Machine.
func StoredBarrier(db *store.DB) (command.Version, error) {
	part, ok := db.Partition(keyspace.Shard(ident.SystemShard))
	if !ok {
		return command.First, nil
	}
	v := db.View()
	defer v.Release()
	return storedBarrier(v, part)
}
