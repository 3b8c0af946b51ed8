package live

import (
	"bytes"
	"context"
	"errors"
	"math"
	"slices"

	"github.com/kalamdb/kalamdb-go/internal/fair"
	"github.com/kalamdb/kalamdb-go/sql/predicate"
	"github.com/kalamdb/kalamdb-go/store/table"
)

// A path is a way to find a query's rows, by primary key or through an index. The best one
// depends on the data, and a compiled query is shared by all owners while their tables
// grow. So each read chooses a path by counting the keys of all of them in lockstep. The
// first to run out of keys is the narrowest, and no other has been counted further.
//
// A path in the query's order can stop early, but only reading its rows shows when.
// So the count pauses at a limit, each ordered path may read that many rows, and the
// limit doubles. The work stays within a small multiple of the best path's.
//
// An ordinary SELECT plan can't do these reads: it returns neither records nor their
// seqs, and a snapshot page must stop after a number of rows and show an earlier state.

type keyCounter struct {
	path *predicate.Path
	keys rowIterator // iterates over the path's keys; nil for an OR, whose branches are counted

	branches []*pathRace
	chosen   []*predicate.Path // for each finished branch of an OR, its path with the fewest keys
}

// pathRace finds the access path (a primary key or index scan) with the fewest keys, by counting
// the keys of all candidates in lockstep.
type pathRace struct {
	counters []*keyCounter
	counted  int
	maxUnion int // an OR is disqualified once its branches have more keys than this
}

func hasChoice(path *predicate.Path) bool {
	return path != nil && (path.Alternatives != nil || slices.ContainsFunc(path.Branches, hasChoice))
}

// start adds first and its alternatives to the race, apart from those with
// incomplete indexes. If page is not nil, the paths in primary key order are
// counted only within it. The race must be closed, even after an error.
func (r *pathRace) start(ctx context.Context, o ownerRows, first *predicate.Path,
	page *table.Span,
) error {
	for _, path := range append([]*predicate.Path{first}, first.Alternatives...) {
		if usable, err := isComplete(o.view, o.rows, path); err != nil {
			return err
		} else if !usable {
			continue
		}
		c := &keyCounter{path: path}
		r.counters = append(r.counters, c)
		if page != nil && inKeyOrder(path) {
			path = clipPath(path, *page)
		}
		if path.Branches == nil {
			c.keys = o.openPath(ctx, path, keysOnly)
		}
		for i, branch := range path.Branches {
			c.branches = append(c.branches, &pathRace{})
			if err := c.branches[i].start(ctx, o, branch, nil); err != nil {
				return err
			}
		}
	}
	return nil
}

// step counts one more key of each path, and returns a path that has no more keys,
// or nil. A failed iterator also counts as exhausted; close returns its error.
func (r *pathRace) step() *predicate.Path {
	r.counted++
	for _, c := range r.counters {
		switch {
		case c.keys != nil:
			if !c.keys.Next() {
				return c.path
			}
		case r.counted <= r.maxUnion:
			if best := c.branches[len(c.chosen)].step(); best != nil {
				c.chosen = append(c.chosen, best)
			}
			if len(c.chosen) == len(c.branches) {
				union := *c.path
				union.Branches = c.chosen
				return &union
			}
		}
	}
	return nil
}

// isOpen reports whether any candidate is left. An OR drops out if it has too many keys.
func (r *pathRace) isOpen() bool {
	return slices.ContainsFunc(r.counters, func(c *keyCounter) bool {
		return c.keys != nil || r.counted < r.maxUnion
	})
}

// countTo returns the access path with the fewest keys, or nil if all have at least limit keys.
func (r *pathRace) countTo(ctx context.Context, limit int) (best *predicate.Path, err error) {
	for best == nil && r.counted < limit {
		if best = r.step(); r.counted%checkContextEvery == 0 && fair.Yield(ctx) != nil {
			return nil, ctx.Err()
		}
	}
	return best, nil
}

func (r *pathRace) close() (err error) {
	for _, c := range r.counters {
		if c.keys != nil {
			err = errors.Join(err, c.keys.Close())
		}
		for _, branch := range c.branches {
			err = errors.Join(err, branch.close())
		}
	}
	return err
}

// firstLimit returns how many keys and rows to try of each candidate index, in the first round of
// choosing one for a read that needs wanted matching rows.
func firstLimit(wanted int) int { return 2*wanted + 16 }

// readBest calls read with the cheapest of a path and its alternatives. Before that, it may try the
// ordered ones with a budget of rows, so read must start afresh each time, and report whether it
// has finished. wanted is the number of rows that read needs from an ordered path.
func (rr *resultRead) readBest(ctx context.Context, path *predicate.Path, wanted int,
	read func(path *predicate.Path, budget int) (done bool, err error),
) (err error) {
	if hasChoice(path) {
		race := pathRace{maxUnion: rr.hub.opts.ScanRows}
		defer func() { err = errors.Join(err, race.close()) }()
		if err := race.start(ctx, rr.ownerRows, path, nil); err != nil {
			return err
		}
		path = nil
		for limit := firstLimit(wanted); path == nil && race.isOpen(); limit *= 2 {
			if path, err = race.countTo(ctx, limit); err != nil {
				return err
			}
			for _, c := range race.counters {
				if path == nil && c.keys != nil && (c.path.Sorted || c.path.Rank != nil) {
					if done, err := read(c.path, limit); done || err != nil {
						return err
					}
				}
			}
		}
	}
	if path, err = usablePath(rr.view, rr.rows, rr.query, path); err == nil {
		_, err = read(path, math.MaxInt)
	}
	return err
}

type pageChoice struct {
	path   *predicate.Path // the access path chosen for snapshot pages; nil to scan the table
	limit  int             // how many keys of each candidate were counted for this choice
	budget int             // rows that may be read before the path is chosen again
}

// choosePath returns the path for a snapshot page: the one with the fewest keys.
// If all exceed the limit, it returns the path in primary key order that advanced
// furthest within that limit, or nil to scan the table.
func (r *storeRead) choosePath(ctx context.Context, span table.Span, wanted int) (
	_ *predicate.Path, err error,
) {
	choice, most := &r.sub.snap.choice, r.hub.opts.ScanRows
	if !hasChoice(r.query.Path) {
		*choice = pageChoice{path: r.query.Path, budget: math.MaxInt}
	}
	if choice.budget > 0 {
		return choice.path, nil
	}
	race := pathRace{maxUnion: most}
	defer func() { err = errors.Join(err, race.close()) }()
	if err := race.start(ctx, r.ownerRows, r.query.Path, &span); err != nil {
		return nil, err
	}
	ordered := slices.DeleteFunc(slices.Clone(race.counters), func(c *keyCounter) bool {
		return !inKeyOrder(c.path)
	})
	limit := max(2*choice.limit, firstLimit(min(wanted, most)))
	if len(ordered) == 0 {
		limit = max(limit, most)
	}
	path, err := race.countTo(ctx, min(limit, most))
	if err != nil {
		return nil, err
	}
	if path == nil && len(ordered) > 0 {
		path = slices.MaxFunc(ordered, func(a, b *keyCounter) int {
			if span.Reverse {
				a, b = b, a
			}
			return bytes.Compare(a.keys.PK(), b.keys.PK())
		}).path
	}
	*choice = pageChoice{path: path, limit: limit, budget: limit}
	return path, nil
}
