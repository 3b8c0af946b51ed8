package cold

import (
	"bytes"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/row"
	"github.com/kalamdb/kalamdb-go/store/table"
)

// maxChangeBytes bounds the changed keys that a scan holds in order to keep its notes.
const maxChangeBytes = 1 << 20

// history tells which keys of an owner have changed between a position and a view; see "Dense
// ranges". A scan does not need the history, so whatever can't be read of it is reported as
// unknown rather than as an error.
type history struct {
	view *store.View
	part store.Partition
	user ident.UserID

	loaded, readable  bool
	position, trimmed clock.Seq

	// The last answer of since. The notes on an owner's segments usually share a position.
	asked    bool
	from     clock.Seq
	keys     [][]byte
	complete bool
}

// load reads the view's position, and reports whether it is known.
func (h *history) load() bool {
	if !h.loaded {
		h.loaded, h.readable = true, h.readPosition() == nil
	}
	return h.readable
}

func (h *history) readPosition() (err error) {
	if h.trimmed, err = (table.Table{Part: h.part}).Trimmed(h.view); err != nil {
		return err
	}
	// Starting above trimmed avoids stepping over the deletions that trimming has left.
	h.position = h.trimmed
	it := h.view.Scan(h.part, store.Range{
		Lo: row.ChangeKey(h.user, h.trimmed), Hi: row.ChangeEnd(h.user), Reverse: true,
	})
	if it.Next() {
		_, h.position, err = row.SplitChangeKey(it.Key())
	}
	if closed := it.Close(); err == nil {
		err = closed
	}
	return err
}

// since returns the sorted keys that have changed after a position. ok is false if they are
// unknown, or too many.
func (h *history) since(from clock.Seq) (keys [][]byte, ok bool) {
	if from >= h.position {
		return nil, from == h.position
	}
	if !h.asked || h.from != from {
		h.asked, h.from = true, from
		h.keys, h.complete = h.readKeys(from)
	}
	return h.keys, h.complete
}

func (h *history) readKeys(from clock.Seq) (keys [][]byte, ok bool) {
	rekeyed, err := table.Table{Part: h.part}.Rekeyed(h.view, h.user)
	if err != nil || from < rekeyed {
		return nil, false
	}
	if h.trimmed > from {
		if _, found, err := h.view.Get(h.part, row.ChangeKey(h.user, from)); err != nil || !found {
			return nil, false
		}
	}
	it := h.view.Scan(h.part, store.Range{
		Lo: row.ChangeKey(h.user, from+1), Hi: row.ChangeEnd(h.user),
	})
	const overhead = 32 // bytes of a key
	ok = true
	for size := 0; ok && it.Next(); {
		change, err := row.ParseChange(it.Value())
		size += overhead + len(change.PK)
		keys, ok = append(keys, bytes.Clone(change.PK)), err == nil && size <= maxChangeBytes
	}
	if it.Close() != nil || !ok {
		return nil, false
	}
	slices.SortFunc(keys, bytes.Compare)
	return keys, true
}
