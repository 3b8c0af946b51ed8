package pebblekv

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"io/fs"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/internal/retry"
	"github.com/kalamdb/kalamdb-go/store"
)

var _ store.Rewriter = (*Engine)(nil)

// Rewrite implements [store.Rewriter]. It compacts tables until none contains deleted
// data from the ranges. It reads the tables to verify this, because Pebble's own
// compactions run at the same time and copy data that a snapshot still needs into new
// tables.
//
// Deleted data also remains in the logs that Pebble recycles, and the manifest records
// the first and last key of each table. Both are rotated until the old files are gone.
func (e *Engine) Rewrite(
	ctx context.Context, ranges [][2][]byte, settled func() error,
) (files int, err error) {
	e.renewed.Add(1)
	defer e.renewed.Add(-1)
	if err := e.flush(); err != nil {
		return 0, err
	}
	s, err := e.newSearch(ranges)
	if err != nil {
		return 0, err
	}
	rewritten := make(map[string]bool)
	for round := range mostRounds {
		found, err := s.tables(ctx, round)
		if err != nil {
			return 0, err
		}
		if round > 0 && len(found) == 0 {
			return len(rewritten), cmp.Or(e.renew(ctx), e.failure()) // a failed store removes no files
		}
		for i := range found {
			t := &found[i]
			t.void = t.void && !rewritten[t.name] // pebble had its turn, and did not drop it
			rewritten[t.name] = true
		}
		if err := e.compact(ctx, found, settled); err != nil {
			return 0, err
		}
	}
	return 0, errRead
}

// mostRounds leaves room for a table that each compaction only moves down by one level.
const mostRounds = 12

var errRead = fault.New(fault.StorageUnavailable,
	"some of the store's files can't be rewritten yet because they are still in use; will retry")

func (e *Engine) flush() error {
	return e.write("flush", func() error { return e.db.Flush() })
}

// never ends keys that nobody has: the keys of a partition don't begin with one another.
var never = []byte{0, 0xFF, 0, 0xFF}

// compact has pebble compact tables. It has no reason to write a table of the last level again,
// so a key that nobody has is deleted in each of these, which pulls it into the compaction.
//
// Void tables are left to pebble, which may drop them at any moment. A deletion aimed at one would
// then overlap nothing, and be moved to the last level as a new void table.
func (e *Engine) compact(ctx context.Context, tables []table, settled func() error) error {
	var spans [][2][]byte
	b := e.db.NewBatch()
	for _, t := range tables {
		keys, span := inside(t.lo, t.hi)
		spans = append(spans, span)
		if !t.last || t.void {
			continue
		}
		for _, key := range keys {
			_, found, err := e.Get(key)
			if err == nil && !found {
				err = b.Delete(key, nil)
			}
			if err != nil {
				return mapError(err, "rewrite files")
			}
		}
	}
	err := e.write("rewrite files", func() error {
		return errors.Join(e.db.Apply(b, pebble.NoSync), b.Close())
	})
	if err != nil {
		return err
	}
	// The keys just deleted begin with real ones, so no snapshot may keep them either. That has to
	// hold before the flush, since pebble starts a compaction of its own right after it.
	if err := settled(); err != nil {
		return err
	}
	if err := e.flush(); err != nil {
		return err
	}
	for _, s := range merged(spans) {
		if err := e.db.Compact(ctx, s[0], s[1], false); err != nil {
			return mapError(err, "rewrite files")
		}
	}
	return e.awaitDrop(ctx, tables)
}

// dropLooks is how often awaitDrop looks, with filePause in between.
const dropLooks = 200

// awaitDrop gives pebble some time to drop the void ones of some tables.
func (e *Engine) awaitDrop(ctx context.Context, tables []table) error {
	void := make(map[string]bool)
	for _, t := range tables {
		void[t.name] = t.void
	}
	for range dropLooks {
		all, err := e.tables()
		if err != nil || !slices.ContainsFunc(all, func(t table) bool { return void[t.name] }) {
			return err
		}
		if err := retry.Sleep(ctx, filePause); err != nil {
			return fault.From(err)
		}
	}
	return nil
}

// inside returns keys that nobody has, such that a table with them overlaps one from lo to hi, and
// a span around all of these.
func inside(lo, hi []byte) (keys [][]byte, span [2][]byte) {
	above := slices.Concat(lo, never)
	if bytes.Compare(above, hi) <= 0 {
		return [][]byte{above}, [2][]byte{bytes.Clone(lo), slices.Concat(hi, never)}
	}
	below := slices.Clone(lo[:len(lo)-1]) // one key alone is in the table
	if last := lo[len(lo)-1]; last > 0 {
		below = slices.Concat(below, []byte{last - 1}, never)
	}
	return [][]byte{below, above}, [2][]byte{below, slices.Concat(above, never)}
}

// merged returns spans that don't overlap and cover the same.
func merged(spans [][2][]byte) (out [][2][]byte) {
	slices.SortFunc(spans, func(a, b [2][]byte) int { return bytes.Compare(a[0], b[0]) })
	for _, s := range spans {
		if n := len(out); n > 0 && bytes.Compare(s[0], out[n-1][1]) <= 0 {
			if bytes.Compare(s[1], out[n-1][1]) > 0 {
				out[n-1][1] = s[1]
			}
			continue
		}
		out = append(out, s)
	}
	return out
}

// renewalKey is written to have something to flush. Keys from 0xFF on are the engine's.
var renewalKey = []byte{0xFF, 'r'}

// filePause is how long pebble may take to delete files that it needs no more, before it is looked
// again.
const filePause = 5 * time.Millisecond

// renew rotates the log and the manifest until the present ones are gone, along with the tables
// that are no longer in use. A new manifest is begun when as many tables have come and gone as
// there are.
func (e *Engine) renew(ctx context.Context) error {
	old, err := e.fs.List(e.dir)
	if err != nil {
		return mapError(err, "list pebble's files")
	}
	for range 50 + 4*len(old) {
		err := e.write("rotate the log", func() error {
			return errors.Join(e.db.Set(renewalKey, nil, pebble.NoSync), e.db.Flush())
		})
		if err != nil {
			return err
		}
		if err := retry.Sleep(ctx, filePause); err != nil {
			return fault.From(err)
		}
		if old, err = e.lingering(old); err != nil || len(old) == 0 {
			return err
		}
	}
	return errRead
}

// lingering returns those of some files that still have to go.
func (e *Engine) lingering(names []string) (left []string, err error) {
	all, err := e.fs.List(e.dir)
	if err != nil {
		return nil, mapError(err, "list pebble's files")
	}
	there, manifest := make(map[string]bool), ""
	for _, name := range all {
		there[name] = true
		if strings.HasPrefix(name, manifestPrefix) && (len(name) > len(manifest) ||
			len(name) == len(manifest) && name > manifest) {
			manifest = name // the one in use
		}
	}
	tables, err := e.tables()
	if err != nil {
		return nil, err
	}
	for _, t := range tables {
		delete(there, t.name) // it was searched, or made of tables that were
	}
	for _, name := range names {
		isManifest := strings.HasPrefix(name, manifestPrefix)
		if ext := path.Ext(name); !there[name] || !isManifest && ext != ".log" && ext != ".sst" {
			continue
		}
		left = append(left, name)
		// Pebble keeps the previous manifest for debugging.
		if isManifest && name != manifest {
			err := e.fs.Remove(e.fs.PathJoin(e.dir, name))
			if err != nil && !errors.Is(err, fs.ErrNotExist) {
				return nil, mapError(err, "remove an old pebble manifest")
			}
		}
	}
	return left, nil
}

const manifestPrefix = "MANIFEST-"
