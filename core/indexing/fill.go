// Package indexing backfills a new index with the existing rows. Writes of rows keep their entries
// themselves, and core/statement/schema says from when on.
package indexing

import (
	"context"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/apply"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/core/internal/tables/rewrite"
	"github.com/kalamdb/kalamdb-go/core/remote"
	"github.com/kalamdb/kalamdb-go/core/replica"
	"github.com/kalamdb/kalamdb-go/core/system"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/row"
	"github.com/kalamdb/kalamdb-go/store/table"
)

// Pieces in which rows are filled in: how many rows one look at the store
// passes, and what one command holds at most.
const (
	fillLook  = 4096
	fillRows  = 512
	fillBytes = 256 << 10
)

// fillOf says which indexes of a table are being built: those of one schema version.
type fillOf struct {
	Table   ident.TableID       `json:"table"`
	Version ident.SchemaVersion `json:"version"`
}

// Parts are what a Filler works with.
type Parts struct {
	*system.Tables
	Catalog *catalog.Catalog
	Nodes   *remote.Nodes
	Cold    table.Cold // reads the cold rows of tables; nil where there are none
}

// Filler fills in indexes, each shard by the node that leads it. It is safe for concurrent use.
type Filler struct {
	Parts
	fills *remote.Func[fillOf, rewrite.Misfit]
}

// New returns a Filler, which other nodes may ask, too.
func New(p Parts) *Filler {
	f := &Filler{Parts: p}
	f.fills = remote.New(p.Nodes, "fill", f.shard)
	return f
}

// Fill adds the rows that were there before to the indexes of a table that are being built. The
// message of its error reveals no row.
func (f *Filler) Fill(ctx context.Context, t *ddl.Table) error {
	return f.fills.Each(ctx, t.ShardsIn(f.DB.Layout()), fillOf{t.ID, t.Version},
		func(_ ident.ShardID, m rewrite.Misfit) error {
			return fault.Wrap(m.Code, &m, "build an index of table %s", t.FullName())
		})
}

// shard fills in the rows of one shard, which this node leads.
func (f *Filler) shard(
	ctx context.Context, shard ident.ShardID, of fillOf, emit func(rewrite.Misfit) error,
) error {
	cat := f.Catalog.Snapshot()
	t, ok := cat.TableByID(of.Table)
	if !ok || t.Version != of.Version {
		return fault.New(fault.TransactionConflict,
			"the table changed while its index was being built")
	}
	w := &walk{Filler: f, t: t, cat: cat, shard: shard, emit: emit}
	w.next, w.end = row.RowSpace()
	for w.next != nil {
		if err := w.piece(ctx); err != nil {
			return err
		}
	}
	return nil
}

// walk fills in the rows of one shard, in the order of their keys.
type walk struct {
	*Filler
	t         *ddl.Table
	cat       *catalog.Snapshot
	shard     ident.ShardID
	emit      func(rewrite.Misfit) error
	next, end []byte // keys that are still to be looked at; next is nil at the end
	bytes     int    // of the piece so far
	reader    *row.Reader
	vals      []value.Value
}

// piece fills in some rows and moves next behind them.
func (w *walk) piece(ctx context.Context) error {
	c := &command.Command{Shard: w.shard, Clock: w.Clock.Now()}
	if err := w.collect(ctx, c); err != nil {
		return err
	}
	if len(c.Writes) == 0 {
		return ctx.Err()
	}
	out, err := replica.Propose(ctx, w.Log, c)
	switch {
	case err != nil:
		return err
	case out.Violated != nil:
		return w.reportDuplicate(out.Violated)
	}
	return out.Err
}

// collect adds to c what the next rows lack.
func (w *walk) collect(ctx context.Context, c *command.Command) error {
	part, ok := w.DB.Partition(w.t.Partition(w.shard))
	if !ok {
		return fault.New(fault.TransactionConflict,
			"table %s was dropped while its index was being built", w.t.FullName())
	}
	v := w.DB.View()
	defer v.Release()
	list, next, err := w.look(v, part)
	if err != nil {
		return err
	}
	w.next, w.bytes = next, 0
	for len(list) > 0 {
		n := 1
		for n < len(list) && list[n].user == list[0].user {
			n++
		}
		left, err := w.rows(ctx, c, v, table.Table{Part: part, Cold: w.Cold}, list[:n])
		if err != nil {
			return err
		}
		if list = list[n-left:]; w.bytes > fillBytes && len(list) > 0 {
			w.next = row.Key(list[0].user, list[0].pk)
			return nil
		}
	}
	return nil
}

// lacking is a row that is to be filled in.
type lacking struct {
	user ident.UserID
	pk   []byte
}

// look returns the next rows that are to be filled in, and the key behind them,
// nil at the end. A row of the present schema version was written when the indexes
// were kept already.
func (w *walk) look(v *store.View, part store.Partition) (
	list []lacking, next []byte, err error,
) {
	it := v.Scan(part, store.Range{Lo: w.next, Hi: w.end})
	defer it.Close()
	for n := 0; it.Next(); n++ {
		if n == fillLook || len(list) == fillRows {
			return list, append([]byte(nil), it.Key()...), nil
		}
		rec, err := row.ParseRecord(it.Value())
		if err != nil {
			return nil, nil, err
		}
		if rec.Deleted || rec.Schema >= w.t.Version {
			continue
		}
		user, pk, err := row.SplitKey(it.Key())
		if err != nil {
			return nil, nil, err
		}
		list = append(list, lacking{user, append([]byte(nil), pk...)})
	}
	return list, nil, it.Err()
}

// rows adds the writes that fill in rows of one user, whose cold ones are fetched
// together. left is how many wait for the next command, since this one is full.
func (w *walk) rows(ctx context.Context, c *command.Command, v *store.View, t table.Table,
	list []lacking,
) (left int, err error) {
	pks := make([][]byte, len(list))
	for i := range list {
		pks[i] = list[i].pk
	}
	rows := t.RowsByKey(ctx, v, list[0].user, pks, table.Need{})
	for left = len(list); w.bytes <= fillBytes && rows.Next(); left-- {
		if err := w.row(c, list[0].user, rows.PK(), rows.Record()); err != nil {
			_ = rows.Close() // the row's error comes first
			return left, err
		}
	}
	return left, rows.Close()
}

// row adds the write that fills in a row.
func (w *walk) row(
	c *command.Command, user ident.UserID, pk []byte, rec row.Record,
) (err error) {
	if w.reader == nil || !w.reader.Reads(rec) {
		if w.reader, err = w.cat.Reader(w.t, rec.Schema); err != nil {
			return err
		}
		w.vals = make([]value.Value, len(w.t.Columns))
	}
	if err := w.reader.Read(rec, w.vals); err != nil {
		return err
	}
	all, err := w.t.Entries(w.vals)
	if err != nil {
		return err
	}
	add := command.Write{Table: w.t.ID, Schema: w.t.Version, Op: command.Fill, User: user,
		Expect: rec.Seq, PK: append([]byte(nil), pk...)}
	for _, e := range all {
		if w.t.IndexByID(e.Index).Building {
			add.Add = append(add.Add, e)
			w.bytes += len(user) + len(pk) + len(e.Columns)
		}
	}
	c.Writes = append(c.Writes, add)
	return nil
}

// reportDuplicate emits the rows that a unique index does not accept. It also returns an error
// without them, because a caller of release 0.5 ignores what is emitted.
func (w *walk) reportDuplicate(v *apply.Violation) error {
	t, x := w.t, w.t.IndexByID(v.Index)
	if x == nil {
		return fault.New(fault.DuplicateKey, "two rows have the same values")
	}
	err := w.emit(rewrite.Misfit{Owner: v.User, Key: t.KeyText(v.Writer), Code: fault.DuplicateKey,
		Reason: rewrite.DuplicateReason(t.KeyText(v.Owner), t.EntryText(x, v.Columns), x)})
	if err != nil {
		return err
	}
	return fault.New(fault.DuplicateKey, "index %s of table %s can't be unique: two rows have the "+
		"same %s", x.Name, t.FullName(), strings.Join(t.IndexColumns(x), ", "))
}
