package pebblekv

import "time"

// reclaimEvery is how often the engine checks for range deletes that would relieve a full disk.
const reclaimEvery = time.Second

// reclaim flushes range deletes while the disk is full, until stopped is closed. A dropped table
// frees no space while its delete is in the memtable, and no new rows arrive to push it out.
func (e *Engine) reclaim(o Options, stopped <-chan struct{}) {
	tick := time.NewTicker(reclaimEvery)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
		case <-stopped:
			return
		}
		if !e.deletedRange.Load() || o.Disk.Admit(true) == nil {
			continue
		}
		// Flushes that can't finish would pile up and stall all writes.
		if m := e.db.Metrics(); m.MemTable.Count > 1 || int64(m.WAL.Size) > o.Disk.Free() {
			continue
		}
		e.deletedRange.Store(false)
		if err := e.write("flush deletes", func() error {
			_, err := e.db.AsyncFlush()
			return err
		}); err != nil {
			return // the next write reports it
		}
	}
}
