package pebblekv

import (
	"io"
	"slices"

	"github.com/cockroachdb/pebble/v2"
)

// concatenate joins a value and its suffixes. It has the name and the results of Pebble's default
// merger, with which earlier releases open the files. That one copies all later suffixes for each
// earlier one, which takes quadratic time.
var concatenate = &pebble.Merger{
	Name: pebble.DefaultMerger.Name,
	Merge: func(_, value []byte) (pebble.ValueMerger, error) {
		return &concatenation{newer: slices.Clone(value)}, nil
	},
}

// concatenation collects the parts of a value. Pebble reuses their memory, so they are copied.
type concatenation struct {
	older  []byte // the parts before the first one that was given, the newest first
	starts []int  // of these parts
	newer  []byte // the others, in order
}

// MergeNewer implements pebble.ValueMerger.
func (c *concatenation) MergeNewer(value []byte) error {
	c.newer = append(c.newer, value...)
	return nil
}

// MergeOlder implements pebble.ValueMerger.
func (c *concatenation) MergeOlder(value []byte) error {
	if len(value) > len(c.older)+len(c.newer) { // most likely the last one; copy it only once
		c.join(value)
		return nil
	}
	c.starts = append(c.starts, len(c.older))
	c.older = append(c.older, value...)
	return nil
}

// Finish implements pebble.ValueMerger.
func (c *concatenation) Finish(bool) ([]byte, io.Closer, error) {
	if len(c.older) > 0 {
		c.join(nil)
	}
	return c.newer, nil, nil
}

// join moves oldest and the older parts to the front of the newer ones.
func (c *concatenation) join(oldest []byte) {
	all := append(make([]byte, 0, len(oldest)+len(c.older)+len(c.newer)), oldest...)
	end := len(c.older)
	for _, start := range slices.Backward(c.starts) {
		all, end = append(all, c.older[start:end]...), start
	}
	c.older, c.starts, c.newer = c.older[:0], c.starts[:0], append(all, c.newer...)
}
