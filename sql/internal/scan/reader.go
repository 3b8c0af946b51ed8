package scan

import (
	"bytes"
	"errors"
	"slices"

	"github.com/kalamdb/kalamdb-go/sql/writeset"
	"github.com/kalamdb/kalamdb-go/store/row"
	"github.com/kalamdb/kalamdb-go/store/table"
)

// reader holds the iterators over stored rows. Each is opened on first use.
type reader struct {
	mode    mode
	stored  *row.Record // the current record; nil in a covering scan
	rows    *table.Rows
	indexed *table.Indexed
	entries *table.Entries // those of indexed, unless the scan is covering
	keyed   *table.Keyed
	batch   *table.Batch

	finder   table.Finder
	finding  bool
	sought   bool  // the key of the current span has been looked up
	drained  bool  // keyed has the last keys of the span
	deleted  int32 // how many of the last records of rows were deleted
	record   row.Record
	keyBytes int // charged for the keys of keyed
}

// mode is the way in which the current span is read.
type mode uint8

const (
	byKey        mode = iota // one whole primary key
	byRange                  // a range of primary keys
	byEntries                // index entries only
	byIndex                  // index entries and their rows
	byKeyBatches             // the rows of many entries at a time, in the order of the primary key
	bySortedKeys             // the rows of all spans' entries, in the order of the primary key
)

func (r *reader) close() error {
	errs := make([]error, 0, 4)
	if r.rows != nil {
		errs = append(errs, r.rows.Close())
	}
	if r.indexed != nil {
		errs = append(errs, r.indexed.Close())
	} else if r.entries != nil {
		errs = append(errs, r.entries.Close())
	}
	if r.keyed != nil {
		errs = append(errs, r.keyed.Close())
	}
	if r.finding {
		errs = append(errs, r.finder.Close())
	}
	*r = reader{keyBytes: r.keyBytes}
	return errors.Join(errs...)
}

// need tells the store what is needed of cold rows.
func (c *Cursor) need() table.Need {
	spec := c.spec
	if spec.Table.AsOf != nil { // whole records, whatever their present values
		return table.Need{}
	}
	n := table.Need{Columns: spec.ids, Values: true, Transient: true}
	if spec.GroupPrefix > 0 {
		n.Rows = 1
	} else if spec.Index != nil {
		n.Rows = int(c.Wanted)
	}
	// A trial whose keys were not counted must be able to pause between rejected rows.
	if len(spec.conditions) > 0 && !spec.locks && !(c.Trial && spec.Few) {
		n.ColdFilter = func() *row.Filter { return spec.ColdFilter(c.frame) }
	}
	n.Batches = !c.overlaid && !spec.locks && spec.GroupPrefix == 0
	return n
}

func (c *Cursor) seek(s Span) {
	f, spec, store, owner := c.frame, c.spec, c.owner.Store, c.owner.Owner
	span := table.Span{Lo: s.Lo, Hi: s.Hi, Reverse: spec.Reverse, Headers: spec.fromKeys}
	switch {
	case spec.Index == nil && s.Whole:
		if c.mode, c.sought = byKey, false; !c.finding {
			c.finder, c.finding = store.Finder(f.Env.View, owner), true
		}
	case spec.Index == nil:
		if c.mode, c.deleted = byRange, 0; c.rows != nil {
			c.rows.Seek(span)
		} else {
			c.rows = store.Scan(f.Ctx, f.Env.View, owner, span)
			c.rows.Need(c.need())
		}
	case spec.Covering:
		c.mode = byEntries
		c.seekEntries(span)
	case spec.Batched && !c.overlaid:
		c.mode = byKeyBatches
		c.seekEntries(span)
		c.nextKeys()
	default:
		if c.mode = byIndex; c.indexed != nil {
			c.indexed.Seek(span)
		} else {
			c.indexed = store.RowsByIndex(f.Ctx, f.Env.View, owner, spec.Index.ID, span)
			c.indexed.Need(c.need())
			c.entries = c.indexed.Entries
		}
	}
}

func (c *Cursor) seekEntries(span table.Span) {
	if c.entries != nil {
		c.entries.Seek(span)
	} else {
		c.entries = c.owner.Store.ScanIndex(c.frame.Env.View, c.owner.Owner, c.spec.Index.ID, span)
	}
}

// keyBatchBytes bounds the memory of the keys whose rows are fetched together.
const keyBatchBytes = 128 << 10

// nextKeys starts to read the rows of the next index entries.
func (c *Cursor) nextKeys() {
	f := c.frame
	if c.keyed != nil {
		f.Fail(c.keyed.Close())
	}
	var keys [][]byte
	size := 0
	for size < keyBatchBytes && c.entries.Next() && f.Tick() {
		keys, size = append(keys, bytes.Clone(c.entries.PK())), size+len(c.entries.PK())+2*sliceBytes
	}
	f.Fail(c.entries.Err())
	f.Reserve(&c.keyBytes, size)
	slices.SortFunc(keys, bytes.Compare)
	c.drained = size < keyBatchBytes
	c.keyed = c.owner.Store.RowsByKey(f.Ctx, f.Env.View, c.owner.Owner, keys, c.need())
}

// sliceBytes is the size of a slice header.
const sliceBytes = 24

// beginInKeyOrder collects the primary keys of all spans' entries, and reads their rows in that
// order. Only the keys are held in memory.
func (c *Cursor) beginInKeyOrder() {
	f, store := c.frame, c.owner.Store
	f.Fail(c.reader.close())
	c.pending, c.ahead, c.ended = nil, false, false
	var keys [][]byte
	size := 0
	for _, s := range c.left {
		c.seekEntries(table.Span{Lo: s.Lo, Hi: s.Hi})
		before := len(keys)
		for c.entries.Next() && f.Tick() && f.Reserve(&c.keyBytes, size) {
			keys, size = append(keys, bytes.Clone(c.entries.PK())), size+len(c.entries.PK())+2*sliceBytes
		}
		c.recordWholeSpan(s, len(keys) > before)
		if f.Fail(c.entries.Err()); c.overlaid {
			for _, h := range c.owner.pendingIn(c.spec, s) {
				c.pending = append(c.pending, writeset.Held{Key: h.Write.PK, Write: h.Write})
			}
		}
	}
	slices.SortFunc(keys, func(a, b []byte) int {
		if !f.Tick() {
			return 0
		}
		return bytes.Compare(a, b)
	})
	slices.SortFunc(c.pending, func(a, b writeset.Held) int { return bytes.Compare(a.Key, b.Key) })
	c.mode, c.keyed = bySortedKeys, store.RowsByKey(f.Ctx, f.Env.View, c.owner.Owner, keys, c.need())
}

// recordWholeSpan records a span whose keys are read apart from their rows.
func (c *Cursor) recordWholeSpan(s Span, hasRow bool) {
	if c.Trial {
		return
	}
	c.awaitKey(s)
	if c.recordSpan(s); c.owner.recordsOwnReads() {
		c.addOwnRead(c.readSpan(s), c.readSpan(s), hasRow)
	}
}

// nextStored moves to the next stored record or batch of the span, including deleted records.
func (c *Cursor) nextStored() bool {
	var err error
	switch c.mode {
	case byRange:
		if c.rows.Next() {
			c.stored, c.batch, c.at = c.rows.Present(), c.rows.Batch(), 0
			if c.batch != nil || !c.stored.Deleted {
				c.deleted = 0
			} else if c.deleted++; c.deleted == minDeletedRun && !c.spec.Table.Deleted {
				c.frame.Fail(c.skipDeleted())
				return c.frame.Err() == nil && c.nextStored()
			}
			return true
		}
		err = c.rows.Err()
	case byEntries:
		if c.entries.Next() {
			return true
		}
		err = c.entries.Err()
	case byIndex:
		if c.indexed.Next() {
			c.stored = c.indexed.Present()
			return true
		}
		err = c.indexed.Err()
	case bySortedKeys, byKeyBatches:
		if c.keyed.Next() {
			c.record, c.stored = c.keyed.Record(), &c.record
			return true
		}
		if err = c.keyed.Err(); err == nil && c.mode == byKeyBatches && !c.drained {
			c.nextKeys()
			return c.nextStored()
		}
	default:
		return c.findKey()
	}
	c.frame.Fail(err)
	return false
}

func (c *Cursor) findKey() bool {
	if c.sought {
		return false
	}
	f := c.frame
	c.sought, c.stored = true, &c.record
	var found bool
	var err error
	if c.spec.fromKeys {
		found, err = c.finder.Peek(c.span.Lo, &c.record)
	} else {
		before := c.finder.Fetches()
		found, err = c.finder.Get(f.Ctx, c.span.Lo, &c.record)
		f.ColdFetches += c.finder.Fetches() - before
	}
	f.Fail(err)
	return found && err == nil
}

// storedPK returns the primary key of the current stored row.
func (c *Cursor) storedPK() []byte {
	switch c.mode {
	case byRange:
		return c.rows.PK()
	case byEntries, byIndex:
		return c.entries.PK()
	case bySortedKeys, byKeyBatches:
		return c.keyed.PK()
	}
	return c.span.Lo
}

// storedKey returns the key by which the current stored row is ordered.
func (c *Cursor) storedKey() []byte {
	if c.mode == byEntries || c.mode == byIndex {
		return c.entries.Key()
	}
	return c.storedPK()
}
