package creators

import (
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/group"
	"github.com/kalamdb/kalamdb-go/live"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
)

// maxIndexAge is how soon an index drops the entries that it does not need, such as the groups that
// services have created since the last scan.
const maxIndexAge = 24 * time.Hour

// Index maps creators to groups, with one entry for each group that a user has created in the
// shards that were asked about. It is safe for concurrent use.
type Index struct {
	Now func() time.Time
	// Version changes when groups may have been restored.
	Version func() uint64
	// Dropped is called with the creator of a group that was dropped, or is no longer theirs. It must
	// not block.
	Dropped func(creator ident.UserID)
	// PayerChanged is called when a group begins or ceases to pay for itself. It must not block.
	PayerChanged func(group, creator ident.UserID)

	epoch atomic.Uint64 // see Invalidate

	mu       sync.Mutex
	shards   map[ident.ShardID]*shardIndex
	building []*shardIndex
}

type shardIndex struct {
	shard   ident.ShardID
	builtAt time.Time
	version uint64
	groups  map[ident.UserID]map[ident.GroupID]struct{}
}

func (x *shardIndex) note(g *group.Group) {
	set := x.groups[g.CreatedBy]
	if g.Dropped != nil {
		if delete(set, g.ID); len(set) == 0 {
			delete(x.groups, g.CreatedBy)
		}
		return
	}
	if set == nil {
		set = make(map[ident.GroupID]struct{})
		x.groups[g.CreatedBy] = set
	}
	set[g.ID] = struct{}{}
}

// Invalidate makes the next lookup in each shard scan its groups. It does not block.
func (x *Index) Invalidate() { x.epoch.Add(1) }

// becomesUser reports whether a change gives an account the role user instead of another one. The
// last scan has skipped that account's groups.
func becomesUser(c *live.Change) bool {
	if c.Table != catalog.KeptUsers.Table().ID || c.Old == nil || c.New == nil {
		return false
	}
	var before, after ddl.User
	return catalog.KeptUsers.Decode(*c.Old, &before) == nil && before.Role != ident.RoleUser &&
		catalog.KeptUsers.Decode(*c.New, &after) == nil && after.Role == ident.RoleUser
}

// Publish follows the changes that were applied to a shard. It does not block.
func (x *Index) Publish(s ident.ShardID, changes []live.Change) {
	for i := range changes {
		c := &changes[i]
		if becomesUser(c) {
			x.Invalidate()
		}
		if c.Table != catalog.KeptGroups.Table().ID || c.New == nil {
			continue
		}
		var g group.Group
		// A document that can't be decoded is reported by the next scan.
		if _, ok := c.User.Group(); !ok || catalog.KeptGroups.Decode(*c.New, &g) != nil {
			continue
		}
		x.note(s, &g)
		if g.Dropped != nil {
			x.Dropped(g.CreatedBy)
		}
		var old group.Group
		if c.Old == nil || catalog.KeptGroups.Decode(*c.Old, &old) != nil {
			continue
		}
		if g.CreatedBy == "" && old.CreatedBy != "" {
			x.Dropped(old.CreatedBy)
		}
		if g.SelfPaying != old.SelfPaying {
			x.PayerChanged(c.User, g.CreatedBy)
		}
	}
}

func (x *Index) note(s ident.ShardID, g *group.Group) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if current := x.shards[s]; current != nil {
		current.note(g)
	}
	for _, next := range x.building {
		if next.shard == s {
			next.note(g)
		}
	}
}

// lookup returns the groups of a shard that a user may have created. If the shard's index is
// missing or outdated, it first builds one with scan, without holding the lock.
func (x *Index) lookup(s ident.ShardID, user ident.UserID, scan func(add func(*group.Group)) error,
) (groups []ident.GroupID, err error) {
	now, version := x.Now(), x.Version()+x.epoch.Load()
	x.mu.Lock()
	if current := x.shards[s]; current != nil && current.version == version {
		rebuilding := slices.ContainsFunc(x.building, func(b *shardIndex) bool { return b.shard == s })
		if rebuilding || now.Sub(current.builtAt) < maxIndexAge {
			defer x.mu.Unlock()
			return slices.Collect(maps.Keys(current.groups[user])), nil
		}
	}
	next := &shardIndex{s, now, version, make(map[ident.UserID]map[ident.GroupID]struct{})}
	x.building = append(x.building, next)
	x.mu.Unlock()

	err = scan(func(g *group.Group) {
		x.mu.Lock()
		defer x.mu.Unlock()
		next.note(g)
	})

	x.mu.Lock()
	defer x.mu.Unlock()
	x.building = slices.DeleteFunc(x.building, func(b *shardIndex) bool { return b == next })
	if err != nil {
		return nil, err
	}
	if x.shards == nil {
		x.shards = make(map[ident.ShardID]*shardIndex)
	}
	x.shards[s] = next
	return slices.Collect(maps.Keys(next.groups[user])), nil
}
