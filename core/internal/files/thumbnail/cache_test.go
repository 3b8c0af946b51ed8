package thumbnail

// These tests are in the package so that they can use a small cache.

import (
	"strconv"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/ident"
)

func TestCache(t *testing.T) {
	now := time.Unix(0, 0)
	c := newCache(10*entryOverhead, func() time.Time { return now })
	keyOf := func(owner ident.UserID, n int) key { return key{Source{owner, strconv.Itoa(n)}, widths[0]} }
	add := func(k key) {
		now = now.Add(time.Second)
		r := c.reserve(k)
		c.fill(r, Image{})
		c.cancel(r)
	}
	has := func(k key) bool {
		_, ok := c.get(k)
		return ok
	}
	add(keyOf("bob", 0))
	for n := range 100 {
		add(keyOf("ana", n))
	}
	if c.bytes != c.limit || !has(keyOf("bob", 0)) || !has(keyOf("ana", 91)) || has(keyOf("ana", 90)) {
		t.Errorf("a full cache of %d bytes has not evicted the oldest entries of the largest owner", c.bytes)
	}

	for _, src := range []Source{keyOf("bob", 1).Source, {Owner: "bob"}} {
		r := c.reserve(keyOf("bob", 1))
		c.forget(src)
		if c.fill(r, Image{}); has(keyOf("bob", 1)) {
			t.Errorf("a thumbnail is cached although %v was forgotten while it was made", src)
		}
	}

	now = now.Add(maxIdle)
	has(keyOf("ana", 99))
	now = now.Add(time.Second)
	if c.expire(); c.bytes != entryOverhead || !has(keyOf("ana", 99)) || len(c.owners) != 1 {
		t.Errorf("%d bytes of %d owners are left, want only the entry in use", c.bytes, len(c.owners))
	}
}
