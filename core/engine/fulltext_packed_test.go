package engine_test

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/internal/tables/fulltext"
	"github.com/kalamdb/kalamdb-go/core/limit"
	"github.com/kalamdb/kalamdb-go/internal/text/textblock"
	"github.com/kalamdb/kalamdb-go/internal/text/textindex"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/row"
)

func (b *searchBench) succeeds(err error) {
	b.T.Helper()
	if err != nil {
		b.T.Fatal(err)
	}
}

// makeLoose gives the index words of the empty table chat.notes the format of release 0.4, and
// keeps it from being converted. change can make it older still.
func (b *searchBench) makeLoose(change func(*ddl.Index)) {
	b.T.Helper()
	b.Redefine("chat.notes", func(t *ddl.Table) {
		x := t.Index("words")
		x.Packed, x.KeyDigests = false, t.Columns[t.PrimaryKey[0]].Type.Kind == value.Text
		change(x)
	})
	b.DB.StopPeriodicTasks()
}

// upgrade marks the indexes as packed, but does not convert their entries.
func (b *searchBench) upgrade() {
	b.T.Helper()
	b.succeeds(b.DB.PackTextIndexes(b.T.Context()))
}

func (b *searchBench) pack() {
	b.T.Helper()
	b.succeeds(b.DB.Settler().Pack(b.T.Context(), fulltext.PackAll))
}

// recent returns the number of an owner's recent entries in the index words, and of the pending ones.
func (b *searchBench) recent(owner ident.UserID) (all, pending int) {
	b.T.Helper()
	part, _ := b.entries(owner, "")
	t, _ := b.DB.Settler().Catalog.Snapshot().Table("chat", "notes")
	v := b.DB.Settler().Tables.DB.View()
	defer v.Release()
	lo := row.IndexPrefix(owner, textblock.RecentIndex(t.Index("words").ID), 0)
	it := v.Scan(part, store.Range{Lo: lo, Hi: row.PrefixEnd(lo)})
	for ; it.Next(); all++ {
		if string(it.Value()) == textblock.Pending {
			pending++
		}
	}
	b.succeeds(it.Close())
	return all, pending
}

func (b *searchBench) wantRecent(owner ident.UserID, all, pending int) {
	b.T.Helper()
	if gotAll, gotPending := b.recent(owner); gotAll != all || gotPending != pending {
		b.T.Errorf("%s has %d recent entries, of which %d are pending; want %d and %d", owner, gotAll, gotPending, all, pending)
	}
}

func TestFullText_convertsLargeOwnerInSteps(t *testing.T) {
	t.Parallel()
	b := openSearch(t, notesWithTextKey, engine.Options{}, loose)
	r := &searchRun{rand: rand.New(rand.NewPCG(4, 1)), skewed: true}
	var rows []string
	for i := range 1500 { // their keys alone need several steps
		rows = append(rows, fmt.Sprintf("('%04d%s', 'w1 %s')", i, strings.Repeat("k", i%2*900), r.text()))
	}
	b.Run(alice, "INSERT INTO chat.notes VALUES "+strings.Join(rows, ", "))
	b.Run(bob, "INSERT INTO chat.notes VALUES "+rows[0])
	b.Run(alice, "UPDATE chat.notes SET body = CONCAT(body, '0 w40') WHERE id < '0020'")
	b.Run(root, "CREATE STORAGE safe TYPE filesystem WITH (uri = '"+t.TempDir()+"')")
	b.Complete("BACKUP DATABASE TO STORAGE safe")
	b.succeeds(b.DB.Settler().Convert(t.Context()))
	b.wantEntries("bob", textindex.Documents, 1)

	b.upgrade()
	b.Run(alice, "DELETE FROM chat.notes WHERE id < '0005'; UPDATE chat.notes SET body = 'w40 runs' WHERE id BETWEEN '0015' AND '0025'")
	const search = "SELECT LEFT(id, 4), MATCH (body) AGAINST ('w1 w40 ru*' IN BOOLEAN MODE) FROM "
	want := b.Rows(alice, search+"chat.notes")
	b.wantSound("chat.notes")
	b.succeeds(b.DB.Settler().Convert(t.Context()))
	b.wantEntries("alice", "w", 0)
	b.wantEntries("bob", textindex.Documents, 0)
	b.Want(alice, want, search+"chat.notes")
	b.wantSound("chat.notes")
	b.settle()
	b.wantRecent("alice", 0, 0)
	b.Complete("BACKUP DATABASE TO STORAGE safe INCREMENTAL")
	b.Complete("RESTORE NAMESPACE chat AS back FROM STORAGE safe")
	b.Want(alice, want, search+"back.notes")
	b.wantSound("back.notes")
}

// An edit is computed from a view, so rows change before it is applied.
func TestFullText_packsBesideWrites(t *testing.T) {
	t.Parallel()
	r := &searchRun{searchBench: openNotes(t), rand: rand.New(rand.NewPCG(5, 1)), models: [2]notesModel{{}, {}}}
	r.connect()
	var stop atomic.Bool
	stopped := make(chan error)
	go func() {
		var err error
		for err == nil && !stop.Load() {
			err = r.DB.Settler().Pack(t.Context(), fulltext.PackAll)
		}
		stopped <- err
	}()
	defer func() {
		stop.Store(true)
		r.succeeds(<-stopped)
	}()
	for i := range 300 {
		for _, word := range []string{"stale", "cat"} {
			r.Run(alice, "REPLACE INTO chat.notes (id, body) VALUES (?, ?)", 100+i, word)
		}
		r.models[0][100+i] = [2]string{"", "cat"}
		if r.write(0); i%30 == 0 {
			r.search(0)
		}
	}
	r.Want(alice, "", findNotes, "stale")
	r.wantSound("chat.notes")
}

func TestFullText_erasurePurgesSegmentsOfGroups(t *testing.T) {
	t.Parallel()
	b := openSearch(t, "CREATE NAMESPACE chat; CREATE TABLE chat.notes (id INT, sender TEXT, body TEXT, PRIMARY KEY (sender, id), "+
		"FULLTEXT words (body)) WITH (AUTHOR = 'sender')", engine.Options{}, packed)
	b.Run(root, "CREATE GROUP 'room'; ALTER GROUP 'room' ADD MEMBER 'alice'; ALTER GROUP 'room' ADD MEMBER 'bob'")
	const insert = "INSERT INTO chat.notes (id, body) VALUES (?, ?)"
	for i := range 40 {
		b.Run(inRoom(bob), insert, i, distinctWords(200))
	}
	b.Run(inRoom(alice), insert, 1, "cat")
	b.Run(inRoom(alice), insert, 2, "zzsecret") // the last word of a block is in its key
	b.pack()
	b.Run(inRoom(alice), "DELETE FROM chat.notes WHERE body = 'zzsecret'")
	b.pack()
	room := ident.UserID("\x01room")
	hasWord := func() bool {
		_, keys := b.entries(room, "")
		return strings.Contains(fmt.Sprintf("%s", keys), "zzsecret")
	}
	if !hasWord() {
		t.Fatal("the segment was rewritten for one deleted row")
	}
	if b.Complete("ERASE USER 'alice'"); hasWord() {
		t.Error("the index still has the word")
	}
	b.wantRecent(room, 0, 0)
	b.Want(inRoom(bob), "1", countNotes, "cat")
	b.wantSound("chat.notes")
}

func TestFullText_packedIndexKeepsLimits(t *testing.T) {
	t.Parallel()
	for code, o := range map[fault.Code]engine.Options{
		fault.RateLimitExceeded: {MemoryLimits: engine.MemoryLimits{User: 4 << 20}},
		fault.QuotaExceeded:     {UserLimits: limit.Limits{Bytes: 500_000, ChargeIndexes: true}},
	} {
		b := openSearch(t, notesWithTextKey, o, packed)
		b.Fails(alice, code, insertNote, "large", distinctWords(70_000))
		b.Run(alice, "INSERT INTO chat.notes VALUES ('large', 'cat'), ('small', 'cat')")
		b.Run(alice, appendToNote, distinctWords(45_000), "large")
		b.Run(alice, appendToNote, " dog", "small")
		b.settle()
		b.wantRecent("alice", 1, 1)
		b.Want(alice, "2", countNotes, "44999 dog")
		for range 6 { // each round needs the room that the previous one has freed
			b.Run(alice, "DELETE FROM chat.notes")
			b.pack()
			b.wantEntries("alice", "", 0)
			b.Run(alice, insertNote, "large", distinctWords(25_000))
			b.pack()
		}
	}
}
