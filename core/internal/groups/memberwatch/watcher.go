// Package memberwatch notifies the live queries over ns.@members.t when a member of their group
// joins, leaves, is dropped or restored, or changes a table that has the option READERS.
//
// A node keeps an index from users to the watched groups that they belong to, so a change costs one
// lookup and then only its subscribers. Changes on the node's own shards come from the log. For
// each other shard there is one stream from its leader, which all watches share, and which names
// the users and tables that changed. Whenever changes may have been missed, as at the start of a
// stream, the watches with members on that shard are told to recompute everything.
//
// A notification carries no rows: the live query reads them again, with the subscriber's rights.
//
// In a cluster, a Watcher owns one goroutine per shard of users from the first watch until Close.
package memberwatch

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/group"
	"github.com/kalamdb/kalamdb-go/live"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/store"
)

// Watcher holds the watches of a node. It is safe for concurrent use.
type Watcher struct {
	db      *store.DB
	catalog *catalog.Catalog // set by Connect
	peers   peers            // likewise

	// listeners counts the watches and the streams to other nodes. Without any, publish is free.
	listeners atomic.Int64

	mu       sync.Mutex
	groups   map[ident.GroupID]*watchedGroup
	byMember map[ident.UserID]map[*watchedGroup]struct{}
	streams  map[*stream]struct{} // that other nodes read
}

// watchedGroup is a group with at least one watch. Watcher.mu guards its maps.
type watchedGroup struct {
	members map[ident.UserID]struct{} // may include former members
	watches map[*watch]struct{}

	load    sync.Once
	loadErr error
}

type watch struct {
	tables  []ident.TableID
	changed func(ident.UserID)
}

// change says that a user's rows of a table changed. Table 0 stands for all tables.
type change struct {
	Table ident.TableID `json:"table"`
	User  ident.UserID  `json:"user"`
}

// New returns a Watcher, which needs Connect before its first watch. Its streams end with ctx.
func New(ctx context.Context, db *store.DB) *Watcher {
	w := &Watcher{db: db, groups: make(map[ident.GroupID]*watchedGroup),
		byMember: make(map[ident.UserID]map[*watchedGroup]struct{}),
		streams:  make(map[*stream]struct{})}
	w.peers.init(ctx)
	return w
}

// Watch calls changed with each member of a group whose membership or rows in one of the tables
// change, or with "" if any may have. changed must not block. The group's shard must be on this
// node. stop ends the watch, and may be called more than once.
func (w *Watcher) Watch(g ident.GroupID, tables []ident.TableID, changed func(ident.UserID)) (
	stop func(), err error,
) {
	added := &watch{tables, changed}
	w.listeners.Add(1)
	w.mu.Lock()
	watched := w.groups[g]
	if watched == nil {
		watched = &watchedGroup{members: make(map[ident.UserID]struct{}),
			watches: make(map[*watch]struct{})}
		w.groups[g] = watched
	}
	watched.watches[added] = struct{}{}
	w.mu.Unlock()
	stop = sync.OnceFunc(func() { w.remove(g, watched, added) })
	// The group is registered first, so whoever joins is either published or in the view.
	watched.load.Do(func() { watched.loadErr = w.loadMembers(g, watched) })
	if watched.loadErr != nil {
		stop()
		return nil, watched.loadErr
	}
	w.followOtherNodes()
	return stop, nil
}

func (w *Watcher) loadMembers(g ident.GroupID, watched *watchedGroup) error {
	v := w.db.View()
	defer v.Release()
	return group.Reader{DB: w.db}.EachMember(v, g, func(u ident.UserID) error {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.addMemberLocked(watched, u)
		return nil
	})
}

func (w *Watcher) remove(g ident.GroupID, watched *watchedGroup, removed *watch) {
	w.listeners.Add(-1)
	w.mu.Lock()
	defer w.mu.Unlock()
	if delete(watched.watches, removed); len(watched.watches) > 0 {
		return
	}
	delete(w.groups, g)
	for u := range watched.members {
		w.removeMemberLocked(watched, u)
	}
}

func (w *Watcher) addMemberLocked(g *watchedGroup, u ident.UserID) {
	if w.byMember[u] == nil {
		w.byMember[u] = make(map[*watchedGroup]struct{})
	}
	g.members[u], w.byMember[u][g] = struct{}{}, struct{}{}
}

func (w *Watcher) removeMemberLocked(g *watchedGroup, u ident.UserID) {
	delete(g.members, u)
	if delete(w.byMember[u], g); len(w.byMember[u]) == 0 {
		delete(w.byMember, u)
	}
}

// Publisher returns a function for the log that calls next, and then notifies the watches.
func (w *Watcher) Publisher(next func(ident.ShardID, clock.Seq, []live.Change)) func(
	ident.ShardID, clock.Seq, []live.Change) {
	return func(s ident.ShardID, applied clock.Seq, changes []live.Change) {
		next(s, applied, changes)
		w.publish(s, changes)
	}
}

// publish takes the changes that a shard of this node has applied. It does no I/O.
func (w *Watcher) publish(s ident.ShardID, changes []live.Change) {
	if w.listeners.Load() == 0 {
		return
	}
	for i := range changes {
		c := &changes[i]
		g, ofGroup := c.User.Group()
		switch {
		case c.Table == catalog.KeptMembers.Table().ID && ofGroup:
			w.membershipChanged(g, nameOf(c), c.New != nil)
		case c.Table == catalog.KeptUsers.Table().ID:
			if dropsOrRestores(c) {
				w.notify(change{User: nameOf(c)})
			}
		case ofGroup || c.User == "" || c.Table < catalog.FirstTableID:
		case i > 0 && c.Table == changes[i-1].Table && c.User == changes[i-1].User:
		default:
			if t, ok := w.catalog.Snapshot().TableByID(c.Table); ok && t.Readers != ddl.NoReaders {
				w.notify(change{c.Table, c.User})
				w.forward(s, change{c.Table, c.User})
			}
		}
	}
}

// nameOf returns the key of a changed document, or "" if it can't be decoded.
func nameOf(c *live.Change) ident.UserID {
	name, _, err := value.CutKey(c.PK, value.Text)
	if err != nil {
		return ""
	}
	return ident.UserID(name.Str())
}

// dropsOrRestores reports whether the change of an account may hide or reveal the user's rows.
func dropsOrRestores(c *live.Change) bool {
	var before, after ddl.User
	if c.Old != nil && catalog.KeptUsers.Decode(*c.Old, &before) != nil ||
		c.New != nil && catalog.KeptUsers.Decode(*c.New, &after) != nil {
		return true
	}
	return (before.Deleted == nil) != (after.Deleted == nil)
}

func (w *Watcher) membershipChanged(g ident.GroupID, u ident.UserID, isMember bool) {
	var due []*watch
	w.mu.Lock()
	if watched := w.groups[g]; watched != nil {
		if isMember {
			w.addMemberLocked(watched, u)
		} else {
			w.removeMemberLocked(watched, u)
		}
		due = watched.appendWatches(nil, 0)
	}
	w.mu.Unlock()
	callAll(due, u)
}

// notify calls the watches that a change concerns.
func (w *Watcher) notify(c change) {
	var due []*watch
	w.mu.Lock()
	for g := range w.byMember[c.User] {
		due = g.appendWatches(due, c.Table)
	}
	w.mu.Unlock()
	callAll(due, c.User)
}

// notifyShard calls the watches of all groups that have a member on a shard.
func (w *Watcher) notifyShard(s ident.ShardID) {
	var due []*watch
	w.mu.Lock()
	for _, g := range w.groups {
		for u := range g.members {
			if w.db.Layout().Of(u) == s || s == ident.SystemShard {
				due = g.appendWatches(due, 0)
				break
			}
		}
	}
	w.mu.Unlock()
	callAll(due, "")
}

// appendWatches appends the watches of a table, or all for table 0.
func (g *watchedGroup) appendWatches(list []*watch, table ident.TableID) []*watch {
	for w := range g.watches {
		if table == 0 || slices.Contains(w.tables, table) {
			list = append(list, w)
		}
	}
	return list
}

func callAll(watches []*watch, u ident.UserID) {
	for _, w := range watches {
		w.changed(u)
	}
}
