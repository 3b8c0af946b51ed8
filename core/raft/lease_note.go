package raft

import (
	"encoding/binary"
	"time"

	"github.com/lni/dragonboat/v4/raftpb"
)

// leaseNote is the read lease data in a heartbeat or its response; see docs/format/raft.md.
type leaseNote struct {
	tick  time.Duration // the sender's Options.RTT
	stamp instant       // when the leader sent the heartbeat, by its clock; 0 for none
	ask   instant       // when the follower asked for a lease, by its clock; 0 for none
	// In a heartbeat that grants a lease, grant is its duration, counted from ask,
	// and index is the entry that the follower must apply before using it.
	grant time.Duration
	index uint64
}

const leaseNoteFormat = 1

// attach adds the note to m as an entry. Heartbeats and their responses have no others.
func (n leaseNote) attach(m *raftpb.Message) {
	b := append(make([]byte, 0, 40), leaseNoteFormat)
	for _, v := range [...]uint64{
		uint64(n.tick), uint64(n.stamp), uint64(n.ask), uint64(n.grant), n.index,
	} {
		b = binary.AppendUvarint(b, v)
	}
	m.Entries = []raftpb.Entry{{Cmd: b}}
}

// detachLeaseNote removes a message's note and returns it. It returns the zero note if there is
// none, or if its sender measures leases with another tick.
func detachLeaseNote(m *raftpb.Message, tick time.Duration) leaseNote {
	if m.Type != raftpb.Heartbeat && m.Type != raftpb.HeartbeatResp || len(m.Entries) == 0 {
		return leaseNote{}
	}
	b := m.Entries[0].Cmd
	if m.Entries = nil; len(b) == 0 || b[0] != leaseNoteFormat {
		return leaseNote{}
	}
	b = b[1:]
	var fields [5]uint64
	for i := range fields {
		v, size := binary.Uvarint(b)
		if size <= 0 {
			return leaseNote{}
		}
		fields[i], b = v, b[size:]
	}
	if time.Duration(fields[0]) != tick {
		return leaseNote{}
	}
	return leaseNote{tick, instant(fields[1]), instant(fields[2]), time.Duration(fields[3]), fields[4]}
}
