package reading

import (
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/internal/textcache"
)

// needs remembers which shards a text has read, so that the query engine plans it
// once and not twice. What is remembered may be wrong: then a barrier too many is
// waited for, or the statement is planned again.
type needs struct {
	known *textcache.Cache[needKey, need]
}

type needKey struct {
	namespace ident.NamespaceID
	text      string
}

// need are shards beside the one of whose rows a plain name means.
type need struct {
	own    bool
	others []ident.ShardID
}

// Bounds of what is remembered.
const (
	needsBytes  = 4 << 20
	maxNeedText = 4 << 10
)

func newNeeds() *needs {
	return &needs{textcache.New[needKey](textcache.Options[need]{Bytes: needsBytes})}
}

// needed returns the shards that a statement has needed before and that are here.
func (r *Reader) needed(st *Statement) (list []ident.ShardID) {
	known, ok := r.needs.known.Get(needKey{st.Namespace, st.Text})
	if !ok {
		return nil
	}
	if known.own {
		list = append(list, r.DB.Layout().Of(st.Owner))
	}
	list = append(list, known.others...)
	return slices.DeleteFunc(list, func(s ident.ShardID) bool { return !r.Log.Holds(s) })
}

// noteNeed remembers which shards a statement has read, except those that only a wrong guess made
// it wait for: the next guess may be right.
func (r *Reader) noteNeed(st *Statement, shards, refuted []ident.ShardID) {
	if st.Text == "" || len(st.Text) > maxNeedText {
		return
	}
	var now need
	own := r.DB.Layout().Of(st.Owner)
	for _, s := range shards {
		switch {
		case slices.Contains(refuted, s):
		case s == own:
			now.own = true
		default:
			now.others = append(now.others, s)
		}
	}
	key := needKey{st.Namespace, st.Text}
	if known, ok := r.needs.known.Get(key); !ok || known.own != now.own ||
		!slices.Equal(known.others, now.others) {
		r.needs.known.Put(st.Owner, key, now)
	}
}
