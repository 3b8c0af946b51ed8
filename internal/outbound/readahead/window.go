package readahead

import (
	"context"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/keyspace"
)

// MaxOwners is the largest window.
const MaxOwners = 32

// maxGap is the most owners between a window and the next miss of a sequential read.
const maxGap = 8

// Owner names one owner's rows of a table.
type Owner struct {
	Partition keyspace.Name
	User      ident.UserID
}

// Window follows a read of many owners' rows. Each owner has separate files, so reading them in
// turn costs a round trip each. As long as the cache misses are sequential, each one therefore
// loads twice as many owners as the last. A read without misses loads nothing.
//
// A Window is used by one goroutine at a time.
type Window struct {
	// Following returns up to n owners that will be read after the current one, in order.
	Following func(current ident.UserID, n int) []Owner
	// Initial is the size of the first window; 0 means 1.
	Initial int
	// LastRows is set if only so many rows at the end of each owner's keys are needed.
	LastRows int

	size   int
	owners []Owner // the last window, and the gap after it
}

// Advance returns the owners to load after a cache miss, beginning with the one that missed. It
// returns nil if that owner was in the last window.
func (w *Window) Advance(missed Owner) []Owner {
	switch at := slices.Index(w.owners, missed); {
	case at < 0:
		w.size = max(w.Initial, 1)
	case at < w.size:
		return nil
	default:
		w.size = min(2*w.size, MaxOwners)
	}
	w.owners = append([]Owner{missed}, w.Following(missed.User, w.size+maxGap)...)
	return w.owners[:min(w.size, len(w.owners))]
}

type windowKey struct{}

// WithWindow returns a context under which fetches of cold rows advance w.
func WithWindow(ctx context.Context, w *Window) context.Context {
	return context.WithValue(ctx, windowKey{}, w)
}

// WindowOf returns the window of a context, or nil.
func WindowOf(ctx context.Context) *Window {
	w, _ := ctx.Value(windowKey{}).(*Window)
	return w
}
