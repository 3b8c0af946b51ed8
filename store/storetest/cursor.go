package storetest

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/keyspace"
	"github.com/kalamdb/kalamdb-go/store"
)

// testCursor compares cursors with a model, between writes that also delete keys and ranges.
func (s dbSuite) testCursor(t *testing.T) {
	r := Seed(t)
	db := OpenDB(t, s.opts)
	for i := 1; i < int(part.ID); i++ { // randomBatch writes to part
		p := partition(t, db, keyspace.Name(fmt.Sprint("before", i)))
		commit(t, db, p, "", "other", "\xff", "other")
	}
	if p := partition(t, db, part.Name); p != part {
		t.Fatalf("got partition %v, want %v", p, part)
	}
	commit(t, db, partition(t, db, "next"), "", "other")
	all := model{}
	for step := range 240 {
		check(t, db.Commit(randomBatch(r, all, step), false))
		if step%4 != 0 {
			continue
		}
		prefix := []string{"", "a", "\xff", "a\xff", "\x00"}[r.IntN(5)]
		m := model{}
		for key, value := range all {
			if rest, ok := strings.CutPrefix(key, prefix); ok {
				m[rest] = value
			}
		}
		v := db.View()
		ranges, keys := v.Cursor(part, []byte(prefix)), v.Cursor(part, []byte(prefix))
		compareRanges(t, r, &ranges, m)
		compareKeys(t, r, &keys, m)
		sweeping := v.Cursor(part, []byte(prefix))
		compareSweep(t, r, &sweeping, m)
		check(t, sweeping.Close())
		v.Release()
		check(t, ranges.Close())
		check(t, keys.Close())
		check(t, keys.Close())
		if ranges.Next() || db.OpenViews() != 1 {
			t.Fatalf("a closed cursor moves, or holds its view: %d are open", db.OpenViews())
		}
	}
}

// compareRanges reads random ranges through one cursor, and abandons some of them.
func compareRanges(t *testing.T, r *rand.Rand, c *store.Cursor, m model) {
	t.Helper()
	for range 8 {
		lo, hi := randomKey(r), randomKey(r)
		span := store.Range{Lo: []byte(lo), Hi: []byte(hi), Reverse: r.IntN(2) == 0}
		if r.IntN(3) == 0 {
			lo, span.Lo = "", nil
		}
		if r.IntN(3) == 0 {
			hi, span.Hi = "", nil
		}
		c.Seek(span)
		clear(span.Lo) // the cursor must not retain them
		clear(span.Hi)
		if r.IntN(4) == 0 {
			c.Next()
			continue
		}
		var pairs []string
		for c.Next() {
			pairs = append(pairs, fmt.Sprintf("%s=%s", c.Key(), c.Value()))
		}
		check(t, c.Err())
		what := fmt.Sprintf("[%q, %q) reverse %v", lo, hi, span.Reverse)
		want(t, what, strings.Join(pairs, " "), m.scan(lo, hi, span.Reverse))
	}
}

// compareKeys reads present, missing and repeated keys in ascending, descending and random
// order, both close together and far apart.
func compareKeys(t *testing.T, r *rand.Rand, c *store.Cursor, m model) {
	t.Helper()
	keys := append(slices.Collect(maps.Keys(m)), "")
	for range 40 {
		keys = append(keys, randomKey(r))
	}
	slices.Sort(keys)
	for _, order := range []string{"ascending", "descending", "random"} {
		switch order {
		case "descending":
			slices.Reverse(keys)
		case "random":
			r.Shuffle(len(keys), func(i, j int) { keys[i], keys[j] = keys[j], keys[i] })
		}
		for _, stride := range []int{1, 3, 20} {
			for i := 0; i < len(keys); i += 1 + r.IntN(stride) {
				value, found, err := c.Get([]byte(keys[i]))
				check(t, err)
				if expect, ok := m[keys[i]]; ok != found || string(value) != expect {
					t.Fatalf("key %q in %s order: %q %v, want %q %v",
						keys[i], order, value, found, expect, ok)
				}
			}
		}
	}
}

// testCursorView checks that a cursor keeps its view alive, and refuses a freed one.
func (s dbSuite) testCursorView(t *testing.T) {
	db := OpenDB(t, s.opts)
	p := partition(t, db, "p")
	commit(t, db, p, "a", "old")
	v := db.View()
	c := v.Cursor(p, nil)
	c.Seek(store.Range{})
	v.Release()
	commit(t, db, p, "a", "new")
	if c.Seek(store.Range{Reverse: true}); !c.Next() || string(c.Value()) != "old" {
		t.Errorf("the cursor lost its view: %v", c.Err())
	}
	check(t, c.Close())

	ranges, keys := v.Cursor(p, nil), v.Cursor(p, nil)
	if ranges.Seek(store.Range{}); ranges.Next() || ranges.Close() == nil {
		t.Error("a range of a freed view was read")
	}
	if _, _, err := keys.Get([]byte("a")); err == nil || keys.Close() == nil {
		t.Error("a key of a freed view was read")
	}
}

// compareSweep reads ranges in ascending order, both close together and far apart, abandons some
// of them, and finally goes back to the start.
func compareSweep(t *testing.T, r *rand.Rand, c *store.Cursor, m model) {
	t.Helper()
	keys, bounds := slices.Sorted(maps.Keys(m)), []string{}
	for range 10 + r.IntN(100) {
		bounds = append(bounds, randomKey(r))
	}
	slices.Sort(bounds)
	bounds = slices.Compact(bounds)
	read := func(lo, hi string, limit int) {
		var got, want []string
		for _, key := range keys {
			if key >= lo && key < hi && len(want) < limit {
				want = append(want, key)
			}
		}
		c.Seek(store.Range{Lo: []byte(lo), Hi: append([]byte{}, hi...)})
		for len(got) < limit && c.Next() {
			got = append(got, string(c.Key()))
		}
		if !slices.Equal(got, want) {
			t.Fatalf("[%q, %q): got %q, want %q", lo, hi, got, want)
		}
	}
	for i := 1; i < len(bounds); i += 1 + r.IntN(2)*r.IntN(5) {
		read(bounds[i-1], bounds[i], []int{0, 1, len(keys), len(keys)}[r.IntN(4)])
	}
	read("", bounds[len(bounds)-1], len(keys))
}
