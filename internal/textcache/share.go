package textcache

import (
	"container/list"

	"github.com/kalamdb/kalamdb-go/commons/ident"
)

// share is the part of a cache that one user has added.
type share struct {
	user  ident.UserID
	bytes int
	queue list.List // of entries, the next candidate for eviction first
	index int       // in the shareHeap
}

// shareHeap implements heap.Interface, with the largest share first.
type shareHeap []*share

func (h shareHeap) Len() int           { return len(h) }
func (h shareHeap) Less(i, j int) bool { return h[i].bytes > h[j].bytes }

func (h shareHeap) Swap(i, j int) {
	h[i], h[j] = h[j], h[i]
	h[i].index, h[j].index = i, j
}

func (h *shareHeap) Push(s any) {
	s.(*share).index = len(*h)
	*h = append(*h, s.(*share))
}

func (h *shareHeap) Pop() any {
	last := len(*h) - 1
	s := (*h)[last]
	(*h)[last], *h = nil, (*h)[:last]
	return s
}
