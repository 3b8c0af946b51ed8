package thumbnail

import (
	"sync"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/ident"
)

const (
	cacheBytes = 32 << 20
	// entryOverhead is added to the size of each entry, which also bounds their number.
	entryOverhead = 2 << 10
	// maxIdle bounds how long a thumbnail stays in memory if nobody reports that its file is gone.
	maxIdle = time.Hour
)

type key struct {
	Source
	width int
}

type entry struct {
	image Image
	used  time.Time
}

func (e *entry) size() int { return len(e.image.Content) + entryOverhead }

type ownerEntries struct {
	entries map[key]*entry
	bytes   int
}

// reservation stands for a thumbnail that is being made.
type reservation struct{ key key }

// cache holds thumbnails up to a total size. When it is full, the owner with the most bytes loses
// their least recently used entry, so one owner's album does not evict everybody's avatars. That
// takes a scan, which costs little beside the decoding that precedes every eviction.
type cache struct {
	limit int
	now   func() time.Time

	mu       sync.Mutex
	owners   map[ident.UserID]*ownerEntries
	bytes    int
	reserved map[*reservation]struct{}
}

func newCache(limit int, now func() time.Time) *cache {
	return &cache{limit: limit, now: now, owners: make(map[ident.UserID]*ownerEntries),
		reserved: make(map[*reservation]struct{})}
}

func (c *cache) get(k key) (Image, bool) {
	now := c.now()
	c.mu.Lock()
	defer c.mu.Unlock()
	o := c.owners[k.Owner]
	if o == nil || o.entries[k] == nil {
		return Image{}, false
	}
	e := o.entries[k]
	e.used = now
	return e.image, true
}

// reserve announces a call of fill. The caller must cancel the reservation when it is done.
func (c *cache) reserve(k key) *reservation {
	r := &reservation{k}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.reserved[r] = struct{}{}
	return r
}

func (c *cache) cancel(r *reservation) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.reserved, r)
}

// fill stores a thumbnail, unless it is very large or its source was forgotten since reserve.
func (c *cache) fill(r *reservation, image Image) {
	e := &entry{image, c.now()}
	c.mu.Lock()
	defer c.mu.Unlock()
	if _, valid := c.reserved[r]; !valid || e.size() > c.limit/4 {
		return
	}
	c.removeLocked(r.key)
	for c.bytes+e.size() > c.limit {
		c.removeLocked(c.victimLocked())
	}
	o := c.owners[r.key.Owner]
	if o == nil {
		o = &ownerEntries{entries: make(map[key]*entry)}
		c.owners[r.key.Owner] = o
	}
	o.entries[r.key] = e
	o.bytes += e.size()
	c.bytes += e.size()
}

// victimLocked returns the entry to evict. The cache must not be empty.
func (c *cache) victimLocked() (victim key) {
	var largest *ownerEntries
	for _, o := range c.owners {
		if largest == nil || o.bytes > largest.bytes {
			largest = o
		}
	}
	var oldest *entry
	for k, e := range largest.entries {
		if oldest == nil || e.used.Before(oldest.used) {
			victim, oldest = k, e
		}
	}
	return victim
}

func (c *cache) removeLocked(k key) {
	o := c.owners[k.Owner]
	if o == nil || o.entries[k] == nil {
		return
	}
	size := o.entries[k].size()
	o.bytes -= size
	c.bytes -= size
	if delete(o.entries, k); len(o.entries) == 0 {
		delete(c.owners, k.Owner)
	}
}

func (c *cache) forget(src Source) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for r := range c.reserved {
		if r.key.Owner == src.Owner && (src.Sum == "" || r.key.Sum == src.Sum) {
			delete(c.reserved, r)
		}
	}
	if src.Sum != "" {
		for _, width := range widths {
			c.removeLocked(key{src, width})
		}
	} else if o := c.owners[src.Owner]; o != nil {
		c.bytes -= o.bytes
		delete(c.owners, src.Owner)
	}
}

func (c *cache) expire() {
	cutoff := c.now().Add(-maxIdle)
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, o := range c.owners {
		for k, e := range o.entries {
			if e.used.Before(cutoff) {
				c.removeLocked(k)
			}
		}
	}
}
