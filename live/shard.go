package live

import (
	"sync"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/sql/predicate"
)

// shard indexes the subscriptions to rows of one shard by table and user, and
// guards all of their state that committers touch. Work under mu is a few
// pointers per subscription: no decoding, I/O or callbacks.
type shard struct {
	id ident.ShardID

	mu     sync.Mutex
	feeds  map[feedKey]*feed
	groups map[groupKey]*queryGroup // of all feeds: most have one
	// watched are the kept results by the feeds that they follow.
	watched map[feedKey][]*materializedResult
	// families link the results whose queries differ only in their bounds.
	families map[groupKey]*family
	// published is the newest applied seq that Publish was told of: whoever
	// reads a view at or above it has missed nothing so far.
	published clock.Seq
	// expired are the latest rows of streams that had expired, of all that went after born,
	// the seq of the first view that was read here.
	expired      expiredList
	firstViewSeq clock.Seq
	starts       startList
	// queuedSeq is the seq up to which events are in the queues of subscriptions
	// that are live.
	queuedSeq clock.Seq
}

type feedKey struct {
	table ident.TableID
	user  ident.UserID
}

// feed is what happens to one user's rows of one table.
type feed struct {
	groups  int                      // how many there are
	scanned []*queryGroup            // those that look at every change
	byValue map[indexKey]*valueIndex // the others
	job     *feedJob                 // of the Publish that is collecting changes
}

type groupKey struct {
	feed    feedKey
	text    string
	version ident.SchemaVersion
	whole   bool // as of predicate.Query
}

// queryGroup is the subscriptions of one distinct query: they share its events.
type queryGroup struct {
	key          groupKey
	scanIndex    int // in feed.scanned, of one that is there
	query        *predicate.Query
	subs         []*Subscription // those in state live first
	live         int             // of subs in state live
	backlog      backlog
	result       *materializedResult // nil for a query of rows
	needsRowKeys bool                // somebody has left rows out, which events are to name
}

// makeLive makes s one that Publish tells.
func (g *queryGroup) makeLive(s *Subscription) {
	s.state, s.queuePos = live, g.backlog.enter()
	g.swap(s.slot, g.live)
	g.live++
}

// leaveLive lets go what waits for s, which is live and gets another state.
func (g *queryGroup) leaveLive(s *Subscription) {
	s.budget.Add(int(s.queuePos.bytes - g.backlog.tail.bytes))
	g.backlog.move(s.queuePos, nil)
	s.queuePos = nil
	g.live--
	g.swap(s.slot, g.live)
}

func (g *queryGroup) swap(i, j int) {
	g.subs[i], g.subs[j] = g.subs[j], g.subs[i]
	g.subs[i].slot, g.subs[j].slot = i, j
}

func newShard(id ident.ShardID) *shard {
	return &shard{
		id: id, feeds: make(map[feedKey]*feed), groups: make(map[groupKey]*queryGroup),
		watched: make(map[feedKey][]*materializedResult), families: make(map[groupKey]*family),
	}
}

// add puts s into the group of its query, unless s has ended meanwhile.
func (sh *shard) add(s *Subscription, q *predicate.Query, u ident.UserID) {
	sh.mu.Lock()
	defer sh.mu.Unlock()
	if s.state == ended {
		return
	}
	fk := feedKey{q.Table.ID, u}
	f := sh.feeds[fk]
	if f == nil {
		f = &feed{}
		sh.feeds[fk] = f
	}
	gk := groupKey{fk, q.Text, q.Table.Version, q.Whole}
	g := sh.groups[gk]
	if g == nil {
		g = &queryGroup{key: gk, query: q, backlog: newBacklog(s.hub.total)}
		sh.groups[gk] = g
		f.add(g)
		sh.watch(s.hub, g)
	}
	if s.resultSub != nil {
		s.resultSub.result, s.resultSub.size = g.result, g.result.size
	}
	g.needsRowKeys = g.needsRowKeys || s.visible != nil && s.opts.LastRows != nil
	s.group, s.slot = g, len(g.subs)
	g.subs = append(g.subs, s)
}

// removeLocked takes s, which has ended, out of its group, and the group away
// with its last one. It returns who pays for the group's result from now on, if anybody.
func (sh *shard) removeLocked(s *Subscription) (heir *Subscription) {
	g := s.group
	if g == nil || s.slot < 0 {
		return nil
	}
	last := len(g.subs) - 1
	g.swap(s.slot, last)
	g.subs[last] = nil
	g.subs = g.subs[:last]
	s.slot = -1
	if last > 0 {
		if g.result != nil { // s may have been the one who paid
			heir = g.subs[0]
			g.result.memory.Transfer(heir.payer)
		}
		return heir
	}
	f := sh.feeds[g.key.feed]
	f.remove(g)
	delete(sh.groups, g.key)
	sh.unwatch(g)
	if f.groups == 0 {
		delete(sh.feeds, g.key.feed)
	}
	return nil
}
