package reading

import (
	"slices"

	lru "github.com/hashicorp/golang-lru/v2"

	"github.com/kalamdb/kalamdb-go/commons/ident"
)

// needs remembers which shards a text has read, so that the query engine plans it
// once and not twice. What is remembered may be wrong: then a barrier too many is
// waited for, or the statement is planned again.
type needs struct {
	known *lru.Cache[needKey, need]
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
	maxNeeds    = 4096
	maxNeedText = 4 << 10
)

func newNeeds() *needs {
	cache, _ := lru.New[needKey, need](maxNeeds) // fails for a size below 1 only
	return &needs{cache}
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
	r.needs.known.Add(needKey{st.Namespace, st.Text}, now)
}
