package recent

import (
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/feed"
	"github.com/kalamdb/kalamdb-go/live"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/store/row"
)

func TestQueue(t *testing.T) {
	q, small := NewQueue(), []byte("a")
	q.Add(10, make([]live.Change, maxChanges+1))
	q.Add(14, []live.Change{{Seq: 11}, {Seq: 12, New: &row.Record{Payload: small}},
		{Seq: 13, New: &row.Record{Payload: make([]byte, maxRowBytes+1)}}, {Seq: 14, Op: row.Delete, Expired: true}})
	small[0] = 'b'
	if _, complete := q.Take(9); complete {
		t.Error("dropped changes are not reported")
	}
	got, complete := q.Take(11)
	if !complete || len(got) != 2 || string(got[0].New.Payload) != "a" || got[1].New != nil {
		t.Errorf("got %+v, complete: %t", got, complete)
	}
}

func TestQueue_KeepLargeRows(t *testing.T) {
	q, large := NewQueue(), &row.Record{Payload: make([]byte, maxBytes/2+1)}
	q.KeepLargeRows(1)
	q.Add(3, []live.Change{{Table: 2, Seq: 1, New: large}, {Table: 1, Seq: 2, New: large}, {Table: 1, Seq: 3, New: large}})
	got, _ := q.Take(0)
	for i, want := range []bool{false, true, false} {
		if copied := got[i].New != nil; copied != want {
			t.Errorf("row %d was copied: %t", i, copied)
		}
	}
}

func TestBatch_sharesOneRead(t *testing.T) {
	reads := 0
	b := NewBatch([]Change{{Table: 1, Owner: "a", Seq: 11}, {Table: 2, Seq: 12}, {Table: 1, Owner: "b", Seq: 13}},
		func(id ident.TableID) *ddl.Table { return &ddl.Table{ID: id} },
		func(ident.TableID, clock.Seq) (feed.Page, error) {
			reads++
			return feed.Page{Changes: []feed.Change{{Seq: 11}, {Seq: 13}, {Seq: 15}}, Next: 20}, nil
		})
	for from, want := range map[clock.Seq]int{9: 0, 10: 2, 11: 1, 13: 0} {
		page, ok := b.Page(from, func(t *ddl.Table, _ ident.UserID) bool { return t.ID == 1 })
		if ok != (want > 0) || ok && (len(page.Changes) != want || page.Next != 13) {
			t.Errorf("after %d: %+v, shared: %t", from, page, ok)
		}
	}
	if _, ok := b.Page(10, func(_ *ddl.Table, u ident.UserID) bool { return u == "a" }); ok {
		t.Error("a reader of one owner gets the changes of all")
	}
	if _, ok := b.Page(10, func(*ddl.Table, ident.UserID) bool { return true }); ok {
		t.Error("a reader of two tables gets the changes of one")
	}
	if reads != 1 {
		t.Errorf("the table was read %d times", reads)
	}
}
