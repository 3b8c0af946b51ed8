package apply

import (
	"bytes"

	"github.com/hashicorp/golang-lru/v2/simplelru"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/store"
)

// Most rows come with a key above all that their user has: ids go up with time. The store
// need not be searched for those, which is a good part of what an insert costs. So the
// highest key is remembered of those who insert.

// tops are the highest keys of a shard's users, of those that wrote last.
type tops struct {
	known *simplelru.LRU[rowsOf, *top]
	batch uint64 // number of the open batch
}

type rowsOf struct {
	table ident.TableID
	user  ident.UserID
}

// top is the highest key of a user's rows, deleted ones included, that were written since
// batch; of all of them when whole. It is cut to topBytes; see topPrefix.
type top struct {
	pk    []byte
	batch uint64
	whole bool
}

// maxTops is how many users a shard remembers, some 100 bytes each.
const maxTops = 4096

const topBytes = 64

// topPrefix returns the part of a key that tops keep and compare. A key with a higher prefix is
// higher itself, and for one with the same prefix the store is searched.
func topPrefix(pk []byte) []byte { return pk[:min(len(pk), topBytes)] }

func newTops() tops {
	known, _ := simplelru.NewLRU[rowsOf, *top](maxTops, nil) // fails for a size below 1 only
	return tops{known: known}
}

// above reports that no record is under the key of a write, since its user has none there or
// behind. v is the state before the open batch.
func (s *shard) above(v *store.View, t *tableState, w *command.Write) (bool, error) {
	k, ok := s.tops.known.Get(rowsOf{w.Table, w.User})
	pk := topPrefix(w.PK)
	if !ok || bytes.Compare(pk, k.pk) <= 0 {
		return false, nil
	}
	if k.whole {
		return true, nil
	}
	if k.batch == s.tops.batch { // v lacks what the batch has from before
		return false, nil
	}
	last, found, err := t.table.LastKey(v, w.User)
	if err != nil {
		return false, err
	}
	k.whole = true
	if found && bytes.Compare(last, k.pk) > 0 {
		k.pk = append(k.pk[:0], topPrefix(last)...)
	}
	return bytes.Compare(pk, k.pk) > 0, nil
}

// rose notes that a row was written under a key.
func (s *shard) rose(table ident.TableID, user ident.UserID, pk []byte) {
	key, pk := rowsOf{table, user}, topPrefix(pk)
	k, ok := s.tops.known.Get(key)
	switch {
	case !ok:
		s.tops.known.Add(key, &top{pk: bytes.Clone(pk), batch: s.tops.batch})
	case bytes.Compare(pk, k.pk) > 0:
		k.pk = append(k.pk[:0], pk...) // a copy: pk may lie in a large entry of a log
	}
}
