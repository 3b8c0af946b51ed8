package apply

import (
	"encoding/binary"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/store"
)

// A replicated log may contain an entry twice, because a node proposes it again after
// a timeout while the first proposal may still commit. So each entry has a ticket,
// and a shard remembers each node's latest tickets in order to skip duplicates.

// Ticket identifies a proposal to a replicated log. Run increases with each
// start of the node. Number counts that run's proposals to one shard, from 1.
type Ticket struct {
	Node   ident.NodeID
	Run    uint64
	Number uint64
}

// Verdict is the result of [Machine.Once]: whether to apply a log entry.
type Verdict uint8

// The verdicts on a log entry.
const (
	First  Verdict = iota // the entry is new: apply it
	Again                 // the entry was applied before: skip it
	Behind                // the entry is too old to check for a duplicate: skip it
)

// ticketWindow is the number of a node's latest tickets that a shard remembers.
// A node has far fewer proposals in flight to one shard.
const ticketWindow = 1024

// window is a sliding bitmap of the ticket numbers from one node that a shard has applied.
type window struct {
	run, highest uint64
	seen         [ticketWindow / 64]uint64 // one bit per applied ticket number, modulo ticketWindow
	dirty        bool                      // the window has changed since Seal last stored it
}

// record marks a ticket as applied and returns First, unless it is a duplicate or too old.
func (w *window) record(run, number uint64) Verdict {
	if run < w.run || run == w.run && number+ticketWindow <= w.highest {
		return Behind
	}
	if run > w.run {
		*w = window{run: run}
	}
	for n := w.highest + 1; n < number && n <= w.highest+ticketWindow; n++ {
		w.clear(n)
	}
	word, bit := &w.seen[number%ticketWindow/64], uint64(1)<<(number%64)
	if number <= w.highest && *word&bit != 0 {
		return Again
	}
	*word |= bit
	w.highest, w.dirty = max(w.highest, number), true
	return First
}

func (w *window) clear(n uint64) { w.seen[n%ticketWindow/64] &^= 1 << (n % 64) }

// Once reports whether a log entry should be applied, and records its ticket for the next
// Seal. Call it for every entry that has a ticket, in log order, before applying its commands.
// An entry from an earlier run is skipped: its process has ended, so nobody waits for it.
func (m *Machine) Once(id ident.ShardID, t Ticket) (Verdict, error) {
	s, err := m.shard(id)
	if err != nil {
		return 0, err
	}
	w := s.windows[t.Node]
	if w == nil {
		w = new(window)
		s.windows[t.Node] = w
	}
	verdict := w.record(t.Run, t.Number)
	s.dirty = s.dirty || verdict == First
	return verdict, nil
}

const (
	windowFormat = 1
	windowSize   = 1 + 8 + 8 + ticketWindow/8
)

func (s *shard) sealWindows(b *store.Batch) {
	for node, w := range s.windows {
		if !w.dirty {
			continue
		}
		w.dirty = false
		val := append(make([]byte, 0, windowSize), windowFormat)
		val = binary.BigEndian.AppendUint64(val, w.run)
		val = binary.BigEndian.AppendUint64(val, w.highest)
		for _, word := range w.seen {
			val = binary.BigEndian.AppendUint64(val, word)
		}
		b.Put(s.part, binary.BigEndian.AppendUint16([]byte(keyWindow), uint16(node)), val)
	}
}

func (s *shard) loadWindows(v *store.View) error {
	s.windows = make(map[ident.NodeID]*window)
	return scanPrefix(v, s.part, keyWindow, func(key, val []byte) error {
		if len(key) != 3 || len(val) != windowSize || val[0] != windowFormat {
			return fault.New(fault.Corruption,
				"the record of a node's applied entries is damaged or has a newer format")
		}
		w := &window{
			run: binary.BigEndian.Uint64(val[1:]), highest: binary.BigEndian.Uint64(val[9:]),
		}
		for i := range w.seen {
			w.seen[i] = binary.BigEndian.Uint64(val[17+8*i:])
		}
		s.windows[ident.NodeID(binary.BigEndian.Uint16(key[1:]))] = w
		return nil
	})
}
