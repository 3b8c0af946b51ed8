package remoteshard

import (
	"bytes"
	"context"
	"slices"
	"sort"
	"sync"

	"github.com/kalamdb/kalamdb-go/commons/keyspace"
	"github.com/kalamdb/kalamdb-go/core/remote"
	"github.com/kalamdb/kalamdb-go/internal/fair"
	"github.com/kalamdb/kalamdb-go/internal/memory"
	"github.com/kalamdb/kalamdb-go/store"
)

// A scan starts with a small page, since it often needs only its first key, and doubles the size
// from there. A page ends with the first value that exceeds its size.
const (
	firstPageBytes = 8 << 10
	maxPageBytes   = 256 << 10
)

// maxAheadBytes bounds the pages of a bulk view's lookups, so that the cache holds several.
const maxAheadBytes = 128 << 10

// Limits of a snapshot's cache.
const (
	maxCachedPages = 32
	maxCachedBytes = 512 << 10
)

// page has all keys of a partition in [lo, hi), in ascending order. They never change.
type page struct {
	partition keyspace.Name
	lo, hi    []byte // a nil hi is the end of the partition
	entries   []entry
	bytes     int

	size     int  // that was asked for
	wellUsed bool // a read has begun in its second half; guarded by the mutex of the cache
}

type entry struct{ key, value []byte }

// below reports whether a key is below an upper bound.
func below(key, hi []byte) bool { return hi == nil || bytes.Compare(key, hi) < 0 }

// hasStartOf reports whether a scan of r, which is not empty, can begin in the page.
func (p *page) hasStartOf(r store.Range) bool {
	if !r.Reverse {
		return bytes.Compare(p.lo, r.Lo) <= 0 && below(r.Lo, p.hi)
	}
	return below(p.lo, r.Hi) && (p.hi == nil || r.Hi != nil && bytes.Compare(r.Hi, p.hi) <= 0)
}

// within returns the page's entries in r.
func (p *page) within(r store.Range) []entry {
	all := p.entries
	all = all[sort.Search(len(all), func(i int) bool { return bytes.Compare(all[i].key, r.Lo) >= 0 }):]
	return all[:sort.Search(len(all), func(i int) bool { return !below(all[i].key, r.Hi) })]
}

// pageCache has the pages that were used last, the newest at the end. A write reads its row
// several times, and a scan over many owners starts again for each of them.
type pageCache struct {
	memory *memory.Account // of the snapshot

	mu    sync.Mutex
	pages []*page
	bytes int
}

func (c *pageCache) find(name keyspace.Name, r store.Range) *page {
	c.mu.Lock()
	defer c.mu.Unlock()
	for i, p := range slices.Backward(c.pages) {
		if p.partition == name && p.hasStartOf(r) {
			c.pages = append(slices.Delete(c.pages, i, i+1), p)
			if n := len(p.entries); n > 1 && !below(r.Lo, p.entries[n/2].key) {
				p.wellUsed = true
			}
			return p
		}
	}
	return nil
}

// sizeAhead returns the size for a page that begins at a key, or 0 for the usual one. It doubles
// while lookups work their way through the pages, and not when they are scattered.
func (c *pageCache) sizeAhead(name keyspace.Name, key []byte) int {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, p := range slices.Backward(c.pages) {
		if p.wellUsed && p.partition == name && !below(key, p.hi) && sameSpace(key, p.hi) {
			p.wellUsed = false
			return min(2*p.size, maxAheadBytes)
		}
	}
	return 0
}

// sameSpace reports whether two keys are of one kind, which their first byte tells.
func sameSpace(a, b []byte) bool { return len(a) > 0 && len(b) > 0 && a[0] == b[0] }

// add caches a page, unless it is too large or the user lacks the memory.
func (c *pageCache) add(p *page) {
	if p.bytes > maxCachedBytes || c.memory.Grow(int64(p.bytes)) != nil {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.pages, c.bytes = append(c.pages, p), c.bytes+p.bytes
	for len(c.pages) > maxCachedPages || c.bytes > maxCachedBytes {
		c.bytes -= c.pages[0].bytes
		c.memory.Shrink(int64(c.pages[0].bytes))
		c.pages = slices.Delete(c.pages, 0, 1)
	}
}

// statePage returns the page for a lookup of a key that came with the snapshot, or nil.
func (sn *Snapshot) statePage(name keyspace.Name, r store.Range) *page {
	for _, e := range sn.state {
		if bytes.Equal(e.Key, r.Lo) && string(r.Hi) == string(e.Key)+"\x00" &&
			name == keyspace.Shard(sn.shard) {
			p := &page{lo: r.Lo, hi: r.Hi}
			if e.Value != nil {
				p.entries = []entry{{e.Key, e.Value}}
			}
			return p
		}
	}
	return nil
}

// page returns a page in which a scan of r can begin.
func (sn *Snapshot) page(ctx context.Context, name keyspace.Name, r store.Range, size int) (
	*page, error,
) {
	if p := sn.statePage(name, r); p != nil {
		return p, nil
	}
	if p := sn.pages.find(name, r); p != nil {
		return p, nil
	}
	fair.Pause(ctx) // waiting for another node is not running time
	if sn.bulk && !r.Reverse {
		r.Hi = nil // the next reads are likely to be of the keys that follow
		size = max(size, sn.pages.sizeAhead(name, r.Lo))
	}
	var more bool
	var data []byte
	req := readRequest{partitionRef{sn.id, name}, r.Lo, r.Hi, r.Reverse, size}
	err := call(ctx, sn.shards.opts.Wire, sn.node, remote.Call{Func: callRead}, req,
		func(res readResult, d []byte) { more, data = res.More, d })
	if err != nil {
		return nil, sn.explain(ctx, err)
	}
	p, err := parsePage(r, data, more)
	if err == nil {
		p.partition, p.size = name, size
		sn.pages.add(p)
	}
	return p, err
}

// entryBytes is the memory of an entry without its key and value.
const entryBytes = 48

// parsePage decodes the response to a read of r.
func parsePage(r store.Range, data []byte, more bool) (*page, error) {
	fields, err := splitFields(data)
	if err != nil || len(fields)%2 != 0 || more && len(fields) == 0 {
		return nil, errFields
	}
	p := &page{lo: r.Lo, hi: r.Hi, entries: make([]entry, len(fields)/2)}
	p.bytes = len(data) + len(r.Lo) + len(r.Hi) + len(p.entries)*entryBytes
	for i := range p.entries {
		p.entries[i] = entry{fields[2*i], fields[2*i+1]}
	}
	if r.Reverse {
		slices.Reverse(p.entries)
	}
	switch {
	case more && r.Reverse:
		p.lo = p.entries[0].key
	case more:
		p.hi = append(p.entries[len(p.entries)-1].key, 0) // which copies it
	}
	return p, nil
}

// iterator reads a range of a snapshot page by page.
type iterator struct {
	ctx       context.Context
	snapshot  *Snapshot
	partition keyspace.Name
	rest      store.Range // after the current page
	pageBytes int

	entries []entry // left in the current page
	current entry
	err     error
}

func newIterator(ctx context.Context, sn *Snapshot, name keyspace.Name, r store.Range) *iterator {
	r.Lo, r.Hi = bytes.Clone(r.Lo), bytes.Clone(r.Hi) // pages keep them
	return &iterator{ctx: ctx, snapshot: sn, partition: name, rest: r, pageBytes: firstPageBytes}
}

// Next implements store.Iterator.
func (it *iterator) Next() bool {
	for len(it.entries) == 0 {
		if it.err != nil || !below(it.rest.Lo, it.rest.Hi) {
			return false
		}
		it.err = it.nextPage()
	}
	if last := len(it.entries) - 1; it.rest.Reverse {
		it.current, it.entries = it.entries[last], it.entries[:last]
	} else {
		it.current, it.entries = it.entries[0], it.entries[1:]
	}
	return true
}

func (it *iterator) nextPage() error {
	p, err := it.snapshot.page(it.ctx, it.partition, it.rest, it.pageBytes)
	if err != nil {
		return err
	}
	it.entries, it.pageBytes = p.within(it.rest), min(2*it.pageBytes, maxPageBytes)
	switch {
	case it.rest.Reverse:
		it.rest.Hi = append([]byte{}, p.lo...) // not nil
	case p.hi == nil:
		it.rest.Hi = []byte{}
	default:
		it.rest.Lo = p.hi
	}
	return nil
}

// Key implements store.Iterator.
func (it *iterator) Key() []byte { return it.current.key }

// Value implements store.Iterator.
func (it *iterator) Value() []byte { return it.current.value }

// Err implements store.Iterator.
func (it *iterator) Err() error { return it.err }

// Close implements store.Iterator.
func (it *iterator) Close() error {
	it.entries, it.rest.Hi = nil, []byte{}
	return it.err
}
