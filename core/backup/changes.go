package backup

import (
	"context"
	"encoding/binary"
	"errors"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/internal/storedstate"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/store/row"
	"github.com/kalamdb/kalamdb-go/store/table"
)

// An increment has the changes of rows one by one, so that a restore can stop between them. It does
// not care where rows are: what has moved to the cold tier since the base was hot in that.

// Flags of a change.
const (
	changeErased   = 1 // all that the owner had in the table up to the seq is gone
	changeRun      = 2 // text was appended several times; the record has all of it
	changeShipment = 4 // no change: those that follow came with the shipment that ends at the seq
	changeLogged   = 8 // the pack also has the change's entry, or it needs none

	// Items of the history, which eachChange leaves out.
	changeEntry   = 16 // the key is a change entry, and the record, if any, what it overwrote
	changeStart   = 32 // the key is a restored.History of the table
	changeRekeyed = 64 // the seq is that of the owner's table.RekeyedNote
	changeHistory = changeEntry | changeStart | changeRekeyed
)

// changeFrame collects changes of an owner's rows in a table.
type changeFrame struct {
	*taking
	table ident.TableID
	owner ident.UserID
	def   *ddl.Table
	from  table.Table
	buf   []byte
	runs  map[string]*run // by primary key: texts that grow
	files []kept          // contents that the changes in buf refer to
	ahead rowsAhead
	added bool // add was called
	err   error

	logged bool        // the entries of changes are added too
	last   table.Entry // that was added; its PK is not valid
}

// run is a text to which something was appended several times, with no other change of its row
// between. The last record has all of it, so what is kept of each change is how long it was.
type run struct {
	seq    clock.Seq
	column ident.ColumnID
	marks  []byte // seqs and lengths
}

func (f *changeFrame) change(c *table.Changes) error {
	e := c.Entry()
	if f.logged {
		if err := f.addEntry(e); err != nil {
			return err
		}
	}
	if e.Op == row.Append {
		if f.runs == nil {
			f.runs = make(map[string]*run)
		}
		r := f.runs[string(e.PK)]
		if r == nil || r.column != e.Piece.Column {
			if err := f.endRun(e.PK); err != nil {
				return err
			}
			r = &run{column: e.Piece.Column}
			f.runs[string(e.PK)] = r
		}
		r.seq = e.Seq
		r.marks = binary.AppendUvarint(r.marks, uint64(e.Seq))
		r.marks = binary.AppendUvarint(r.marks, uint64(e.Piece.Offset+e.Piece.Length))
		return nil
	}
	if err := f.endRun(e.PK); err != nil {
		return err
	}
	if f.owner == "" {
		if stale, err := f.isStaleCopy(f.table, f.from.Part, e.PK); stale || err != nil {
			return err
		}
	}
	after, err := f.after(c)
	if f.def.Kind == ddl.SystemTable && fault.Is(err, fault.Corruption) {
		return nil // an erasure has removed the version; a later change has what is left of it
	}
	if err != nil {
		return err
	}
	if f.leftNamespace(c, after) {
		f.add(0, e.Seq, e.PK,
			row.Record{Seq: e.Seq, Schema: after.Schema, Codec: after.Codec, Deleted: true}, nil)
		return f.err
	}
	return f.version(e.PK, after)
}

// leftNamespace reports whether a change may have moved a document, such as a webhook, from the
// backup's namespace to another. For the backup, that is a deletion.
func (f *changeFrame) leftNamespace(c *table.Changes, after *row.Record) bool {
	e := c.Entry()
	if f.Namespace == "" || f.def.Kind != ddl.SystemTable || e.Op != row.Update {
		return false
	}
	k := storedstate.OfDocument(f.table, f.owner, nameOf(string(e.PK)))
	if k == nil || k.Owner != storedstate.NamespaceField {
		return false
	}
	mayBelong := func(rec *row.Record) bool {
		ok, err := f.filter(f.def, f.owner, e.PK, rec)
		return ok || err != nil
	}
	before, _, err := c.Images() // an erasure may have removed the earlier version
	return !mayBelong(after) && (err != nil || mayBelong(before))
}

// version adds a version of a row, and for a file's row its content.
func (f *changeFrame) version(pk []byte, rec *row.Record) error {
	if ok, err := f.filter(f.def, f.owner, pk, rec); !ok || err != nil {
		return err
	}
	if err := f.addContent(rec); err != nil {
		return err
	}
	f.add(0, rec.Seq, pk, *rec, nil)
	return f.err
}

// addContent adds the content of a version, if it is that of a file.
func (f *changeFrame) addContent(rec *row.Record) error {
	if !f.def.ListsFiles() || rec.Deleted {
		return nil
	}
	sum, err := contentOf(f.def, rec, make([]value.Value, len(f.def.Columns)))
	if sum != "" {
		f.files = append(f.files, kept{f.owner, sum})
	}
	return err
}

// storeFiles uploads the contents of the files that were added.
func (f *changeFrame) storeFiles() error {
	files := f.files
	if f.files = nil; len(files) == 0 {
		return nil
	}
	return spread(f.ctx, giveAll(files), func(ctx context.Context, k kept) error {
		if err := f.content(ctx, f.def, k); !fault.Is(err, fault.NotFound) {
			return err
		}
		return nil // the content was replaced and swept; a restore names the file
	})
}

// endRun adds what was appended to a row.
func (f *changeFrame) endRun(pk []byte) error {
	r := f.runs[string(pk)]
	if r == nil {
		return nil
	}
	delete(f.runs, string(pk))
	rec, found, err := f.from.Get(f.ctx, f.view, f.owner, pk)
	if err == nil && rec.Seq != r.seq { // another change has ended the run
		var raw []byte
		raw, found, err = f.view.Get(f.from.Part, row.VersionKey(f.owner, pk, r.seq))
		if err == nil && found {
			rec, err = row.ParseRecord(raw)
		}
	}
	if err == nil && !found {
		err = fault.New(fault.Corruption,
			"the history of partition %s is missing the row version that text was appended to",
			f.from.Part.Name)
	}
	if err != nil {
		return err
	}
	rec.Run = r.column // a cold row does not keep it
	f.add(changeRun, r.seq, pk, rec, r.marks)
	return f.err
}

func (f *changeFrame) endRuns() error {
	for pk := range f.runs {
		if err := f.endRun([]byte(pk)); err != nil {
			return err
		}
	}
	return nil
}

// add adds a change: flags, seq, primary key, record, marks of a run.
func (f *changeFrame) add(flags byte, seq clock.Seq, pk []byte, rec row.Record, marks []byte) {
	if f.logged {
		flags |= changeLogged
	}
	f.buf = binary.AppendUvarint(append(f.buf, flags), uint64(seq))
	f.buf = appendBytes(f.buf, pk)
	if flags&changeErased == 0 {
		f.buf = appendBytes(f.buf, row.AppendRecord(nil, rec))
	}
	if flags&changeRun != 0 {
		f.buf = appendBytes(binary.AppendUvarint(f.buf, uint64(rec.Run)), marks)
	}
	f.rows.Add(1)
	f.added = true
	if len(f.buf) >= frameBytes {
		f.err = f.flush()
	}
}

func (f *changeFrame) flush() error {
	if len(f.buf) == 0 || f.err != nil {
		return f.err
	}
	if err := f.writing.take(f.ctx); err != nil {
		return err
	}
	defer f.writing.release()
	err := f.w.frame(spot{kind: frameChanges, table: f.table, key: []byte(f.owner)}, f.buf)
	f.buf = f.buf[:0]
	f.pace(f.ctx)
	return errors.Join(err, f.storeFiles(), f.ctx.Err())
}

// changed is a change as it is read again.
type changed struct {
	flags byte
	seq   clock.Seq
	pk    []byte
	rec   row.Record
	run   ident.ColumnID
	marks []byte
}

// at returns the row as it was at a seq: whether the change had happened by then, and of a text
// that has grown the part that was there.
func (c *changed) at(until clock.Seq, def *ddl.Table) (rec row.Record, ok bool, err error) {
	if c.seq <= until || c.flags&changeRun == 0 {
		return c.rec, c.seq <= until, nil
	}
	r, seq, length := fields{b: c.marks}, clock.Seq(0), 0
	for len(r.b) > 0 {
		at, n := clock.Seq(r.uint()), int(r.uint())
		if at > until || r.bad {
			break
		}
		seq, length = at, n
	}
	if seq == 0 {
		return rec, false, nil
	}
	if c.rec.Schema > def.Version {
		return rec, false, errLaterSchema(def)
	}
	old := c.rec
	old.Run = c.run
	rec, err = storable(def, old.Before(seq, length))
	return rec, err == nil, err
}

// storable encodes a result of row.Record.Before, which still has the text of the whole run.
func storable(def *ddl.Table, rec row.Record) (row.Record, error) {
	s, err := schemaOf(def, &rec)
	if err != nil {
		return rec, err
	}
	vals := make([]value.Value, len(s.IDs))
	if err := s.Decode(rec, vals); err != nil {
		return rec, err
	}
	rec = row.Record{Seq: rec.Seq, Schema: s.Version, Codec: s.Codec, Run: rec.Run}
	rec.Payload, err = s.Encode(vals)
	return rec, err
}

// eachChange calls f with the changes in a frame.
func (b *backup) eachChange(body []byte, f func(*changed) error) error {
	return b.eachItem(body, func(c *changed) error {
		if c.flags&changeHistory != 0 {
			return nil
		}
		return f(c)
	})
}

// eachItem is eachChange with the items of the history.
func (b *backup) eachItem(body []byte, f func(*changed) error) error {
	r := fields{b: body}
	for len(r.b) > 0 {
		c := changed{flags: r.byte(), seq: clock.Seq(r.uint()), pk: r.bytes()}
		if c.flags&changeShipment != 0 {
			if b.lastShipment != 0 && c.seq > b.lastShipment {
				break
			}
			continue
		}
		if c.flags&changeErased == 0 {
			raw := r.bytes()
			if r.bad {
				break
			}
			if err := c.rec.Parse(raw); err != nil && (len(raw) > 0 || c.flags&changeHistory == 0) {
				return err
			}
		}
		if c.flags&changeRun != 0 {
			c.run, c.marks = ident.ColumnID(r.uint()), r.bytes()
		}
		if r.bad {
			break
		}
		if err := f(&c); err != nil {
			return err
		}
	}
	if r.bad {
		return b.damaged("a change can't be decoded")
	}
	return nil
}
