package flush

import (
	"bytes"
	"cmp"

	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/row"
)

// Bounds of a page of owners, which is read from one view and held in memory.
const (
	pageRows   = 1_000_000
	pageOwners = 1_000
)

// scanOwners returns a page of the owners with rows in [lo, hi), last first, and the hi of the next
// page, or nil. If no rows are kept, it stops counting once an owner is both due and large.
func scanOwners(v *store.View, part store.Partition, lo, hi []byte, r rule, inUse usage) (
	owners []*hotOwner, next []byte, err error,
) {
	it := v.Scan(part, store.Range{Lo: lo, Hi: hi, Reverse: true})
	defer func() { err = cmp.Or(err, it.Close()) }()
	var (
		counter surplusCounter
		prefix  []byte // of the current owner's keys
		rec     row.Record
	)
	for read := 0; ; read++ {
		more := it.Next()
		if prefix != nil && (!more || !bytes.HasPrefix(it.Key(), prefix)) {
			owners = append(owners, new(counter.hotOwner))
			if more && (read >= pageRows || len(owners) >= pageOwners) {
				return owners, prefix, nil
			}
			prefix = nil
		}
		if !more {
			return owners, nil, it.Err()
		}
		if prefix == nil {
			id, _, err := row.SplitKey(it.Key())
			if err != nil {
				return nil, nil, err
			}
			prefix = row.UserPrefix(id, 0)
			counter = surplusCounter{
				hotOwner: hotOwner{id: id, inUse: inUse}, rule: r, recent: counter.recent[:0],
			}
		}
		if err := rec.Parse(it.Value()); err != nil {
			return nil, nil, err
		}
		counter.add(it.Key()[len(prefix):], &rec)
		if r.KeepRows == 0 && counter.rows >= r.MinRows && counter.large() {
			if err := it.Close(); err != nil {
				return nil, nil, err
			}
			it = v.Scan(part, store.Range{Lo: lo, Hi: prefix, Reverse: true})
		}
	}
}
