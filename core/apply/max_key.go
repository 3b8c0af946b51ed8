package apply

import (
	"bytes"

	"github.com/hashicorp/golang-lru/v2/simplelru"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/store"
)

// Most inserts have a higher key than all of their owner's rows, because ids increase
// with time. They need no lookup for a duplicate, which is a large part of an insert's
// cost. So a shard caches the highest key of the owners who have inserted recently.

// maxKeys caches the highest primary key for the tables and owners with the latest inserts.
type maxKeys struct {
	known *simplelru.LRU[rowsOf, *maxKey]
	batch uint64 // number of the open store batch; Seal increments it
}

type rowsOf struct {
	table ident.TableID
	user  ident.UserID
}

// maxKey is the highest primary key that an owner has inserted into a table since the given batch.
// If complete is set, it also covers all stored rows and tombstones. pk is cut by maxKeyPrefix.
type maxKey struct {
	pk       []byte
	batch    uint64
	complete bool
}

// maxCachedOwners limits the entries in a shard's maxKeys, which take about 100 bytes each.
const maxCachedOwners = 4096

const maxKeyBytes = 64

// maxKeyPrefix returns the part of a key that maxKeys stores and compares. A higher
// prefix implies a higher key; with an equal prefix, the store must be searched.
func maxKeyPrefix(pk []byte) []byte { return pk[:min(len(pk), maxKeyBytes)] }

func newMaxKeys() maxKeys {
	known, _ := simplelru.NewLRU[rowsOf, *maxKey](maxCachedOwners, nil) // fails only for size <= 0
	return maxKeys{known: known}
}

// isAboveMaxKey reports whether a write's key is certainly above all of its owner's
// keys, so that no record can exist under it. v is the state before the open batch.
func (s *shard) isAboveMaxKey(v *store.View, t *tableState, w *command.Write) (bool, error) {
	k, ok := s.maxKeys.known.Get(rowsOf{w.Table, w.User})
	pk := maxKeyPrefix(w.PK)
	if !ok || bytes.Compare(pk, k.pk) <= 0 {
		return false, nil
	}
	if k.complete {
		return true, nil
	}
	if k.batch == s.maxKeys.batch {
		// k was cached during the open batch, which may hold a higher key that v lacks.
		return false, nil
	}
	last, found, err := t.table.LastKey(v, w.User)
	if err != nil {
		return false, err
	}
	k.complete = true
	if found && bytes.Compare(last, k.pk) > 0 {
		k.pk = append(k.pk[:0], maxKeyPrefix(last)...)
	}
	return bytes.Compare(pk, k.pk) > 0, nil
}

// raiseMaxKey updates the cache of highest keys after a row was written under a new key.
func (s *shard) raiseMaxKey(table ident.TableID, user ident.UserID, pk []byte) {
	key, pk := rowsOf{table, user}, maxKeyPrefix(pk)
	k, ok := s.maxKeys.known.Get(key)
	switch {
	case !ok:
		s.maxKeys.known.Add(key, &maxKey{pk: bytes.Clone(pk), batch: s.maxKeys.batch})
	case bytes.Compare(pk, k.pk) > 0:
		k.pk = append(k.pk[:0], pk...) // copy, so as not to retain the whole log entry
	}
}
