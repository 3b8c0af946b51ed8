package live

import (
	"sync"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/internal/privacy/sqlwarn"
	"github.com/kalamdb/kalamdb-go/sql/predicate"
)

// shard indexes the subscriptions to one shard's rows by table and user. mu
// guards the other fields, and all subscription state that Publish uses. No
// decoding, I/O or callbacks happen under mu.
type shard struct {
	id ident.ShardID

	mu     sync.Mutex
	feeds  map[feedKey]*feed
	groups map[groupKey]*queryGroup // all queries of the shard; most tables have only one per owner
	// families let the results of queries that differ only in range bounds share their updates.
	families map[groupKey]*family
	// published is the highest applied seq passed to Publish. A subscription that
	// has read history up to it has missed nothing, and can become live.
	published clock.Seq
	// expired has the most recently removed rows of STREAM tables; see
	// stream_expired.go. It covers only removals after firstViewSeq, the seq of the
	// first view that a subscription read on this node.
	expired      expiredList
	firstViewSeq clock.Seq
	starts       startList
	// queuedSeq is the seq up to which Publish has queued events for the live subscriptions.
	queuedSeq clock.Seq
}

type feedKey struct {
	table ident.TableID
	user  ident.UserID
}

// feed holds the query groups that follow one owner's rows of one table.
type feed struct {
	results map[*materializedResult]struct{} // results that every change makes outdated

	groups  int                      // number of distinct queries
	scanned []*queryGroup            // plain queries that evaluate every change
	byValue map[indexKey]*valueIndex // queries with equality filters, by the filtered columns
	job     *feedJob                 // collects the changes of one Publish; nil outside collectJobs
}

type groupKey struct {
	feed    feedKey
	text    string
	version ident.SchemaVersion
	whole   bool // the query sends updated rows in full, even if text was only appended
}

// queryGroup is the set of subscriptions with the same query over the same owner's rows. They share
// its events. It is unrelated to groups of users and to GROUP BY.
type queryGroup struct {
	key          groupKey
	scanIndex    int // index in feed.scanned, if the query has no equality filter
	query        *predicate.Query
	subs         []*Subscription // all subscriptions; those in the state live come first
	live         int             // number of live subscriptions
	backlog      backlog
	result       *materializedResult // nil if the query only filters and projects
	needsRowKeys bool                // a subscriber uses LastRows, so events need Event.id

	// warnings begins with the warningsInAck that the query was compiled with; see warnings.go.
	warnings         sqlwarn.Set
	warningsInAck    int
	warningsNotified int // the size of warnings when Publish last woke the subscribers for it
}

// makeLive puts s in the state live, so that Publish queues events for it.
func (g *queryGroup) makeLive(s *Subscription) {
	s.state, s.queuePos = live, g.backlog.enter()
	g.swap(s.slot, g.live)
	g.live++
}

// leaveLive drops the queue of the live subscription s. The caller sets its next state.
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
		families: make(map[groupKey]*family),
	}
}

func (sh *shard) add(s *Subscription, q *predicate.Query, u ident.UserID) {
	sh.mu.Lock()
	defer sh.mu.Unlock()
	// s ended before it was registered. Subscribe still returns it, and its methods need the query.
	if s.state == ended {
		s.group = &queryGroup{query: q}
		if s.resultSub != nil {
			s.resultSub.result = &materializedResult{query: q}
		}
		return
	}
	gk := groupKey{feedKey{q.Table.ID, u}, q.Text, q.Table.Version, q.Whole}
	g := sh.groups[gk]
	if g == nil {
		g = &queryGroup{key: gk, query: q, backlog: newBacklog(s.hub.total)}
		g.collectWarnings()
		sh.groups[gk] = g
		sh.watch(s.hub, g)
	}
	if s.resultSub != nil {
		s.resultSub.result, s.resultSub.size = g.result, g.result.size
	}
	g.needsRowKeys = g.needsRowKeys || s.visible != nil && s.opts.LastRows != nil
	s.group, s.slot = g, len(g.subs)
	g.subs = append(g.subs, s)
}

// removeLocked removes the ended subscription s from its query group, and deletes
// the group if it is then empty. If a materialized result remains, it returns the
// subscription that now pays for its memory.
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
		// s may have been paying for the shared result's memory, so charge a remaining subscriber.
		if g.result != nil {
			heir = g.subs[0]
			g.result.memory.Transfer(heir.payer)
		}
		return heir
	}
	delete(sh.groups, g.key)
	sh.unwatch(g)
	return nil
}
