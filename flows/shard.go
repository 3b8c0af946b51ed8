package flows

import (
	"bytes"
	"context"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/apply"
	"github.com/kalamdb/kalamdb-go/core/feed"
	"github.com/kalamdb/kalamdb-go/flows/internal/recent"
	"github.com/kalamdb/kalamdb-go/flows/topics"
	"github.com/kalamdb/kalamdb-go/internal/records/flowrun"
	"github.com/kalamdb/kalamdb-go/internal/retry"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/writeset"
)

// shard is the work on the flows of one shard under one lease. Its goroutine follows the changes
// once for all flows, and wakes those that have something to do.
type shard struct {
	*Service
	id      ident.ShardID
	ctx     context.Context // ends with the lease
	abort   context.CancelCauseFunc
	lease   lease
	fence   writeset.Write // the condition that the lease is still this one
	workers sync.WaitGroup
	feed    *topics.Feed
	split   splitView
	queue   *recent.Queue
	begun   clock.Seq // the applied seq when the lease began

	writingLarge chan struct{} // has a token during a large write; see admitWrite
	loaded       atomic.Bool   // the streams know of all stored runs
	warned       sync.Once     // see warnOfDowntime
	watches      rowWatches

	// These belong to the shard's goroutine.
	known      *definitions // that the streams have been told of
	seen       clock.Seq    // up to here it is known which flows have something to do
	seenAtTick clock.Seq    // seen, at the last call of tick
	adopted    clock.Seq    // up to here the runs that others have queued are known
	busy       bool         // the last changes have made somebody read the store
	replays    map[int]int  // the last replay of each flow that has begun here
	stored     flowrun.Positions
	storedAt   clock.Seq // of the row that has stored
	woken      bool      // a stream was woken since then
	// The conditions that were evaluated since then, and the catalogue at the first of them.
	evaluations   int
	evaluatedWith *catalog.Snapshot

	conditions map[int]cachedCondition // by flow; also belongs to the shard's goroutine

	mu          sync.Mutex // only the shard's goroutine changes streams
	streams     map[int]*stream
	deadLetters map[int]int64 // by flow
}

const (
	// readPause follows changes that made somebody read the store. A busy shard would otherwise be
	// read once for each commit, which takes processor time from writes.
	readPause  = 2 * time.Millisecond
	storeEvery = time.Second
	storeIdle  = time.Minute // how far Seen may lag while no flow has anything to do
	// maxUnrecorded is how many conditions a shard evaluates before it stores its positions.
	maxUnrecorded = 1024
)

// begin reads how far the flows have come, and the runs that have not ended.
func (sh *shard) begin() error {
	part, err := sh.Feed.Machine.Partition(sh.id)
	if err != nil {
		return err
	}
	v := sh.DB.View()
	defer v.Release()
	if sh.adopted, err = apply.AppliedSeq(v, part); err != nil {
		return err
	}
	sh.begun = sh.adopted
	sh.queue.RequireJournal(sh.begun)
	sh.storedAt, err = catalog.KeptCursors.On(sh.id).Get(sh.DB, v, flowrun.PositionsName, &sh.stored)
	if err != nil {
		return err
	}
	// Nothing from before the oldest flow is anybody's, unless topics have yet to see it.
	defs := sh.defs.Load()
	sh.seen = sh.adopted
	for _, f := range defs.all() {
		sh.seen = min(sh.seen, f.Begun)
	}
	if sh.storedAt > 0 && (sh.stored.Seen > sh.seen || !sh.topics.None()) {
		sh.seen = sh.stored.Seen
	}
	sh.replays = make(map[int]int)
	maps.Copy(sh.replays, sh.stored.Replays)
	for id, at := range sh.stored.Flows {
		b, refined := sh.stored.Backlogs[id]
		if !refined {
			b.Read = at
		}
		sh.stream(id).resume(b, sh.seen)
	}
	err = catalog.KeptOpenRuns.On(sh.id).EachNamed(sh.DB, v, func(_ ident.UserID, _ string,
		_ clock.Seq, decode func(any) error,
	) error {
		var r run
		if err := decode(&r); err != nil || !sh.has(&r) {
			return err
		}
		if r.State == flowrun.Failed {
			sh.addDeadLetters(r.Flow, 1)
		} else if r.State != flowrun.Page {
			sh.stream(r.Flow).expect(&r)
		}
		return nil
	})
	if err != nil {
		return err
	}
	for _, f := range defs.all() {
		for _, from := range []clock.Seq{f.Begun, f.From} {
			if sh.seen.Time().Sub(from.Time()) < flowrun.LateFlow {
				sh.catchUp(f, from)
			}
		}
	}
	// The stored state may also be of flows that were dropped.
	ids := slices.AppendSeq(defs.byID.Keys(), maps.Keys(sh.streams))
	sh.known = defs
	for _, id := range slices.AppendSeq(ids, maps.Keys(sh.replays)) {
		sh.renewFlow(id, defs.flow(id))
	}
	sh.feed = sh.topics.Open(sh.ctx, sh.id, &sh.workers, sh.seen, sh.stored.Topics)
	return nil
}

// follow handles the shard's changes as they come, until the lease ends.
func (sh *shard) follow() error {
	tick := time.NewTicker(storeEvery)
	defer tick.Stop()
	for ticked := false; ; {
		changes, complete := sh.queue.Take(sh.seen)
		if sh.ctx.Err() != nil || !sh.leads() {
			return context.Cause(sh.ctx)
		}
		if defs := sh.defs.Load(); defs != sh.known {
			sh.renew(defs)
		}
		var err error
		before := sh.seen
		if sh.busy = !complete; len(changes) > 0 {
			err = sh.dispatch(changes)
		} else if !complete {
			err = sh.look()
		}
		if err == nil && ticked {
			err = sh.tick()
		}
		if err != nil {
			return err
		}
		if sh.busy && sh.Clock.Time().Sub(sh.seen.Time()) < storeEvery { // not catching up
			_ = retry.Sleep(sh.ctx, readPause) // the next round checks the context
		}
		if !complete && sh.seen > before {
			sh.queue.RequireJournal(sh.seen) // for another round
		}
		select {
		case _, ticked = <-tick.C:
			continue
		case <-sh.queue.Ready():
		case <-sh.known.current.Done():
		case <-sh.ctx.Done():
		}
		ticked = false
	}
}

// tick stores the positions. It also makes a quiet shard pass the commits that have changed no row,
// which the queue does not get.
func (sh *shard) tick() error {
	for _, id := range sh.watches.takeStale() {
		sh.hurryRun(id)
	}
	if sh.seen == sh.seenAtTick {
		part, err := sh.Feed.Machine.Partition(sh.id)
		if err != nil {
			return err
		}
		v := sh.DB.View()
		applied, err := apply.AppliedSeq(v, part)
		if v.Release(); err != nil {
			return err
		}
		sh.queue.RequireJournal(applied)
	}
	sh.seenAtTick = sh.seen
	return sh.store()
}

// stream returns a flow's part in the shard. It rests until it is woken.
func (sh *shard) stream(id int) *stream {
	t := sh.streams[id]
	if t == nil {
		t = newStream(sh, id)
		sh.mu.Lock()
		sh.streams[id] = t
		sh.mu.Unlock()
	}
	return t
}

// wake has a stream look at what there is to do.
func (sh *shard) wake(t *stream) {
	if sh.woken, sh.busy = true, true; !t.served {
		t.served = true
		t.goWorker(t.serve)
	}
	t.kick()
}

// look reads the next page of the journal, and wakes the flows and topics that it concerns.
func (sh *shard) look() error {
	cat, forTopics := sh.Catalog.Snapshot(), !sh.topics.None()
	tables := make(map[ident.TableID]string) // the names of those that were met
	// The journal names more than has changed. To find out takes a seek, which is saved where all
	// flows are behind anyway: they are woken, and see for themselves when they get there.
	waited, woken := make(map[source]bool), make(map[source]bool)
	waitedFor := func(src source) bool {
		is, met := waited[src]
		if !met {
			for f := range sh.known.following(src) {
				is = sh.streams[f.ID].caughtUp()
				if waited[src], woken[src] = is, !is; is {
					break
				}
			}
		}
		return is
	}
	page, err := sh.page(func(p apply.Part) bool {
		name, met := tables[p.Table]
		if !met {
			if t := feed.Definition(cat, p.Table); t != nil {
				name = t.FullName()
			}
			tables[p.Table] = name
		}
		ofAll, ofOwner := waitedFor(source{name, ""}), waitedFor(source{name, p.Owner})
		return ofAll || ofOwner || p.Table == openRuns.ID || sh.watches.has(p.Table, p.Owner) ||
			forTopics && catalog.KeptByID(p.Table) == nil
	})
	if err != nil {
		return err
	}
	changed := make(map[string]bool)
	for _, p := range page.Changed {
		sh.watches.noteChange(p.Table, p.Owner)
		name := tables[p.Table]
		changed[name], woken[source{name, ""}], woken[source{name, p.Owner}] = true, true, true
	}
	for src, is := range woken {
		if !is {
			continue
		}
		for f := range sh.known.following(src) {
			t := sh.stream(f.ID)
			t.extend(sh.seen, page.Next)
			sh.wake(t)
		}
	}
	sh.feed.Changed(changed, page.Next)
	return sh.advance(page.Next, changed[openRuns.FullName()])
}

// advance moves the shard's cursor past changes whose flows and topics have been woken.
func (sh *shard) advance(to clock.Seq, runsChanged bool) error {
	sh.adopted, sh.seen = max(sh.adopted, sh.seen), to
	if !runsChanged {
		return nil
	}
	sh.busy = true
	return sh.adopt()
}

var openRuns = catalog.KeptOpenRuns.Table()

// page returns the page of the journal that follows what was seen.
func (sh *shard) page(wanted func(apply.Part) bool) (page apply.JournalPage, err error) {
	j, err := sh.Feed.Machine.Journal(sh.id)
	if err != nil {
		return page, err
	}
	part, err := sh.Feed.Machine.Partition(sh.id)
	if err != nil {
		return page, err
	}
	v := sh.DB.View()
	defer v.Release()
	from, err := apply.Settled(v, part, sh.seen)
	if err != nil {
		return page, err
	}
	page, err = j.ReadOf(sh.ctx, v, from, 1, wanted)
	if fault.Is(err, fault.CursorTooOld) { // there were no flows for so long, or no server ran
		page.Next, err = j.Earliest(v)
		sh.warnOfDowntime()
	}
	return page, err
}

func (sh *shard) warnOfDowntime() {
	sh.warned.Do(func() {
		sh.Logger.Warn("flows and topics are resuming from the oldest change in the history; if "+
			"the server crashed and then stayed down for long, they have missed the last second "+
			"before the crash", "shard", sh.id)
	})
}

// adopt finds the runs that were queued by writing their documents: by schedules, RUN FLOW and
// RETRY FLOW RUN. It also wakes those whose approval was decided.
func (sh *shard) adopt() error {
	for sh.adopted < sh.seen {
		page, err := sh.readTable(openRuns.ID, sh.adopted)
		if err != nil {
			return err
		}
		for _, c := range page.Changes {
			sh.countDeadLetters(&c)
			// Decoding each large run would hold up all flows of the shard.
			if c.New == nil || len(c.New.Payload) > largeValue &&
				!bytes.Contains(c.New.Payload, []byte(`"state":"`+flowrun.Queued+`"`)) {
				continue
			}
			var r run
			if err := catalog.KeptOpenRuns.Decode(*c.New, &r); err != nil {
				return err
			}
			if id, isPage := flowrun.RunOfPage(r.ID); isPage && r.Approval != nil {
				sh.hurryRun(id)
			}
			if r.State != flowrun.Queued || !sh.has(&r) {
				continue
			}
			if defs := sh.defs.Load(); defs != sh.known { // its flow may be new
				sh.renew(defs)
			}
			if sh.known.flow(r.Flow) != nil {
				t := sh.stream(r.Flow)
				t.expect(&r)
				sh.wake(t)
			}
		}
		if page.Next <= sh.adopted {
			break
		}
		sh.adopted = page.Next
	}
	return nil
}

// store writes how far the flows and topics have come, if that has changed.
func (sh *shard) store() error {
	now := flowrun.Positions{Seen: sh.seen, Flows: make(map[int]clock.Seq), Topics: sh.feed.Cursors(),
		Replays: maps.Clone(sh.replays), Backlogs: make(map[int]flowrun.Backlog)}
	for id, t := range sh.streams {
		b, behind := t.position(sh.seen)
		if behind {
			now.Flows[id] = b.Oldest()
		}
		if len(b.Owners) > 0 {
			now.Backlogs[id] = b
		}
	}
	same := sh.storedAt > 0 && !sh.woken && now.Seen.Time().Sub(sh.stored.Seen.Time()) < storeIdle &&
		maps.Equal(now.Flows, sh.stored.Flows) && maps.Equal(now.Topics, sh.stored.Topics) &&
		maps.EqualFunc(now.Backlogs, sh.stored.Backlogs, func(a, b flowrun.Backlog) bool {
			return maps.Equal(a.Owners, b.Owners)
		})
	if same && !sh.mustRecordEvaluations() || sh.none() {
		return nil
	}
	w, err := catalog.KeptCursors.Put(flowrun.PositionsName, now, sh.storedAt)
	if err != nil {
		return err
	}
	sh.stored, sh.woken, sh.evaluations, sh.evaluatedWith = now, false, 0, nil
	sh.storedAt, err = sh.write(w)
	return err
}

// catchUp has a flow or version that began at from read what the shard passed before it knew.
func (sh *shard) catchUp(f *Flow, from clock.Seq) {
	if from < sh.seen && len(f.sources()) > 0 {
		sh.stream(f.ID).rewind(from, sh.seen)
	}
}

// renew acts on what has changed in the definitions.
func (sh *shard) renew(defs *definitions) {
	for _, id := range defs.changedSince(sh.known) {
		sh.renewFlow(id, defs.flow(id))
	}
	sh.known = defs
}

// renewFlow acts on the difference between a flow in sh.known and f, which is nil if the flow was
// dropped.
func (sh *shard) renewFlow(id int, f *Flow) {
	delete(sh.conditions, id)
	if f == nil {
		delete(sh.replays, id)
		if t := sh.streams[id]; t != nil {
			t.cancel()
			sh.mu.Lock()
			delete(sh.streams, id)
			sh.mu.Unlock()
			if old := sh.known.flow(id); old != nil && old.hasParts() {
				sh.workers.Go(func() { t.closeDroppedTurns(old) })
			}
		}
		return
	}
	old := sh.known.flow(id)
	if err := sh.expectRestored(f, old == nil); err != nil {
		sh.abort(err)
	}
	if old == nil {
		sh.catchUp(f, f.Begun)
	} else if next := f.version(old.Number + 1); next != nil {
		sh.catchUp(f, next.From)
	}
	if f.Replay > sh.replays[id] {
		sh.replays[id] = f.Replay
		sh.stream(id).rewind(f.Replayed, sh.seen)
	}
	if t := sh.streams[id]; t != nil && (f != old || !t.served) {
		sh.wake(t)
	}
}
