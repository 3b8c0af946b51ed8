package routing

import (
	"encoding/binary"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/ident"
)

// rateUnit is the time to which the counts in Report.Requests refer.
const rateUnit = 10 * time.Second

// requestMeter measures the requests that clients send to this node, by shard.
type requestMeter struct {
	counts sync.Map // of *atomic.Uint64 by ident.ShardID, in the current window

	mu    sync.Mutex
	since time.Time // when the current window began
	last  []byte    // the previous window as Report.Requests; never changed in place
}

// CountRequest counts a client's request for a shard, wherever it runs.
func (t *Table) CountRequest(s ident.ShardID) {
	count, ok := t.meter.counts.Load(s)
	if !ok {
		count, _ = t.meter.counts.LoadOrStore(s, new(atomic.Uint64))
	}
	count.(*atomic.Uint64).Add(1)
}

// report returns the last complete window. It first ends the current one if that is due.
func (m *requestMeter) report(window time.Duration) []byte {
	m.mu.Lock()
	defer m.mu.Unlock()
	now := time.Now()
	elapsed := now.Sub(m.since)
	if elapsed <= window {
		return m.last
	}
	m.since, m.last = now, nil
	for shard, count := range m.counts.Range {
		n := float64(count.(*atomic.Uint64).Swap(0))
		if rate := uint64(math.Round(n * rateUnit.Seconds() / elapsed.Seconds())); rate > 0 {
			m.last = binary.AppendUvarint(m.last, uint64(shard.(ident.ShardID)))
			m.last = binary.AppendUvarint(m.last, rate)
		}
	}
	return m.last
}

// Loads returns the requests per second that the responding nodes together get for each shard.
func (t *Table) Loads() map[ident.ShardID]float64 {
	loads := make(map[ident.ShardID]float64)
	addLoads(loads, t.meter.report(t.opts.LoadWindow))
	t.mu.RLock()
	defer t.mu.RUnlock()
	for _, p := range t.peers {
		if p.answers() && p.report != nil {
			addLoads(loads, p.report.Requests)
		}
	}
	return loads
}

// addLoads adds a Report.Requests to loads, and skips a malformed rest.
func addLoads(loads map[ident.ShardID]float64, b []byte) {
	for {
		var fields [2]uint64
		if b = cutUvarints(b, fields[:]); b == nil {
			return
		}
		loads[ident.ShardID(fields[0])] += float64(fields[1]) / rateUnit.Seconds()
	}
}

// cutUvarints fills fields from the start of b and returns the rest, or nil if b has too few.
func cutUvarints(b []byte, fields []uint64) []byte {
	for i := range fields {
		value, size := binary.Uvarint(b)
		if size <= 0 {
			return nil
		}
		fields[i], b = value, b[size:]
	}
	return b
}
