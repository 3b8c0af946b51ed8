package flows

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/internal/records/flowrun"
)

// A GENERATE step that waits for a tool must notice that its row was stopped or deleted. It polls,
// but after a while only once a minute. So the shard also wakes it at the next tick after its owner
// has changed any row of that table. This is only a shortcut: it is not stored, and it misses a row
// of another owner.

// wakesPerTick bounds the runs that the changes of one owner and table wake each second.
const wakesPerTick = 8

type watchKey struct {
	table ident.TableID
	owner flowrun.OwnerKey
}

type rowWatch struct {
	runs    []string  // longest unchecked first
	stale   int       // how many of them have not checked their row since the last change
	renewed time.Time // a cancelled run does not remove itself, so unused watches expire
}

// rowWatches holds the waiting steps of a shard. The zero value has none.
type rowWatches struct {
	mu  sync.Mutex
	all map[watchKey]*rowWatch
}

// watchRow returns wait, and has the run woken if its row may have changed.
func (g *generation) watchRow(ctx context.Context, wait error) error {
	t, r := g.stream, g.run
	table, err := streamTable(t.Catalog.Snapshot(), r.namespace(), &g.Into)
	if err != nil {
		return err
	}
	t.watches.add(watchKey{table.ID, flowrun.KeyOf(r.Event.Owner)}, r.ID)
	if err := g.row.checkRow(ctx); err != nil { // for a change just before that
		return err
	}
	return wait
}

func (ws *rowWatches) add(key watchKey, run string) {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	if ws.all == nil {
		ws.all = make(map[watchKey]*rowWatch)
	}
	w := ws.all[key]
	if w == nil {
		w = new(rowWatch)
		ws.all[key] = w
	}
	if w.renewed = time.Now(); !slices.Contains(w.runs, run) {
		w.runs = append(w.runs, run)
	}
}

func (ws *rowWatches) has(table ident.TableID, owner ident.UserID) bool {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	return ws.all[watchKey{table, flowrun.KeyOf(owner)}] != nil
}

func (ws *rowWatches) noteChange(table ident.TableID, owner ident.UserID) {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	if w := ws.all[watchKey{table, flowrun.KeyOf(owner)}]; w != nil {
		w.stale = len(w.runs)
	}
}

// takeStale removes and returns the runs to wake now.
func (ws *rowWatches) takeStale() (runs []string) {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	unused := time.Now().Add(-2 * maxPollGap)
	for key, w := range ws.all {
		n := min(w.stale, wakesPerTick)
		runs, w.runs, w.stale = append(runs, w.runs[:n]...), w.runs[n:], w.stale-n
		if len(w.runs) == 0 || w.renewed.Before(unused) {
			delete(ws.all, key)
		}
	}
	return runs
}
