package owner

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"io"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/keyspace"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/cold"
	"github.com/kalamdb/kalamdb-go/core/internal/owners/ownerdata"
	"github.com/kalamdb/kalamdb-go/core/internal/tables/tabledef"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/store/segment"
	"github.com/kalamdb/kalamdb-go/store/table"
)

// tableExport reads the rows of one table for an export.
type tableExport struct {
	*Owners
	to      *ownerdata.Export
	t       *ddl.Table
	from    table.Table
	expired clock.Seq // fixed, so that every pass sees the same rows of a stream
}

// tableExports returns the tables in which the owner of an export may have rows.
func (o *Owners) tableExports(to *ownerdata.Export) (list []*tableExport, err error) {
	for _, t := range to.Catalog.All() {
		if !t.PerUser() || t.State != ddl.Ready || to.Author != "" && t.AuthorColumn() < 0 ||
			t.DBAOnly || !t.Grant(to.Grantee, ddl.SelectPrivilege).Allowed {
			continue
		}
		part, ok := o.part(t, to.Owner)
		if !ok {
			continue
		}
		from := table.Table{Part: part, Cold: o.Tier}
		has, err := from.HasOf(to.View, to.Owner)
		if err != nil {
			return nil, err
		}
		if has {
			expired := o.Guard.ExpiredBelow(o.Clock.Time(), t.TTL)
			list = append(list, &tableExport{o, to, t, from, expired})
		}
	}
	return list, nil
}

// Export implements ownerdata.Store.
func (s rowStore) Export(ctx context.Context, to *ownerdata.Export) error {
	tables, err := s.tableExports(to)
	for _, e := range tables {
		if err == nil {
			err = e.write(ctx)
		}
	}
	return err
}

func (e *tableExport) folder() string {
	return e.to.Folder + keyspace.NameElement(string(e.t.Namespace)) + "/"
}

// write adds the table's entries.
func (e *tableExport) write(ctx context.Context) error {
	if e.to.Author != "" { // leave out the tables in which the user wrote nothing
		err := e.each(ctx, func([]byte, clock.Seq, []value.Value) error { return errEnough })
		if !errors.Is(err, errEnough) {
			return err
		}
	}
	at := e.folder() + keyspace.NameElement(string(e.t.Name))
	plain := tabledef.Portable(e.t)
	definition := ddl.ShowCreate(plain)
	plain.Rules = nil // readers of the manifest expect one statement
	f := TableFile{Namespace: e.t.Namespace, Name: e.t.Name, Create: ddl.ShowCreate(plain),
		Standalone: ddl.ShowCreate(tabledef.Standalone(e.t)), NDJSON: at + ".ndjson"}
	err := e.to.Entry(f.NDJSON, true, func(w io.Writer) (err error) {
		f.Rows, err = e.ndjson(ctx, w)
		return err
	})
	if err == nil && f.Rows > 0 { // a segment can't be empty
		f.Parquet = at + ".parquet"
		err = e.to.Entry(f.Parquet, false, func(w io.Writer) error { return e.parquet(ctx, w) })
	}
	if err != nil {
		return err
	}
	m := manifestOf(e.to.Manifest)
	m.Tables = append(m.Tables, f)
	return e.to.Entry(at+".sql", true, ownerdata.Bytes([]byte(definition+";\n")))
}

type rowFunc func(pk []byte, seq clock.Seq, vals []value.Value) error

// each calls f with the rows to export, in key order.
func (e *tableExport) each(ctx context.Context, f rowFunc) error {
	return e.scan(ctx, func(pk []byte, seq clock.Seq, vals []value.Value) error {
		if !e.includes(vals) {
			return ctx.Err()
		}
		return f(pk, seq, vals)
	})
}

func (e *tableExport) includes(vals []value.Value) bool {
	return e.to.Author == "" || vals[e.t.AuthorColumn()] == text(string(e.to.Author))
}

// scan calls f with all rows of the owner.
func (e *tableExport) scan(ctx context.Context, f rowFunc) (err error) {
	rows := e.from.Scan(ctx, e.to.View, e.to.Owner, table.Span{})
	defer func() { err = errors.Join(err, rows.Close()) }()
	vals := make([]value.Value, len(e.t.Columns))
	for rows.Next() {
		rec := rows.Record()
		if rec.Deleted || rec.Seq < e.expired {
			continue
		}
		reader, err := e.to.Catalog.Reader(e.t, rec.Schema)
		if err == nil {
			err = reader.Read(rec, vals)
		}
		if err == nil {
			err = f(rows.PK(), rec.Seq, vals)
		}
		if err != nil {
			return err
		}
	}
	return rows.Err()
}

// ndjson writes the rows as JSON objects, and returns their number.
func (e *tableExport) ndjson(ctx context.Context, to io.Writer) (n int64, err error) {
	w := bufio.NewWriterSize(to, 64<<10)
	var line []byte
	err = e.each(ctx, func(_ []byte, _ clock.Seq, vals []value.Value) (err error) {
		line = line[:0]
		for i := range vals {
			c, sign := &e.t.Columns[i], byte(',')
			if c.ForIndex {
				continue
			}
			if len(line) == 0 {
				sign = '{'
			}
			line = append(value.AppendJSONString(append(line, sign), c.Shown()), ':')
			start := len(line)
			if line, err = value.AppendJSON(line, vals[i]); err != nil {
				return err
			}
			if vals[i].Kind() == value.JSON { // whose line ends stand between its tokens only
				oneLine(line[start:])
			}
			if e.to.Author != "" && c.Type.File && !vals[i].IsNull() {
				e.to.Referenced[vals[i].Str()] = true
			}
		}
		n++
		_, err = w.Write(append(line, '}', '\n'))
		return err
	})
	return n, errors.Join(err, w.Flush())
}

func oneLine(json []byte) {
	for i, c := range json {
		if c == '\n' || c == '\r' {
			json[i] = ' '
		}
	}
}

// parquet writes the rows as a segment.
func (e *tableExport) parquet(ctx context.Context, to io.Writer) error {
	// The hidden columns of indexes are left out, so that an import doesn't need the same indexes.
	declared := *e.t
	declared.Columns, declared.PrimaryKey = nil, nil
	for _, c := range e.t.Columns {
		if !c.ForIndex {
			declared.Columns = append(declared.Columns, c)
		}
	}
	for _, i := range e.t.PrimaryKey {
		declared.PrimaryKey = append(declared.PrimaryKey, declared.Column(e.t.Columns[i].Name))
	}
	w, err := segment.NewWriter(to, cold.Layout(&declared, e.to.Owner))
	if err != nil {
		return err
	}
	var row []value.Value
	err = e.each(ctx, func(pk []byte, seq clock.Seq, vals []value.Value) error {
		row = row[:0]
		for i, v := range vals {
			if !e.t.Columns[i].ForIndex {
				row = append(row, v)
			}
		}
		return w.Append(pk, seq, row)
	})
	if err != nil {
		return errors.Join(err, w.Settle())
	}
	_, err = w.Close()
	return err
}

// Export implements ownerdata.Store.
func (s fileStore) Export(ctx context.Context, to *ownerdata.Export) error {
	tables, err := s.tableExports(to)
	for _, e := range tables {
		if err == nil && e.t.ListsFiles() {
			err = e.contents(ctx)
		}
	}
	return err
}

// contents adds the files that a table of files lists.
func (e *tableExport) contents(ctx context.Context) error {
	return e.scan(ctx, func(_ []byte, _ clock.Seq, vals []value.Value) error {
		of := func(column string) value.Value { return vals[e.t.Column(column)] }
		uploading := of(ddl.FilePath).IsNull()
		if uploading || !e.includes(vals) && !e.to.Referenced[of(ddl.FileID).Str()] {
			return nil
		}
		f := ContentOf{Namespace: e.t.Namespace, ID: of(ddl.FileID).Str(), Path: of(ddl.FilePath).Str(),
			Size: of(ddl.FileSize).Int(), Sum: of(ddl.FileSum).Str(), Type: of(ddl.FileType).Str()}
		if m := of(ddl.FileMetadata); !m.IsNull() {
			f.Metadata = json.RawMessage(m.Str())
		}
		f.Entry = e.folder() + "files/" + f.Path
		r, err := e.Files.OpenContent(ctx, e.to.Owner, f.Sum)
		if err != nil {
			return err
		}
		m := manifestOf(e.to.Manifest)
		m.Files = append(m.Files, f)
		return e.to.Entry(f.Entry, false, func(w io.Writer) error {
			_, err := io.Copy(w, r.Verified())
			if fault.Is(err, fault.Corruption) {
				return fault.Wrap(fault.Corruption, err, "export file %s of namespace %s", f.ID, f.Namespace)
			}
			return err
		})
	})
}
