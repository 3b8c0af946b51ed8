package table

import (
	"bytes"

	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/row"
)

// neighbours looks up records whose keys are ascending and mostly adjacent.
// Stepping an iterator to them costs a fraction of a search for each.
type neighbours struct {
	table Table
	view  *store.View
	batch *store.Batch
	it    store.Iterator // the iterator that steps from key to key; nil when none is open
	ended bool
	far   int // number of keys that the iterator failed to reach within closeKeys steps
}

// Limits after which neighbours searches for a key instead of stepping to it.
const (
	closeKeys = 8 // step over up to this many keys, since a search costs about as much
	maxFar    = 4 // after this many keys were too far ahead, always search
)

// present returns the staged or stored record under a full store key, valid until the next call.
func (n *neighbours) present(key []byte) (row.Record, bool, error) {
	raw, found, known := n.batch.Lookup(n.table.Part, key)
	if !known {
		var err error
		if raw, found, known, err = n.walk(key); err != nil {
			return row.Record{}, false, err
		}
	}
	if known {
		return parse(raw, found, nil)
	}
	return parse(n.view.Get(n.table.Part, key))
}

// walk steps the iterator to key. known is false if key is not within closeKeys
// steps ahead, and the caller must then search for it.
func (n *neighbours) walk(key []byte) (raw []byte, found, known bool, err error) {
	if n.far >= maxFar {
		return nil, false, false, nil
	}
	if n.it == nil {
		n.it = n.view.Scan(n.table.Part, store.Range{Lo: key})
		n.ended = !n.it.Next()
	}
	for range closeKeys {
		if n.ended {
			break
		}
		switch bytes.Compare(n.it.Key(), key) {
		case 0:
			return n.it.Value(), true, true, n.it.Err()
		case 1:
			n.far++
			return nil, false, false, nil
		}
		n.ended = !n.it.Next()
	}
	n.far++
	err = n.close()
	return nil, false, false, err
}

func (n *neighbours) close() error {
	if n.it == nil {
		return nil
	}
	err := n.it.Close()
	n.it = nil
	return err
}
