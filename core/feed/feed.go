// Package feed reads a shard's changes in order, for flows and topics. It remembers nothing; its
// reader keeps a cursor.
package feed

import (
	"container/heap"
	"context"
	"errors"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/apply"
	"github.com/kalamdb/kalamdb-go/core/commit"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/row"
	"github.com/kalamdb/kalamdb-go/store/table"
)

// Change is one change of a row.
type Change struct {
	Table    *ddl.Table
	Owner    ident.UserID // "" in tables that are not per user
	Seq      clock.Seq
	Op       row.Op // Insert, Update, Delete or Append
	PK       []byte
	Old, New *row.Record // nil for what there was not, or is no more
	Origin   *row.Origin // nil unless the table had HISTORY
}

// Page is some of what has changed behind a cursor, in the order of seqs.
type Page struct {
	Changes []Change
	// Next is the cursor of the next page. It is that of this one when nothing is left.
	Next clock.Seq
	// Expired counts rows of streams that went before they were read.
	Expired int
}

// Reader reads changes. It is safe for concurrent use.
type Reader struct {
	DB      *store.DB
	Machine *apply.Machine
	Catalog *catalog.Catalog
	Cold    table.Cold // reads the cold rows of tables; nil where there are none
}

// names is how many names of the journal one page reads at least.
const names = 4096

// pageBytes is the size of its rows at which a page ends, however few changes it has.
const pageBytes = 4 << 20

// Read returns the next changes of a shard behind a cursor, limit at most, of the tables that are
// wanted. A page with fewer changes need not be the last.
// The cursor is any seq up to which the reader has had all changes. One that is too old is
// CURSOR_TOO_OLD.
func (r *Reader) Read(ctx context.Context, s ident.ShardID, from clock.Seq, limit int,
	wanted func(*ddl.Table) bool,
) (page Page, err error) {
	return r.ReadOf(ctx, s, from, limit, func(t *ddl.Table, _ ident.UserID) bool { return wanted(t) })
}

// ReadOf is Read for the rows of some owners only.
func (r *Reader) ReadOf(ctx context.Context, s ident.ShardID, from clock.Seq, limit int,
	wanted func(*ddl.Table, ident.UserID) bool,
) (page Page, err error) {
	j, err := r.Machine.Journal(s)
	if err != nil {
		return page, err
	}
	p, err := r.Machine.Partition(s)
	if err != nil {
		return page, err
	}
	v := r.DB.View()
	defer v.Release()
	if from, err = apply.Settled(v, p, from); err != nil {
		return page, err
	}
	cat := r.Catalog.Snapshot()
	told, err := j.ReadOf(ctx, v, from, names, func(p apply.Part) bool {
		t := Definition(cat, p.Table)
		return t != nil && wanted(t, p.Owner)
	})
	if err != nil {
		return page, err
	}
	page.Next = told.Next
	page.Expired = len(told.Expired)
	found := oldest{limit: limit}
	for _, p := range told.Changed {
		t := Definition(cat, p.Table)
		part, ok := r.DB.Partition(t.Partition(s))
		if !ok {
			continue // it was dropped
		}
		w := walk{t: t, owner: p.Owner, from: table.Table{Part: part, Cold: r.Cold}}
		if err := w.collect(ctx, v, from, told.Next, &found); err != nil {
			return page, err
		}
	}
	if found.full {
		page.Next = found.list[0].Seq
	}
	slices.SortFunc(found.list, func(a, b spot) int { return int(a.Seq - b.Seq) })
	for i, size := 0, 0; i < len(found.list); i++ {
		if size >= pageBytes {
			page.Next = found.list[i-1].Seq
			break
		}
		at := &found.list[i]
		c := Change{Table: at.t, Owner: at.owner, Seq: at.Seq}
		edited, err := c.Load(ctx, v, at.from, cat)
		if err != nil {
			return page, err
		}
		if visible, err := c.hideReplacedAuthor(v, p); err != nil {
			return page, err
		} else if visible && edited {
			page.Changes = append(page.Changes, c)
		}
		for _, image := range []*row.Record{c.Old, c.New} {
			if image != nil {
				size += len(image.Payload)
			}
		}
	}
	return page, nil
}

// hideReplacedAuthor handles a change that only put an alias in place of the row's author. An
// update loses the old id, which a reader might store again. If the author is in the primary key,
// the change is half of a move to the new key. That is not visible, since the row was neither
// deleted nor inserted.
func (c *Change) hideReplacedAuthor(v *store.View, shard store.Partition) (visible bool, _ error) {
	if _, ofGroup := c.Owner.Group(); !ofGroup || c.Table.Author == 0 {
		return true, nil
	}
	if replaced, err := commit.ReplacedAuthor(v, shard, c.Seq); err != nil || !replaced {
		return true, err
	}
	if c.Op == row.Insert || c.Op == row.Delete {
		return false, nil
	}
	c.Old = c.New
	return true, nil
}

// Definition returns a table, the stored system tables included; nil for one that was dropped.
func Definition(cat *catalog.Snapshot, id ident.TableID) *ddl.Table {
	if t, ok := cat.TableByID(id); ok {
		return t
	}
	if k := catalog.KeptByID(id); k != nil {
		return k.Table()
	}
	return nil
}

// walk is what an owner has in a table.
type walk struct {
	t     *ddl.Table
	owner ident.UserID
	from  table.Table
}

// spot is where a change is.
type spot struct {
	walk
	Seq clock.Seq
}

// collect adds the oldest changes, up to a seq.
func (w walk) collect(
	ctx context.Context, v *store.View, after, upTo clock.Seq, to *oldest,
) (err error) {
	if w.t.Restore != "" { // a reader that lags must not get the history that RESTORE TABLE brought
		begun, err := w.from.Begun(v)
		if err != nil {
			return err
		}
		after = max(after, begun)
	}
	changes := w.from.Changes(ctx, v, w.owner, after)
	defer func() { err = errors.Join(err, changes.Close()) }()
	for changes.Next() {
		e := changes.Entry()
		if e.Seq > upTo || !to.takes(e.Seq) {
			break
		}
		to.add(spot{w, e.Seq})
	}
	return changes.Err()
}

// Load reads the rest of a change whose Table, Owner and Seq are set. edited is false if the change
// is gone, or only gave vectors to columns with EMBED.
func (c *Change) Load(ctx context.Context, v *store.View, from table.Table, cat *catalog.Snapshot) (
	edited bool, err error,
) {
	changes := from.Changes(ctx, v, c.Owner, c.Seq-1)
	defer func() { err = errors.Join(err, changes.Close()) }()
	if !changes.Next() || changes.Entry().Seq != c.Seq {
		return false, changes.Err()
	}
	e := changes.Entry()
	c.Op, c.PK, c.Origin = e.Op, slices.Clone(e.PK), e.Origin
	c.Old, c.New, err = changes.Images()
	if c.Table.Kind == ddl.SystemTable && fault.Is(err, fault.Corruption) {
		return true, nil // an erasure has removed a version, and nobody is to hear of it
	} else if err != nil {
		return false, err
	}
	if c.New != nil && c.New.Deleted {
		c.New = nil
	}
	if c.Old != nil && c.Old.Deleted {
		c.Old = nil
	}
	filled, err := c.onlyFillsVectors(cat)
	return !filled, err
}

// oldest keeps the changes with the lowest seqs, limit at most, the highest of them first.
type oldest struct {
	limit int
	full  bool // some were left out
	list  []spot
}

// takes reports whether a change belongs to the list as it is now.
func (o *oldest) takes(seq clock.Seq) bool {
	if len(o.list) < o.limit || seq < o.list[0].Seq {
		return true
	}
	o.full = true
	return false
}

func (o *oldest) add(s spot) {
	heap.Push(o, s)
	if len(o.list) > o.limit {
		heap.Pop(o)
		o.full = true
	}
}

// Len implements heap.Interface, as the others do.
func (o *oldest) Len() int           { return len(o.list) }
func (o *oldest) Less(i, j int) bool { return o.list[i].Seq > o.list[j].Seq }
func (o *oldest) Swap(i, j int)      { o.list[i], o.list[j] = o.list[j], o.list[i] }

// Push adds a spot.
func (o *oldest) Push(x any) { o.list = append(o.list, x.(spot)) }

// Pop removes the last one.
func (o *oldest) Pop() any {
	n := len(o.list) - 1
	s := o.list[n]
	o.list = o.list[:n]
	return s
}
