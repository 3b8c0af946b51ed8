package pebblekv

import (
	"bytes"

	"github.com/cockroachdb/pebble/v2"

	"github.com/kalamdb/kalamdb-go/store"
)

var _ store.Seeker = (*iterator)(nil)

// Reset implements store.Seeker.
func (i *iterator) Reset(lo, hi []byte, reverse bool) {
	if !i.closed {
		i.it.SetBounds(lo, hi)
		if i.started {
			i.wastedBefore = i.wastedSteps()
		}
		i.lo, i.hi, i.reverse, i.started = lo, hi, reverse, false
	}
}

// A step costs about a tenth of a seek. Find therefore first steps towards the key. If that
// does not reach it, Find seeks right away for a number of keys that doubles each time.
const (
	maxSteps   = 6
	maxBackoff = 64
)

// maxCachedFinds lets a page of rows use the lookup cache, but keeps a long read from emptying it.
const maxCachedFinds = 256

// Find implements store.Seeker.
func (i *iterator) Find(key []byte) ([]byte, bool) {
	if i.closed || i.err != nil {
		return nil, false
	}
	if i.finds++; i.snapshot == nil || i.finds > maxCachedFinds {
		return i.moveTo(key)
	}
	cached, l := i.snapshot.lookups.find(i.snapshot.number, key)
	if cached != nil {
		return cached.value(), cached.found
	}
	value, found := i.moveTo(key)
	if found { // otherwise the read may have failed
		l.takeFreeSlot()
		l.keep(key, value, true)
	}
	return value, found
}

// moveTo is Find without the cache.
func (i *iterator) moveTo(key []byte) ([]byte, bool) {
	// The limit keeps Pebble from skipping a long run of deleted keys beyond key.
	i.limit = append(append(i.limit[:0], key...), 0)
	found, decided := i.stepTo(key)
	if !decided {
		found = i.it.SeekGEWithLimit(key, i.limit) == pebble.IterValid &&
			bytes.Equal(i.it.Key(), key)
	}
	if !found {
		i.err = mapError(i.it.Error(), "read a key")
		return nil, false
	}
	return i.Value(), i.err == nil
}

// stepTo tries to reach key in a few steps. decided is false if it is farther away.
func (i *iterator) stepTo(key []byte) (found, decided bool) {
	if i.seeksLeft > 0 || !i.it.Valid() {
		i.seeksLeft = max(i.seeksLeft-1, 0)
		return false, false
	}
	direction := bytes.Compare(key, i.it.Key())
	side := direction
	for steps := 0; side != 0 && side == direction; steps++ {
		if steps == maxSteps {
			i.backoff = min(2*i.backoff+1, maxBackoff)
			i.seeksLeft = i.backoff - 1
			return false, false
		}
		var state pebble.IterValidityState
		if direction > 0 {
			state = i.it.NextWithLimit(i.limit)
		} else {
			state = i.it.PrevWithLimit(key)
		}
		if state != pebble.IterValid {
			return false, true
		}
		side = bytes.Compare(key, i.it.Key())
	}
	if i.backoff = 0; i.stepsAreCostly() {
		i.seeksLeft = maxBackoff
	}
	return side == 0, true
}

// stepsAreCostly reports whether recent steps passed many old versions of keys, which a seek
// avoids. It looks only now and then, because the statistics are costly too.
func (i *iterator) stepsAreCostly() bool {
	const interval, maxPerFind = 4, 16
	if i.stepRuns++; i.stepRuns%interval != 0 {
		return false
	}
	stats, before := i.it.Stats(), i.internalSteps
	i.internalSteps = stats.ForwardStepCount[pebble.InternalIterCall] +
		stats.ReverseStepCount[pebble.InternalIterCall]
	return i.internalSteps-before > interval*maxPerFind
}
