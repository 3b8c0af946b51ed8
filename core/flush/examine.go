package flush

import (
	"bytes"
	"cmp"
	"context"
	"sync"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/internal/records/keysize"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/row"
	"github.com/kalamdb/kalamdb-go/store/table"
)

// Counting an owner's surplus reads the keys of the cold rows too. So the count is cached for
// owners with a long history, until enough has been written to make a difference.
const (
	minCachedRows   = 2_000
	maxCachedOwners = 20_000
)

// examine returns an owner's surplus. If the owner is not due, it may be out of date.
func (f *shardFlush) examine(ctx context.Context, id ident.UserID) (*hotOwner, error) {
	v := f.DB.View()
	defer v.Release()
	key := ownerKey{f.t.ID, id}
	if cached, ok := f.largeOwners.get(key); ok {
		if current, err := f.isCurrent(ctx, v, &cached); err != nil || current {
			return &cached.hotOwner, err
		}
	}
	prefix := row.UserPrefix(id, 0)
	owners, _, err := scanOwners(v, f.part, prefix, row.PrefixEnd(prefix), f.rule, nil)
	if err != nil || len(owners) == 0 {
		return &hotOwner{id: id}, err
	}
	o := owners[0]
	if o.read >= minCachedRows && len(o.keepFrom) <= keysize.Short {
		o.keepFrom = bytes.Clone(o.keepFrom) // its buffer may have held longer keys
		f.largeOwners.put(key, cachedOwner{*o, f.rule, f.next.Seq})
	}
	return o, ctx.Err()
}

// isCurrent reports whether too few rows were written since a count to make the owner due, or to
// make the owner start waiting. It assumes that each write adds one row to the surplus.
func (f *shardFlush) isCurrent(ctx context.Context, v *store.View, c *cachedOwner) (bool, error) {
	rows := table.Table{Part: f.part}
	waits := f.rule.fillsFile(&c.hotOwner)
	trimmed, err := rows.Trimmed(v)
	if err != nil || c.rule != f.rule || c.seq < trimmed || waits && c.oldest < f.oldBefore() {
		return false, err
	}
	estimate := c.hotOwner
	same := func() bool {
		return estimate.rows < f.rule.MinRows && f.rule.fillsFile(&estimate) == waits
	}
	changes := rows.Changes(ctx, v, c.id, c.seq)
	for same() && changes.Next() {
		if changes.Entry().Op != row.Append { // which only extends a hot row
			estimate.rows++
		}
	}
	return same(), cmp.Or(changes.Err(), changes.Close())
}

type ownerKey struct {
	table ident.TableID
	owner ident.UserID
}

type cachedOwner struct {
	hotOwner
	rule rule
	seq  clock.Seq // the count includes the writes up to here
}

// ownerCache is safe for concurrent use. When it is full, it drops a random entry.
type ownerCache struct {
	mu     sync.Mutex
	owners map[ownerKey]cachedOwner
}

func (c *ownerCache) get(key ownerKey) (cachedOwner, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	o, ok := c.owners[key]
	return o, ok
}

func (c *ownerCache) put(key ownerKey, o cachedOwner) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.owners == nil {
		c.owners = make(map[ownerKey]cachedOwner)
	}
	for other := range c.owners {
		if len(c.owners) < maxCachedOwners {
			break
		}
		delete(c.owners, other)
	}
	c.owners[key] = o
}

func (c *ownerCache) remove(key ownerKey) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.owners, key)
}
