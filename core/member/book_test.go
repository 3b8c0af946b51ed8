package member

import (
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/core/apply"
	"github.com/kalamdb/kalamdb-go/core/replica"
	"github.com/kalamdb/kalamdb-go/core/system"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/memkv"
)

// foundedBook returns the book of a cluster of node 1, and a function that fails t on an error.
func foundedBook(t *testing.T) (*Book, func(error)) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	db, err := store.Open("", store.Options{Engine: memkv.Name, Shards: 1, OpenEngine: memkv.Open})
	must(err)
	t.Cleanup(func() { must(db.Close()) })
	m, err := apply.Open(db)
	must(err)
	ck, err := replica.NewClock(db, time.Now)
	must(err)
	log, err := replica.NewLocal(db, m, ck, replica.Options{})
	must(err)
	t.Cleanup(func() { must(log.Close()) })
	b := &Book{Tables: &system.Tables{DB: db, Log: log, Clock: ck}, Replicas: 3, Now: time.Now}
	must(b.Make(t.Context()))
	must(b.Found(t.Context(), []Node{{ID: 1, Raft: "a:1", API: "a:2"}}, 1))
	return b, must
}

// TestBook_Join_beside has an agent write between the read and the write of an operator's change.
// Both changes are kept.
func TestBook_Join_beside(t *testing.T) {
	b, must := foundedBook(t)
	b.Now = func() time.Time { // Join asks for the time once it has read
		b.Now = time.Now
		must(b.edit(t.Context(), 1, func(s *Shard) { s.Has = append(s.Has, 1) }))
		return time.Now()
	}
	must(b.Join(t.Context(), Node{ID: 2, Raft: "b:1", API: "b:2"}))
	shards, err := b.Shards()
	must(err)
	if s := shards[1]; !s.has(1) || !s.wants(2) {
		t.Errorf("the shard is %+v", s)
	}
}
