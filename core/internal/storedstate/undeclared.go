package storedstate

import (
	"errors"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/keyspace"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/row"
)

// InPartition returns the kinds that a partition may hold.
func InPartition(name keyspace.Name) []*Kind {
	shard, ok := name.UserShard()
	if !ok {
		shard = ident.SystemShard
	}
	for _, k := range kinds {
		if k.Table == nil && k.Names.MatchString(string(name)) {
			return []*Kind{k}
		}
		if k.Table != nil && k.Table.Table().Partition(shard) == name {
			return byTable[k.Table.Table().ID]
		}
	}
	return nil
}

// Undeclared returns the partitions of this node that have rows of no declared kind. Empty ones
// don't count, because a later release creates its tables at startup, and a rollback leaves them.
func Undeclared(db *store.DB) (names []string, err error) {
	v := db.View()
	defer v.Release()
	for _, p := range db.Partitions() {
		declared := InPartition(p.Name)
		if slices.ContainsFunc(declared, (*Kind).fillsPartition) {
			continue
		}
		if found, err := hasUndeclared(v, p, declared); err != nil {
			return nil, err
		} else if found {
			names = append(names, string(p.Name))
		}
	}
	return names, nil
}

func (k *Kind) fillsPartition() bool {
	return k.Table == nil || k.Names == anyName && k.Owner != NamedGroup
}

func hasUndeclared(v *store.View, p store.Partition, declared []*Kind) (found bool, err error) {
	lo, hi := row.RowSpace()
	it := v.Scan(p.Unguarded(), store.Range{Lo: lo, Hi: hi})
	defer func() { err = errors.Join(err, it.Close()) }()
	for it.Next() {
		owner, pk, err := row.SplitKey(it.Key())
		if err != nil || declared == nil {
			return true, nil
		}
		name, _, err := value.CutKey(pk, value.Text)
		if err != nil || OfDocument(declared[0].Table.Table().ID, owner, name.Str()) == nil {
			return true, nil
		}
	}
	return false, nil
}
