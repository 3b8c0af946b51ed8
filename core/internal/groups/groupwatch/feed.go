package groupwatch

import (
	"context"
	"crypto/rand"
	"slices"
	"sync"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/group"
	"github.com/kalamdb/kalamdb-go/internal/retry"
	"github.com/kalamdb/kalamdb-go/live"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
)

// A feed is the recent changes of one shard's groups, in memory. It starts with the first poll, so
// a server without subscribers records nothing. A poller whose cursor is from another process or
// Raft term, or is too old, gets a reset and reloads its lists. Within one term, the leader applies
// every change itself and so misses none.

const (
	maxEvents = 4096 // in a feed; when it is full, the older half is discarded

	pollWait    = 5 * time.Second  // that the leader waits for a change
	pollTimeout = 20 * time.Second // after which the poller gives up on a silent leader
)

// event is a change of a group's document or, if Member is set, of that member's.
type event struct {
	Group      ident.GroupID `json:"group"`
	Member     ident.UserID  `json:"member,omitempty"`
	OnlyCounts bool          `json:"only_counts,omitempty"`
}

// cursor is a position in a feed.
type cursor struct {
	Feed string `json:"feed"`
	Term uint64 `json:"term"`
	Next int64  `json:"next"` // number of the next event
}

// page is the answer to a poll.
type page struct {
	Reset  bool    `json:"reset,omitempty"`
	Events []event `json:"events,omitempty"`
	Cursor cursor  `json:"cursor"`
}

type feed struct {
	mu      sync.Mutex
	id      string // "" before the first poll
	first   int64  // number of events[0]
	events  []event
	changed chan struct{} // closed and replaced by each event
}

// Publish records the changes of groups among those that were applied to a shard. It does not
// block.
func (w *Watcher) Publish(s ident.ShardID, changes []live.Change) {
	groups, members := catalog.KeptGroups.Table().ID, catalog.KeptMembers.Table().ID
	for i := range changes {
		c := &changes[i]
		if c.Table != groups && c.Table != members {
			continue
		}
		if g, ok := c.User.Group(); ok && w.feeds.Of(s).started() {
			w.feeds.Of(s).add(eventOf(g, c))
		}
	}
}

// eventOf describes a change. If a document can't be decoded, the event affects all members, whose
// queries then report the error.
func eventOf(g ident.GroupID, c *live.Change) event {
	if c.Table == catalog.KeptMembers.Table().ID {
		var m group.Member
		doc := c.New
		if doc == nil {
			doc = c.Old
		}
		if doc == nil || catalog.KeptMembers.Decode(*doc, &m) != nil {
			return event{Group: g}
		}
		return event{Group: g, Member: m.User}
	}
	var before, after group.Group
	if c.Old == nil || c.New == nil || catalog.KeptGroups.Decode(*c.Old, &before) != nil ||
		catalog.KeptGroups.Decode(*c.New, &after) != nil {
		return event{Group: g}
	}
	before.Members, before.Admins, before.Created = after.Members, after.Admins, after.Created
	before.Sharing = after.Sharing                                       // not a column
	return event{Group: g, OnlyCounts: before == after && !after.Direct} // whose peer is a column
}

func (f *feed) started() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.id != ""
}

func (f *feed) add(e event) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if len(f.events) == maxEvents {
		f.events, f.first = slices.Delete(f.events, 0, maxEvents/2), f.first+maxEvents/2
	}
	f.events = append(f.events, e)
	close(f.changed)
	f.changed = make(chan struct{})
}

// read returns the events after a cursor, and a channel that the next event closes.
func (f *feed) read(from cursor, term uint64) (page, <-chan struct{}) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.id == "" {
		f.id, f.changed = rand.Text(), make(chan struct{})
	}
	p := page{Cursor: cursor{f.id, term, f.first + int64(len(f.events))}}
	p.Reset = from.Feed != f.id || from.Term != term || from.Next < f.first ||
		from.Next > p.Cursor.Next
	if !p.Reset {
		p.Events = slices.Clone(f.events[from.Next-f.first:])
	}
	return p, f.changed
}

// pollHere answers a poll for a shard that this node leads. It waits up to pollWait for an event.
func (w *Watcher) pollHere(
	ctx context.Context, s ident.ShardID, from cursor, emit func(page) error,
) error {
	if !w.db.Layout().HoldsUsers(s) {
		return fault.New(fault.InvalidParameter, "shard %d holds no groups", s)
	}
	_, term := w.opts.Groups.Log.Leader(s)
	p, changed := w.feeds.Of(s).read(from, term)
	if p.Reset || len(p.Events) > 0 {
		return emit(p)
	}
	timer := time.NewTimer(pollWait)
	defer timer.Stop()
	select {
	case <-changed:
		p, _ = w.feeds.Of(s).read(from, term)
	case <-timer.C:
	case <-ctx.Done():
		return ctx.Err()
	}
	return emit(p)
}

// pollShard applies a shard's changes for as long as there are subscribers.
func (w *Watcher) pollShard(s ident.ShardID) {
	backoff := retry.Backoff{Min: 50 * time.Millisecond, Max: 2 * time.Second}
	var from cursor
	for failures := 0; w.keepPolling(s); {
		ctx, cancel := context.WithTimeout(w.ctx, pollTimeout)
		err := w.polls.Each(ctx, []ident.ShardID{s}, from, func(_ ident.ShardID, p page) error {
			w.apply(&p)
			from = p.Cursor
			return nil
		})
		cancel()
		if err == nil {
			failures = 0
			continue
		}
		if failures++; failures == 1 && w.ctx.Err() == nil {
			w.opts.Logger.Warn("can't follow the changes of groups in a shard; will retry",
				"shard", s, "error", err)
		}
		_ = retry.Sleep(w.ctx, backoff.Delay(failures)) // keepPolling checks the context
	}
}
