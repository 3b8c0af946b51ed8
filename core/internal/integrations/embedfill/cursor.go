package embedfill

import (
	"context"
	"fmt"
	"maps"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
)

const (
	cursorsName = "cursors"
	// saveInterval is how far a cursor advances before it is stored again. Storing it is itself a
	// change of the shard, which must not cause the next one.
	saveInterval = time.Minute
	// checkInterval is how often the cursors are computed.
	checkInterval = 2 * time.Second
)

// cursorDocument is the document of catalog.KeptEmbeddingCursors; see docs/format/catalogue.md.
// Up to its cursor, a column has no changes left to deal with.
type cursorDocument map[string]clock.Seq

// storedCursors is a shard's document as this node last wrote it.
type storedCursors struct {
	document cursorDocument
	seq      clock.Seq // of the document
	checked  time.Time
}

func (k columnKey) name() string { return fmt.Sprintf("%d.%d", k.table, k.column) }

func (f *Filler) loadCursors(shard ident.ShardID) (document cursorDocument, err error) {
	_, err = f.Tables.On(shard).Get(catalog.KeptEmbeddingCursors, cursorsName, &document)
	return document, err
}

// safeCursor returns the seq from which the journal leads to all remaining work. There is none
// until the rows of a scan have been filled.
func (c *column) safeCursor() (cursor clock.Seq, ok bool) {
	cursor = c.cursor
	for _, q := range c.owners {
		if q.scanning || q.skipped.scanned {
			return 0, false
		}
		if q.skipped.first != 0 {
			cursor = min(cursor, q.skipped.first-1)
		}
		if q.hasChanges {
			cursor = min(cursor, q.cursor)
		}
		for _, p := range q.pending {
			if p.scanned {
				return 0, false
			}
			cursor = min(cursor, p.seq-1)
		}
	}
	return cursor, c.nextOwner == nil
}

// saveCursors stores the cursors that have advanced. A failure only means more work for the next
// leader.
func (f *Filler) saveCursors(ctx context.Context) {
	if len(f.columns) == 0 {
		return
	}
	byShard := make(map[ident.ShardID][]*column)
	for key, c := range f.columns {
		byShard[key.shard] = append(byShard[key.shard], c)
	}
	for shard, columns := range byShard {
		if f.cursors[shard] == nil {
			f.cursors[shard] = new(storedCursors)
		}
		if stored := f.cursors[shard]; f.now().Sub(stored.checked).Abs() >= checkInterval {
			stored.checked = f.now()
			if err := f.saveShard(ctx, shard, columns, stored); err != nil {
				columns[0].reportError(ctx, err)
			}
		}
	}
}

func (f *Filler) saveShard(
	ctx context.Context, shard ident.ShardID, columns []*column, stored *storedCursors,
) error {
	next := make(cursorDocument)
	for _, c := range columns {
		if !c.started { // it has yet to read its cursor
			return nil
		}
		if cursor, ok := c.safeCursor(); ok {
			next[c.key.name()] = cursor
		}
	}
	if maps.EqualFunc(stored.document, next, func(old, cursor clock.Seq) bool {
		return cursor <= stored.seq || cursor.Time().Sub(old.Time()) < saveInterval
	}) {
		return nil
	}
	tables := f.Tables.On(shard)
	seq, err := tables.Get(catalog.KeptEmbeddingCursors, cursorsName, new(cursorDocument))
	if err != nil {
		return err
	}
	write, err := catalog.KeptEmbeddingCursors.Put(cursorsName, next, seq)
	if err != nil {
		return err
	}
	out, err := tables.Commit(ctx, nil, write)
	if err == nil {
		stored.document, stored.seq = next, out.Seq
	}
	return err
}
