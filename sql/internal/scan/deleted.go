package scan

import (
	"bytes"
	"cmp"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/internal/textcache"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/row"
	"github.com/kalamdb/kalamdb-go/store/table"
)

// DeletedRuns remembers long runs of deleted rows, so that a scan can jump over them. Deleted rows
// stay in their place for days, and a table that is used as a queue has little else.
//
// A run states that at some seq, an owner had no row from one key up to another. Writes don't
// maintain it. A later reader shortens it to the first key that the owner's history has inserted
// since, which costs as much as those changes. It is safe for concurrent use.
type DeletedRuns struct {
	applied func(*store.View, ident.ShardID) (clock.Seq, error)
	runs    *textcache.Cache[runKey, deletedRun]
}

const (
	// minDeletedRun is how many deleted rows in a row a scan reads before it asks for their run.
	minDeletedRun = 128
	// deletedRunsBytes bounds the memory of all runs.
	deletedRunsBytes = 4 << 20
)

// runKey identifies a run by the key at which a scan has asked for it. TRUNCATE, a rewrite and a
// restore all make new partitions.
type runKey struct {
	partition store.PartitionID
	owner     ident.UserID
	start     string
	reverse   bool
}

type deletedRun struct {
	// bound is the Lo of the keys after the run, or their Hi in reverse.
	bound         []byte
	rows          int // about so many are in it
	seq           clock.Seq
	begun, erased clock.Seq // the history that seq belongs to
}

// NewDeletedRuns returns an empty cache. applied returns the seq up to which a view has the changes
// of a shard.
func NewDeletedRuns(applied func(*store.View, ident.ShardID) (clock.Seq, error)) *DeletedRuns {
	return &DeletedRuns{applied,
		textcache.New[runKey](textcache.Options[deletedRun]{Bytes: deletedRunsBytes})}
}

// Clear forgets all runs.
func (d *DeletedRuns) Clear() { d.runs.Clear() }

// skipDeleted moves the cursor, which is on a deleted row, past the run of such rows that follows.
func (c *Cursor) skipDeleted() error {
	d, f, tb, owner := c.source.DeletedRuns, c.frame, c.owner.Store, c.owner.Owner
	if d == nil || tb.Part.IsRemote() {
		return nil
	}
	view, key := f.Env.View, runKey{tb.Part.ID, owner, string(c.rows.PK()), c.spec.Reverse}
	seq, err1 := d.applied(view, c.spec.Table.Stored().ShardIn(f.Env.Layout(), owner))
	begun, err2 := tb.Begun(view)
	erased, err3 := tb.ErasedUpTo(view, owner)
	erasing, err4 := tb.Erasing(view, owner)
	floor, err5 := tb.HistoryFloor(view, owner)
	if err := cmp.Or(err1, err2, err3, err4, err5); err != nil || erasing {
		return err
	}
	run := deletedRun{bound: []byte(key.start), seq: seq, begun: begun, erased: erased}
	known, ok := d.runs.Get(key)
	if ok && known.begun == begun && known.erased == erased && floor <= known.seq && known.seq <= seq {
		if err := c.catchUp(&run, known); err != nil {
			return err
		}
	}
	if err := c.extendRun(&run); err != nil || run.rows < minDeletedRun {
		return err
	}
	if !ok || known.seq <= seq {
		d.runs.Put(f.Env.Caller, key, run)
	}
	c.rows.Seek(c.afterRun(&run))
	return nil
}

// afterRun returns the keys of the current span that follow a run.
func (c *Cursor) afterRun(run *deletedRun) table.Span {
	if c.spec.Reverse {
		return table.Span{Lo: c.span.Lo, Hi: run.bound, Reverse: true, Headers: c.spec.fromKeys}
	}
	return table.Span{Lo: run.bound, Hi: c.span.Hi, Headers: c.spec.fromKeys}
}

// catchUp extends an empty run to the part of a known one in which nothing has been inserted. It
// gives up if there are more changes than deleted rows.
func (c *Cursor) catchUp(run *deletedRun, known deletedRun) error {
	f, start, bound := c.frame, run.bound, known.bound
	changes := c.owner.Store.Changes(f.Ctx, f.Env.View, c.owner.Owner, known.seq)
	for n := 0; changes.Next(); n++ {
		if f.RowsRead++; n == known.rows || !f.Tick() {
			return changes.Close()
		}
		switch e := changes.Entry(); {
		case e.Op != row.Insert:
		case c.spec.Reverse && bytes.Compare(e.PK, start) < 0 && bytes.Compare(e.PK, bound) >= 0:
			bound = append(bytes.Clone(e.PK), 0)
		case !c.spec.Reverse && bytes.Compare(e.PK, start) > 0 && bytes.Compare(e.PK, bound) < 0:
			bound = bytes.Clone(e.PK)
		}
	}
	run.bound, run.rows = bound, known.rows
	return changes.Close()
}

// extendRun adds the deleted rows that follow a run in the current span. It uses a walk of its own,
// because the cursor's may leave out cold rows.
func (c *Cursor) extendRun(run *deletedRun) error {
	f := c.frame
	rows := c.owner.Store.Headers(f.Env.View, c.owner.Owner, c.afterRun(run))
	run.bound = bytes.Clone(run.bound) // the cache and the walk share it
	for rows.Next() && rows.Present().Deleted && f.Tick() {
		if run.bound = append(run.bound[:0], rows.PK()...); !c.spec.Reverse {
			run.bound = append(run.bound, 0)
		}
		run.rows++
		f.RowsRead++
	}
	return rows.Close()
}
