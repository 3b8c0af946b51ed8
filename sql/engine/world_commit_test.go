package engine_test

import (
	"context"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/writeset"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/row"
	"github.com/kalamdb/kalamdb-go/store/table"
)

// stored returns the part of the store that has an owner's rows of a table.
func (w *world) stored(def *ddl.Table, owner ident.UserID) table.Table {
	w.t.Helper()
	part, ok := w.db.Partition(def.Partition(def.Shard(owner, w.db.Shards())))
	if !ok {
		w.t.Fatalf("no partition for %s", def.FullName())
	}
	return table.Table{Part: part}
}

// decode returns the values of a record, in the columns that def has.
func (w *world) decode(def *ddl.Table, rec row.Record) []value.Value {
	w.t.Helper()
	reader, err := w.snap.Reader(def, rec.Schema)
	w.must(err)
	vals := make([]value.Value, len(def.Columns))
	w.must(reader.Read(rec, vals))
	return vals
}

// settle reports whether what writes assume is true, and turns appends into updates.
func (w *world) settle(v *store.View, writes []writeset.Write) bool {
	w.t.Helper()
	for i := range writes {
		x := &writes[i]
		tab := w.stored(x.Table, x.User)
		rec, found, err := tab.Get(context.Background(), v, x.User, x.PK)
		w.must(err)
		if found = found && !rec.Deleted; found != (x.Op == row.Append) || found && !w.extend(x, rec) {
			return false
		}
		for _, e := range x.Entries {
			if !found && e.Unique {
				_, taken, err := tab.Owner(v, nil, x.User, e)
				if w.must(err); taken {
					return false
				}
			}
		}
	}
	return true
}

// extend turns an append into an update of the record, and reports whether it could.
func (w *world) extend(x *writeset.Write, rec row.Record) bool {
	w.t.Helper()
	payload, _, ok, err := x.Tail.Append(rec, x.Payload)
	if err != nil || !ok {
		return false
	}
	rec.Payload = payload
	vals := w.decode(x.Table, rec)
	x.Payload, err = x.Table.Schema().Encode(vals)
	w.must(err)
	x.Entries, err = x.Table.Entries(vals)
	w.must(err)
	x.Op, x.Expect, x.Tail = row.Update, rec.Seq, nil
	return true
}

// apply commits writes with their index entries, and checks what they expect of the stored rows.
func (w *world) apply(writes []writeset.Write) {
	w.t.Helper()
	var b store.Batch
	v := w.db.View()
	defer v.Release()
	for _, x := range writes {
		tab := w.stored(x.Table, x.User)
		rec, found, err := tab.Present(v, &b, x.User, x.PK)
		w.must(err)
		*w.seq++
		write := table.Write{User: x.User, PK: x.PK, Op: x.Op, Seq: *w.seq, Schema: x.Table.Version, Codec: x.Table.Codec}
		if x.Op != row.Delete {
			write.Payload = x.Payload
		}
		live := clock.Seq(0)
		if found {
			if write.Present = &rec; !rec.Deleted {
				live = rec.Seq
			}
		}
		if x.Expect != live {
			w.t.Fatalf("a write expects seq %d, the row has %d", x.Expect, live)
		}
		if live != 0 && len(x.Table.Indexes) > 0 {
			entries, err := x.Table.Entries(w.decode(x.Table, rec))
			w.must(err)
			for _, e := range entries {
				w.must(tab.RemoveEntry(v, &b, x.User, x.PK, e))
			}
		}
		for _, e := range x.Entries {
			tab.PutEntry(&b, x.User, x.PK, e)
		}
		_, err = tab.Stage(&b, write)
		w.must(err)
	}
	w.must(w.db.Commit(&b, false))
}
