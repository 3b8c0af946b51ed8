package replica_test

import (
	"encoding/binary"
	"fmt"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/keyspace"
	"github.com/kalamdb/kalamdb-go/core/apply"
	"github.com/kalamdb/kalamdb-go/core/replica"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/row"
)

// TestLocal_Journal reads the journal over restarts of all kinds.
func TestLocal_Journal(t *testing.T) {
	b := newBench(t)
	before := b.propose(one(write(row.Insert, "a", "1", "x", 0))).Seq
	read := func() (apply.JournalPage, error) {
		j, err := b.machine.Journal(shard)
		check(t, err)
		v := b.db.View()
		defer v.Release()
		return j.Read(t.Context(), v, before, 10)
	}
	lists := func(when string, owners int) {
		t.Helper()
		if page, err := read(); err != nil || len(page.Changed) != owners {
			t.Errorf("%s: %+v %v", when, page, err)
		}
	}
	b.propose(one(write(row.Insert, "b", "1", "x", 0)))
	b.open(replica.Options{}) // without Close
	lists("after a crash", 1)
	b.propose(one(write(row.Insert, "c", "1", "x", 0)))
	check(t, b.log.Close())
	b.open(replica.Options{})
	lists("after a clean stop", 2)
	check(t, b.log.Close())

	node, _ := b.db.Partition(keyspace.Node)
	var older store.Batch // raises the ceiling, and notes nothing
	ceiling := binary.BigEndian.AppendUint64(nil, uint64(clock.SeqAt(b.now)+1<<40))
	older.Put(node, []byte("ceiling"), append(ceiling, 1))
	check(t, b.db.Commit(&older, true))
	b.open(replica.Options{})
	if page, err := read(); !fault.Is(err, fault.CursorTooOld) {
		t.Errorf("after an earlier release has written: %+v %v", page, err)
	}
}

// TestLocal_JournalOverGaps reads the journal in small pages over many crashes. Each page goes on
// behind the one before, also where a crash has skipped the place at which that ended.
func TestLocal_JournalOverGaps(t *testing.T) {
	b := newBench(t)
	from := b.propose(one(write(row.Insert, "first", "1", "x", 0))).Seq
	const crashes = 40
	for n := range crashes {
		b.now = b.now.Add(time.Duration(n) * 100 * time.Millisecond)
		b.open(replica.Options{}) // without Close
		b.propose(one(write(row.Insert, fmt.Sprint("owner", n), "1", "x", 0)))
	}
	j, err := b.machine.Journal(shard)
	check(t, err)
	v := b.db.View()
	defer v.Release()
	found := make(map[ident.UserID]bool)
	for {
		page, err := j.Read(t.Context(), v, from, 1)
		if err != nil {
			t.Fatalf("from %s, with %d owners found: %v", from, len(found), err)
		}
		for _, p := range page.Changed {
			found[p.Owner] = true
		}
		if page.Next == from {
			break
		}
		if page.Next < from {
			t.Fatalf("the page behind %s ends at %s", from, page.Next)
		}
		from = page.Next
	}
	if len(found) != crashes {
		t.Errorf("%d of %d owners were found", len(found), crashes)
	}
}

// TestJournals_handedOver has the journals pass between a server alone and a cluster, also without
// a server that runs in between.
func TestJournals_handedOver(t *testing.T) {
	b := newBench(t)
	before := b.propose(one(write(row.Insert, "a", "1", "x", 0))).Seq
	b.propose(one(write(row.Insert, "b", "1", "x", 0)))
	check(t, b.log.Close())
	node, _ := b.db.Partition(keyspace.Node)
	asNode := func(when string) {
		t.Helper()
		m, err := apply.Open(b.db)
		check(t, err)
		check(t, replica.JournalsToCluster(b.db, m))
		v := b.db.View()
		defer v.Release()
		j, err := m.Journal(shard)
		check(t, err)
		if page, err := j.Read(t.Context(), v, before, 10); err != nil || len(page.Changed) != 1 {
			t.Errorf("%s: %+v %v", when, page, err)
		}
		// Other nodes would not get it, since the log of that shard has all from its start.
		j, err = m.Journal(keyspace.SharedShard(b.db.Shards()))
		check(t, err)
		if _, err := j.Earliest(v); !fault.Is(err, fault.Unsupported) {
			t.Errorf("%s, an untouched shard has a journal: %v", when, err)
		}
	}
	asNode("in the first cluster")

	var member store.Batch // as in a node that never ran alone
	member.Delete(node, []byte("ceiling"))
	member.Put(node, []byte("run"), binary.BigEndian.AppendUint64(nil, 7))
	check(t, b.db.Commit(&member, true))
	for range 2 {
		m, err := apply.Open(b.db)
		check(t, err)
		check(t, replica.JournalsFromCluster(b.db, m))
	}
	asNode("in the next cluster")
}
