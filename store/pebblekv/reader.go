package pebblekv

import (
	"bytes"
	"errors"

	"github.com/cockroachdb/pebble/v2"

	"github.com/kalamdb/kalamdb-go/store"
)

// reader reads a database or a snapshot of one.
type reader struct {
	src        pebble.Reader
	tombstones *tombstoneTracker
}

// pointOptions have the filters of the last level asked as well, where most keys are:
// each INSERT looks for a key that is not there, and needs no block of rows for it.
var pointOptions = pebble.IterOptions{UseL6Filters: true}

// Get returns a copy of the value of key, and whether there is one.
func (r reader) Get(key []byte) ([]byte, bool, error) {
	it, err := r.src.NewIter(&pointOptions)
	if err != nil {
		return nil, false, mapError(err, "read a key")
	}
	var value []byte
	found := it.SeekPrefixGE(key)
	if found {
		value, err = it.ValueAndErr()
		value = bytes.Clone(value)
	}
	return value, found && err == nil, mapError(errors.Join(err, it.Close()), "read a key")
}

// Scan walks [lo, hi).
func (r reader) Scan(lo, hi []byte, reverse bool) store.Iterator {
	if hi == nil {
		hi = []byte{0xFF}
	}
	if bytes.Compare(lo, hi) >= 0 {
		return store.ErrorIterator(nil)
	}
	it, err := r.src.NewIter(&pebble.IterOptions{LowerBound: lo, UpperBound: hi})
	if err != nil {
		return store.ErrorIterator(mapError(err, "open an iterator"))
	}
	return &iterator{it: it, reverse: reverse, lo: lo, hi: hi, tombstones: r.tombstones}
}

type snapshot struct {
	snap *pebble.Snapshot
	reader
	lookups *lookupCache
	number  uint64 // see lookupCache
}

func (s *snapshot) Get(key []byte) ([]byte, bool, error) {
	cached, l := s.lookups.find(s.number, key)
	if cached != nil && !cached.found {
		return nil, false, nil
	}
	if cached != nil {
		return bytes.Clone(cached.value()), true, nil
	}
	value, found, err := s.reader.Get(key)
	if err == nil {
		l.keep(key, value, found)
	}
	return value, found, err
}

func (s *snapshot) Scan(lo, hi []byte, reverse bool) store.Iterator {
	it := s.reader.Scan(lo, hi, reverse)
	if i, ok := it.(*iterator); ok {
		i.snapshot = s
	}
	return it
}

func (s *snapshot) Close() error { return mapError(s.snap.Close(), "close a snapshot") }

type iterator struct {
	it      *pebble.Iterator
	reverse bool
	started bool
	closed  bool
	err     error

	// State of reportTombstones. The bounds belong to the caller, so they are only a hint.
	tombstones   *tombstoneTracker
	lo, hi       []byte
	wastedBefore int

	// State of Find.
	snapshot                *snapshot // nil if it reads the database itself
	finds                   int
	limit                   []byte
	backoff, seeksLeft      int
	stepRuns, internalSteps int
}

func (i *iterator) Next() bool {
	if i.closed || i.err != nil {
		return false
	}
	first := !i.started
	i.started = true
	var ok bool
	switch {
	case first && i.reverse:
		ok = i.it.Last()
	case first:
		ok = i.it.First()
	case i.reverse:
		ok = i.it.Prev()
	default:
		// A key is its own prefix, so this is Next, but it seeks past a key's old versions.
		ok = i.it.NextPrefix()
	}
	if !ok {
		i.err = mapError(i.it.Error(), "scan")
	}
	return ok
}

func (i *iterator) Key() []byte { return i.it.Key() }

func (i *iterator) Value() []byte {
	v, err := i.it.ValueAndErr()
	if err != nil {
		i.err = mapError(err, "load a value")
	}
	return v
}

func (i *iterator) Err() error { return i.err }

func (i *iterator) Close() error {
	if i.closed {
		return i.err
	}
	i.closed = true
	i.reportTombstones()
	if err := i.it.Close(); i.err == nil {
		i.err = mapError(err, "close an iterator")
	}
	return i.err
}
