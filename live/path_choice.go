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

// All owners share a compiled query, and it outlives any size of their tables. So each read chooses
// among the query's paths by counting their keys side by side. The first path to run out of keys is
// the narrowest, and no other has been counted further.
//
// A path that has the query's order can stop early, but only its rows show when. So the count
// pauses at a limit, the ordered paths get to read as many rows, and the limit doubles. The work
// stays within a small multiple of the best path's.
//
// The plan of a SELECT can't do these reads: it returns neither records nor their seqs, and a page
// of a snapshot has to stop after a number of rows and show an earlier state.

// keyCounter counts the keys of one path.
type keyCounter struct {
	path *predicate.Path
	keys rowIterator // nil for a path with Branches

	branches []*pathRace
	chosen   []*predicate.Path // for the branches that have been counted
}

// pathRace counts the keys of a path and of its alternatives.
type pathRace struct {
	counters []*keyCounter
	counted  int
	maxUnion int // keys that a path with Branches can have
}

// hasChoice reports whether a path or one of its branches has alternatives.
func hasChoice(path *predicate.Path) bool {
	return path != nil && (path.Alternatives != nil || slices.ContainsFunc(path.Branches, hasChoice))
}

// start adds the usable paths. Those in the order of the primary key are counted only within page,
// unless it is nil. The race must be closed, also after an error.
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

// step counts one more key of each path, and returns a path that has run out, or nil. A failed walk
// also runs out, and close returns its error.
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

// isOpen reports whether any path can still win.
func (r *pathRace) isOpen() bool {
	return slices.ContainsFunc(r.counters, func(c *keyCounter) bool {
		return c.keys != nil || r.counted < r.maxUnion
	})
}

// countTo returns the narrowest path if it has fewer keys than limit, and otherwise nil.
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

// firstLimit returns the first limit on keys and rows, for a read that needs so many matches.
func firstLimit(wanted int) int { return 2*wanted + 16 }

// readBest calls read with the cheapest of a path and its alternatives. Before that, it may try the
// ordered ones with a budget of rows, so read must start afresh each time, and report whether it
// has finished. wanted is the number of rows that it needs of an ordered path.
func (rr *resultRead) readBest(ctx context.Context, path *predicate.Path, wanted int,
	read func(path *predicate.Path, budget int) (done bool, err error),
) (err error) {
	if hasChoice(path) {
		race := pathRace{maxUnion: rr.hub.opts.ScanRows}
		defer func() { err = errors.Join(err, race.close()) }()
		if err := race.start(ctx, rr.ownerRows(), path, nil); err != nil {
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

// pageChoice is the path that the pages of a snapshot use.
type pageChoice struct {
	path   *predicate.Path // nil to scan the table
	limit  int             // of the last count
	budget int             // rows to read until the next count
}

// choosePath returns the path for a page of a snapshot. If all have many keys, it takes the one in
// the order of the primary key that has come furthest with the same number.
func (r *storeRead) choosePath(ctx context.Context, span table.Span, wanted int) (
	_ *predicate.Path, err error,
) {
	choice, most := &r.sub.snap.choice, r.sub.hub.opts.ScanRows
	if !hasChoice(r.query.Path) {
		*choice = pageChoice{path: r.query.Path, budget: math.MaxInt}
	}
	if choice.budget > 0 {
		return choice.path, nil
	}
	race := pathRace{maxUnion: most}
	defer func() { err = errors.Join(err, race.close()) }()
	if err := race.start(ctx, r.ownerRows(), r.query.Path, &span); err != nil {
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
