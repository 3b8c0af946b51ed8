package erasure

import (
	"bytes"
	"context"
	"encoding/json"
	"maps"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/secrets"
	"github.com/kalamdb/kalamdb-go/core/system"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/writeset"
)

// A restored database takes over the erasures of its source. Their hashes can't be recomputed under
// its own key, because nobody knows the ids any more, so it stores the source's keys next to its
// own and looks an owner up under each.

// inheritance is the content of the secret secrets.Inherited.
type inheritance struct {
	Keys      []Key    `json:"keys,omitempty"`
	Databases []string `json:"databases,omitempty"`
}

func parseInheritance(text string) (in inheritance, err error) {
	if text == "" {
		return in, nil
	}
	if err := json.Unmarshal([]byte(text), &in); err != nil {
		return in, fault.Wrap(fault.Corruption, err, "read the keys of restored erasures")
	}
	return in, nil
}

// loadKeys sets all fields of l except Erased.
func (r *Register) loadKeys(l *List) error {
	secret, err := r.Secrets.Kept(secrets.Erasures)
	if err != nil {
		return err
	}
	if secret != "" {
		l.Key = derive([]byte(secret), ofOwners)
	}
	text, err := r.Secrets.Kept(secrets.Inherited)
	if err != nil {
		return err
	}
	in, err := parseInheritance(text)
	l.Inherited, l.Databases = in.Keys, in.Databases
	return err
}

// keys returns every key that a hash in the list may be made with.
func (l *List) keys() []Key {
	if len(l.Key) == 0 {
		return l.Inherited
	}
	return append([]Key{l.Key}, l.Inherited...)
}

// Merge returns the union of lists, with the Key of the first. Of several copies of one erasure it
// keeps the first that has ended.
func Merge(first *List, others ...*List) *List {
	merged := &List{Key: first.Key, Erased: []Erasure{}}
	byName := make(map[string]Erasure)
	for _, l := range append([]*List{first}, others...) {
		for _, key := range l.keys() {
			if !bytes.Equal(key, merged.Key) {
				merged.Inherited = append(merged.Inherited, key)
			}
		}
		merged.Databases = append(merged.Databases, l.Databases...)
		merged.Authors = slices.Compact(slices.Sorted(slices.Values(
			append(merged.Authors, l.Authors...))))
		for _, e := range l.Erased {
			if byName[e.Name()].Ended == nil {
				byName[e.Name()] = e
			}
		}
	}
	for _, name := range slices.Sorted(maps.Keys(byName)) {
		merged.Erased = append(merged.Erased, byName[name])
	}
	slices.SortFunc(merged.Inherited, func(a, b Key) int { return bytes.Compare(a, b) })
	merged.Inherited = slices.CompactFunc(merged.Inherited,
		func(a, b Key) bool { return bytes.Equal(a, b) })
	slices.Sort(merged.Databases)
	merged.Databases = slices.Compact(merged.Databases)
	return merged
}

// inheritAtOnce is the number of erasures that one command writes.
const inheritAtOnce = 500

// Inherit adds the erasures, keys and databases of a list to this database's, and returns the
// number of erasures that were new. One that had not ended is finished like any other that was
// interrupted. Inherit may be repeated.
func (r *Register) Inherit(ctx context.Context, from *List) (added int, err error) {
	var own List
	if err := r.loadKeys(&own); err != nil {
		return 0, err
	}
	// The keys come first: an erasure without its key would protect nobody.
	err = r.Secrets.Update(ctx, secrets.Inherited, func(old string) (string, error) {
		in, err := parseInheritance(old)
		if err != nil {
			return "", err
		}
		all := Merge(&List{Key: own.Key, Inherited: in.Keys, Databases: in.Databases}, from)
		text, err := json.Marshal(inheritance{all.Inherited, all.Databases})
		return string(text), err
	})
	if err != nil {
		return 0, err
	}
	for chunk := range slices.Chunk(from.Erased, inheritAtOnce) {
		var writes []writeset.Write
		err := system.Retry(ctx, func() (err error) {
			if writes, err = r.missing(chunk); err != nil || len(writes) == 0 {
				return err
			}
			return r.Tables.Write(ctx, writes...)
		})
		if err != nil {
			return added, err
		}
		added += len(writes)
	}
	return added, nil
}

// missing returns the writes that store those of the erasures that are unknown here.
func (r *Register) missing(list []Erasure) (writes []writeset.Write, err error) {
	v := r.Tables.DB.View()
	defer v.Release()
	for _, e := range list {
		seq, err := catalog.KeptErasures.Seq(r.Tables.DB, v, e.Name())
		if err != nil {
			return nil, err
		}
		if seq > 0 {
			continue
		}
		w, err := catalog.KeptErasures.Put(e.Name(), e, 0)
		if err != nil {
			return nil, err
		}
		writes = append(writes, w)
	}
	return writes, nil
}
