package live

import (
	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/ident"
)

// feedJob is the work of one Publish call for the queries over one owner's rows of one table.
type feedJob struct {
	changes []*Change
	groups  []*groupJob // one for each distinct query that the changes may affect
	scans   int         // groups[:scans] evaluate every change, without a value index
	indexes []*valueIndex
	lookups []lookup
	touched [][]*groupJob // for each change, the queries whose equality filters it matches
	budget  *workBudget   // work left in this Publish call for all queries over the owner's rows
	// unindexed has the value indexes whose lookups ran out of work budget. The subscribers of
	// their queries read the changes from history instead.
	unindexed []*valueIndex

	hasLargeRows bool // some change's old and new row together exceed largeRowBytes
}

type groupJob struct {
	group   *queryGroup
	builder eventBuilder
	events  []*Event
	err     error
	// postponed is set if the query is too costly to evaluate on the commit path. Its subscriptions
	// then read the changes from history.
	postponed bool
}

func newGroupJob(g *queryGroup) *groupJob {
	return &groupJob{group: g, builder: eventBuilder{query: g.query, needsRowKeys: g.needsRowKeys},
		postponed: isExpensive(g.query)}
}

// Publish delivers commits to subscribers. changes must consist of whole commits that are durable
// and in the published view, and applied is the seq up to which that view contains the shard's
// commits. Publish does no I/O, never waits for a subscriber, and does not retain changes.
//
// Events are built with no lock held. A subscription that becomes live in the meantime
// has already read these changes from a view.
//
// The changes must all belong to shard and be in seq order. Calls for the same shard
// must not overlap, and must be made in commit order.
func (h *Hub) Publish(shard ident.ShardID, applied clock.Seq, changes []Change) {
	h.calls.publish(changes)
	sh := h.shard(shard)
	if sh == nil {
		return
	}
	// Materialized results are marked as outdated before deliver advances the shard's seq. Otherwise
	// Progress could report a cursor past these commits, and clients would skip their events.
	outdated := outdatedResults{applied: applied}
	jobs := sh.collectJobs(applied, changes, &outdated)
	assignBudgets(jobs)
	im := images{source: h.opts.Source}
	for _, j := range jobs {
		j.computeLookups(&im)
	}
	sh.findGroups(jobs, &outdated)
	for _, j := range jobs {
		j.buildEvents(&im)
	}
	wake, finished := sh.deliver(applied, jobs)
	for _, s := range finished {
		h.unregister(s)
	}
	notifyEach(wake)
	notifyEach(outdated.wake)
}

// collectJobs advances sh.published, records expired rows, and groups the changes by table and
// owner. It returns a job for each such pair that may have live subscriptions, and marks the
// results that every change to the pair concerns.
func (sh *shard) collectJobs(
	applied clock.Seq, changes []Change, outdated *outdatedResults,
) []*feedJob {
	sh.mu.Lock()
	defer sh.mu.Unlock()
	sh.published = max(sh.published, applied)
	var feeds []*feed
	var f *feed
	for i := range changes {
		c := &changes[i]
		if c.Expired {
			sh.expired.add(c)
		}
		if i == 0 || c.Table != changes[i-1].Table || c.User != changes[i-1].User {
			f = sh.feeds[feedKey{c.Table, c.User}]
		}
		if f == nil {
			continue
		}
		if f.job == nil {
			f.job = &feedJob{}
			feeds = append(feeds, f)
		}
		f.job.changes = append(f.job.changes, c)
		f.job.hasLargeRows = f.job.hasLargeRows || isLarge(c)
	}
	var jobs []*feedJob
	for _, f := range feeds {
		for r := range f.results {
			outdated.markLocked(r)
		}
		for _, g := range f.scanned {
			if g.live > 0 {
				f.job.addScan(newGroupJob(g))
			}
		}
		for _, x := range f.byValue {
			f.job.indexes = append(f.job.indexes, x)
		}
		if len(f.job.groups)+len(f.job.indexes) > 0 {
			jobs = append(jobs, f.job)
		}
		f.job = nil
	}
	return jobs
}

func (j *feedJob) addScan(g *groupJob) {
	j.groups = append(j.groups, g)
	if !g.postponed {
		j.groups[j.scans], j.groups[len(j.groups)-1] = g, j.groups[j.scans]
		j.scans++
	}
}

// findGroups adds to each job the queries whose equality filters match its changes. A subscription
// that becomes live later needs no events, because it has read the changes from the store.
func (sh *shard) findGroups(jobs []*feedJob, outdated *outdatedResults) {
	sh.mu.Lock()
	defer sh.mu.Unlock()
	for _, j := range jobs {
		j.findLocked(outdated)
	}
}

// buildEvents builds the events of each query that the job's changes may affect. A change is
// decoded once for all queries with the same schema version.
func (j *feedJob) buildEvents(im *images) {
	scans := j.groups[:j.scans]
	var open []*groupJob // queries that an index lookup found; flushed when the commit ends
	for i, c := range j.changes {
		if j.budget.exhausted() {
			j.postponeAll()
			return
		}
		im.owner = c.User
		im.set(c.Seq, c.Old, c.New)
		im.pk, im.expired = c.PK, c.Expired
		im.shared.enabled = c.Last && len(j.groups) > 1
		for _, g := range scans {
			g.add(im, c.Last, j.budget)
		}
		if j.touched != nil {
			for _, g := range j.touched[i] {
				g.add(im, false, j.budget)
			}
			open = append(open, j.touched[i]...)
		}
		if c.Last {
			for _, g := range open {
				g.flush()
			}
			open = open[:0]
		}
	}
	for _, g := range j.groups {
		g.flush()
	}
}

func (g *groupJob) add(im *images, last bool, budget *workBudget) {
	if budget.left -= visitWork; g.err != nil || g.postponed {
		return
	}
	if g.err = im.load(g.builder.query.Table); g.err != nil {
		return
	}
	if g.postponed = !budget.spend(evaluationWork(g.builder.query, im)); !g.postponed {
		g.events, g.err = g.builder.add(g.events, im, last)
	}
}

func (g *groupJob) flush() {
	if g.err == nil && !g.postponed {
		g.events = g.builder.flush(g.events)
	}
}

// deliver queues the jobs' events for the subscribers of each query. It returns the subscriptions
// to notify, and those of them that have ended.
func (sh *shard) deliver(applied clock.Seq, jobs []*feedJob) (wake, finished []*Subscription) {
	sh.mu.Lock()
	defer sh.mu.Unlock()
	sh.queuedSeq = max(sh.queuedSeq, applied)
	for _, j := range jobs {
		for _, g := range j.groups {
			if g.postponed {
				wake = j.postponeLocked(g.group, wake)
			} else {
				wake = g.deliverLocked(wake)
			}
		}
	}
	for _, s := range wake {
		if s.state == ended {
			sh.removeLocked(s)
			finished = append(finished, s)
		}
	}
	return wake, finished
}

// deliverLocked queues the job's events for the subscribers of its query. It adds to wake the
// subscriptions that were idle, have ended, have a new warning, or must now read history.
func (j *groupJob) deliverLocked(wake []*Subscription) []*Subscription {
	g := j.group
	if j.err != nil {
		for g.live > 0 {
			s := g.subs[0]
			s.failLocked(j.err)
			wake = append(wake, s)
		}
		return wake
	}
	warned := g.hasNewWarningsLocked()
	if len(j.events) == 0 || g.live == 0 {
		if warned {
			wake = append(wake, g.subs[:g.live]...)
		}
		return wake
	}
	before := g.backlog.tail
	g.backlog.push(j.events)
	added := int(g.backlog.tail.bytes - before.bytes)
	newest := j.events[len(j.events)-1].Seq
	for i := 0; i < g.live; {
		s := g.subs[i]
		idle := s.queuePos == before
		if s.enforceLimitsLocked(added, newest) {
			i++
		} else {
			idle = true
		}
		if idle {
			wake = append(wake, s)
		}
	}
	return wake
}
