package owner

import (
	"cmp"
	"context"
	"crypto/rand"
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	names "github.com/kalamdb/kalamdb-go/commons/system"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/exec"
	"github.com/kalamdb/kalamdb-go/core/internal/owners/ownerdata"
	"github.com/kalamdb/kalamdb-go/core/internal/tables/tabledef"
	"github.com/kalamdb/kalamdb-go/internal/records/importmark"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/store/segment"
)

// tableImport loads the rows of one table.
type tableImport struct {
	*Owners
	from    *ownerdata.Import
	entry   string
	t       *ddl.Table
	file    *segment.File
	columns []int             // of t, for each column of the file
	key     []int             // columns of the file that are the primary key
	aliases map[string]string // of the authors seen so far
	present []bool            // for each row, whether the owner has it already; set by check
	rounded int64             // the values that the last call of each has rounded

	links   []*ddl.Link                // the foreign keys of t
	parents map[*ddl.Link]*tableImport // for those whose parent is in the archive
	cyclic  bool                       // t is written without checking its keys; see parentsFirst
}

// Import implements ownerdata.Store.
func (s rowStore) Import(ctx context.Context, from *ownerdata.Import) (
	steps []ownerdata.Step, err error,
) {
	seen := make(map[ident.TableID]bool)
	var tables []*tableImport
	for _, f := range manifestOf(from.Manifest).Tables {
		m := &tableImport{Owners: s.Owners, from: from, aliases: make(map[string]string)}
		if err := m.open(ctx, &f); err != nil {
			return nil, err
		}
		if m.t == nil {
			continue
		}
		if seen[m.t.ID] {
			return nil, ownerdata.Invalid("it lists the table %s twice", m.t.FullName())
		}
		seen[m.t.ID] = true
		tables = append(tables, m)
	}
	for _, m := range parentsFirst(tables) {
		steps = append(steps,
			ownerdata.Step{Phase: ownerdata.AddRows, Check: m.check, Apply: m.insert, Undo: m.remove})
	}
	nothing := func(context.Context) error { return nil }
	for _, m := range tables { // once all are checked, or loaded
		step := ownerdata.Step{Phase: ownerdata.AddRows, Check: m.checkParents, Apply: nothing,
			Undo: nothing}
		if m.cyclic {
			step.Apply = m.verifyParents
		}
		steps = append(steps, step)
	}
	return steps, nil
}

// open matches a table of the archive with the server's. It leaves m.t nil if there is nothing to
// load.
func (m *tableImport) open(ctx context.Context, f *TableFile) error {
	if f.Parquet == "" && f.Rows == 0 {
		return nil
	}
	content, err := m.from.Archive.Open(f.Parquet)
	if err != nil {
		return err
	}
	if m.file, err = segment.Open(ctx, content, content.Size(), f.Parquet); err != nil {
		return err
	}
	if m.entry = f.Parquet; m.file.NumRows() != f.Rows {
		return ownerdata.Invalid("%.200s has %d rows, but the manifest lists %d", f.Parquet,
			m.file.NumRows(), f.Rows)
	}
	layout := m.file.Layout()
	for i := range layout.Columns {
		if f.Name == ddl.FilesTable && layout.Columns[i].Name == ddl.FileUploaded {
			return nil // the server's table of files, not a user's of that name: files bring their rows
		}
	}
	if m.t, err = m.Catalog.Snapshot().Table(f.Namespace, string(f.Name)); err != nil {
		return fault.Wrap(fault.CodeOf(err), err, "create the table first; %s.sql in the export "+
			"has the statement", strings.TrimSuffix(f.NDJSON, ".ndjson"))
	}
	if m.t.DBAOnly {
		return fault.New(fault.PermissionDenied, "%s is a restored copy on this server, so nothing can "+
			"be imported into it; ask a dba to drop it", m.t.FullName())
	}
	if !m.t.PerUser() {
		return fault.New(fault.InvalidParameter, "%s is a %s table on this server, but the "+
			"export has per-user rows for it; rename the table, or import into another server",
			m.t.FullName(), m.t.Kind)
	}
	return m.matchColumns(layout)
}

func (m *tableImport) matchColumns(layout *segment.Layout) error {
	for i := range layout.Columns {
		name := layout.Columns[i].Name
		c := m.t.Column(name)
		if c < 0 {
			return fault.New(fault.ColumnNotFound,
				"table %s is missing the exported column %s; add the column first",
				m.t.FullName(), name)
		}
		// The layout has no FILE type, so fileCheck verifies each value.
		to := m.t.Columns[c].Type
		from := ddl.Type{Kind: layout.Schema.Kinds[i], File: to.File}
		if !tabledef.Convertible(from, to) && !m.recomputes(c) {
			return fault.New(fault.TypeMismatch,
				"column %s of table %s has type %s, but %s in the export; change the column's type first",
				name, m.t.FullName(), m.t.Columns[c].Type.SQL(), layout.Schema.Kinds[i])
		}
		m.columns = append(m.columns, c)
	}
	if m.key = m.inFile(m.t.PrimaryKey); m.key == nil {
		return fault.New(fault.ColumnNotFound, "the export is missing a primary key column of "+
			"table %s; create the table with the statement in the export", m.t.FullName())
	}
	return nil
}

// inFile returns the positions in the file of columns of the table, or nil if one is missing.
func (m *tableImport) inFile(columns []int) (list []int) {
	for _, c := range columns {
		list = append(list, slices.Index(m.columns, c))
	}
	if slices.Contains(list, -1) {
		return nil
	}
	return list
}

// Limits of one statement.
const (
	batchRows  = 200
	batchBytes = 1 << 20
)

// each calls f with batches of the rows as they are to be stored.
func (m *tableImport) each(ctx context.Context, f func(rows [][]value.Value) error) error {
	s := m.file.Scan(nil, segment.Prune{})
	defer s.Close()
	var rows [][]value.Value
	size := 0
	m.rounded = 0
	for s.Next(ctx) {
		b := s.Batch()
		for i := range b.Len() {
			vals := make([]value.Value, len(m.columns))
			b.Row(i, vals)
			if err := m.convert(vals); err != nil {
				return err
			}
			if err := m.translate(vals); err != nil {
				return err
			}
			if rows, size = append(rows, vals), size+sizeOf(vals); len(rows) < batchRows &&
				size < batchBytes {
				continue
			}
			if err := f(rows); err != nil {
				return err
			}
			rows, size = rows[:0], 0
		}
	}
	if err := s.Err(); err != nil || len(rows) == 0 {
		return err
	}
	return f(rows)
}

// sizeOf returns a lower bound for the stored size of a row.
func sizeOf(vals []value.Value) (n int) {
	for _, v := range vals {
		if k := v.Kind(); k == value.Text || k == value.Bytes || k == value.JSON {
			n += len(v.Str())
		}
	}
	return n
}

// translate replaces the ids of files with the ids that they get here, and, in a group's rows, an
// author who was erased or replaced after the export with their alias.
func (m *tableImport) translate(vals []value.Value) (err error) {
	m.adoptAuthor(vals)
	_, ofGroup := m.from.Owner.Group()
	for i, c := range m.columns {
		switch {
		case vals[i].IsNull():
		case m.t.Columns[c].Type.File:
			if id := m.from.FileIDs[m.fileID(vals[i])]; id != "" {
				vals[i] = text(id)
			}
		case ofGroup && c == m.t.AuthorColumn():
			author := vals[i].Str()
			if m.aliases[author] == "" {
				if m.aliases[author], err = m.aliasOf(author); err != nil {
					return err
				}
			}
			vals[i] = text(m.aliases[author])
		}
	}
	return nil
}

func (m *tableImport) fileID(v value.Value) ownerdata.FileID {
	return ownerdata.FileID{Namespace: m.t.Namespace, ID: v.Str()}
}

// check finds the rows that the owner has already, and verifies that the others can be inserted.
func (m *tableImport) check(ctx context.Context) error {
	if err := cmp.Or(m.from.Archive.Verify(m.entry), m.checkReadable(ctx)); err != nil {
		return err
	}
	checkUnique, checkFiles := m.uniqueCheck(), m.fileCheck(ctx)
	return m.each(ctx, func(rows [][]value.Value) error {
		stored, err := m.lookUp(ctx, rows)
		if err != nil {
			return err
		}
		var missing [][]value.Value
		for _, r := range rows {
			if err := checkUnique(r); err != nil {
				return err
			}
			old, ok := stored[m.keyOf(r, m.key)]
			if m.present = append(m.present, ok); ok && !m.sameRow(old.vals, r) {
				return m.errDifferentRow(r)
			}
			if ok {
				continue
			}
			if err := cmp.Or(m.checkAuthor(r), checkFiles(r)); err != nil {
				return err
			}
			missing = append(missing, m.sign(r))
			m.from.Growth.Rows++
			m.from.Growth.Bytes += int64(sizeOf(r))
		}
		return m.tryInsert(ctx, missing)
	})
}

func (m *tableImport) errDifferentRow(row []value.Value) error {
	return fault.New(fault.DuplicateKey, "table %s already has a different row with the key %s; "+
		"delete that row, or import as another user", m.t.FullName(), shown(row, m.key))
}

// fileCheck returns a function that verifies that the files of a row are in the archive, or are
// the owner's already.
func (m *tableImport) fileCheck(ctx context.Context) func(row []value.Value) error {
	return func(row []value.Value) error {
		for i, c := range m.columns {
			if !m.t.Columns[c].Type.File || row[i].IsNull() || m.from.FileIDs[m.fileID(row[i])] != "" {
				continue
			}
			found, err := m.hasFile(ctx, m.from.Owner, m.fileID(row[i]))
			if err != nil {
				return err
			}
			if !found {
				return fault.New(fault.FileNotFound, "the row of table %s with the key %s refers to the "+
					"file %.100q, which is not in the export", m.t.FullName(), shown(row, m.key), row[i].Str())
			}
		}
		return nil
	}
}

// tryInsert inserts rows in a transaction that it rolls back, which checks all constraints.
func (m *tableImport) tryInsert(ctx context.Context, rows [][]value.Value) error {
	if len(rows) == 0 {
		return nil
	}
	req := exec.Request{Batch: []exec.Query{{SQL: "BEGIN"}, m.insertOf(rows), {SQL: "ROLLBACK"}}}
	req.SkipForeignKeys = true // the parents are not stored yet; see checkParents
	req.LongKeys = m.from.LongKeys
	err := m.Run(ctx, importer(m.from), req, func(*exec.Result) error { return nil })
	// These two come after the constraints: the files are not stored yet, and the real INSERT is
	// not subject to the limits of a transaction.
	if err == nil || fault.Is(err, fault.FileNotFound) || fault.Is(err, fault.PayloadTooLarge) {
		return nil
	}
	return fault.Wrap(fault.CodeOf(err), err, "table %s rejects a row of the export", m.t.FullName())
}

func (m *tableImport) insert(ctx context.Context) error {
	present := m.present
	err := m.each(ctx, func(rows [][]value.Value) error {
		var missing [][]value.Value
		for i, r := range rows {
			if !present[i] {
				missing = append(missing, m.sign(r))
			}
		}
		present = present[len(rows):]
		if err := m.checkNotMigrated(); err != nil {
			return err
		}
		// The INSERT may have waited for a migration, so this is checked again.
		if err := cmp.Or(m.insertMissing(ctx, missing), m.checkNotMigrated()); err != nil {
			return err
		}
		return m.from.Progress(int64(len(rows)), 0, 0)
	})
	if err != nil {
		return err
	}
	m.from.Rounded += m.rounded
	if m.t.Retain != 0 && len(m.present) > 0 {
		m.from.Expiring = append(m.from.Expiring, m.t.FullName())
	}
	export := manifestOf(m.from.Manifest)
	if (export.Migrating || m.t.LockedAt.After(export.At)) && slices.Contains(m.present, false) {
		m.from.Migrated = append(m.from.Migrated, m.t.FullName())
	}
	return m.from.Progress(0, 1, 0)
}

// checkNotMigrated stops an import of which only the first rows would get a migration's fill.
func (m *tableImport) checkNotMigrated() error {
	now, err := m.Catalog.Snapshot().Table(m.t.Namespace, string(m.t.Name))
	if err != nil || now.LockedAt.Equal(m.t.LockedAt) {
		return err
	}
	return fault.New(fault.InvalidParameter, "a migration of table %s has begun during the import; "+
		"delete the imported rows that remain, and import again when it has ended", m.t.FullName())
}

// insertMissing inserts rows that check has not found. A flow that reacts to earlier rows of the
// import may have written some of them since, which is no conflict if they are identical.
func (m *tableImport) insertMissing(ctx context.Context, rows [][]value.Value) error {
	for len(rows) > 0 {
		q := m.insertOf(rows)
		req := exec.Request{SQL: q.SQL, Params: q.Params, SkipForeignKeys: m.cyclic,
			RequestID: rand.Text(), Depth: importmark.Owner, LongKeys: m.from.LongKeys}
		refusal := m.Run(ctx, importer(m.from), req, func(*exec.Result) error { return nil })
		if !fault.Is(refusal, fault.DuplicateKey) {
			return refusal
		}
		stored, err := m.lookUp(ctx, rows)
		if err != nil {
			return err
		}
		var missing [][]value.Value
		for _, r := range rows {
			if old, ok := stored[m.keyOf(r, m.key)]; !ok {
				missing = append(missing, r)
			} else if !m.sameRow(old.vals, r) {
				return m.errDifferentRow(r)
			}
		}
		if len(missing) == len(rows) { // another unique key is taken
			return refusal
		}
		rows = missing
	}
	return nil
}

// remove deletes the rows that the import has written, unless they were changed since.
func (m *tableImport) remove(ctx context.Context) error {
	return m.each(ctx, func(rows [][]value.Value) error {
		stored, err := m.lookUp(ctx, rows)
		if fault.Is(err, fault.TableNotFound) { // it was dropped, with the rows
			return nil
		}
		rows = slices.DeleteFunc(rows, func(r []value.Value) bool {
			now := stored[m.keyOf(r, m.key)]
			return now.seq <= m.from.Began || !m.sameRow(now.vals, r)
		})
		if err != nil || len(rows) == 0 {
			return err
		}
		where, params := m.whereKeys(rows)
		return m.Run(ctx, As(m.from.Owner), exec.Request{
			SQL: "DELETE FROM " + nameOf(m.t) + " WHERE " + where, Params: params,
			SkipForeignKeys: m.cyclic,
		}, func(*exec.Result) error { return nil })
	})
}

type storedRow struct {
	seq  clock.Seq
	vals []value.Value
}

// lookUp returns the owner's rows that have the keys of rows, by keyOf.
func (m *tableImport) lookUp(ctx context.Context, rows [][]value.Value) (
	map[string]storedRow, error,
) {
	where, params := m.whereKeys(rows)
	found, err := m.query(ctx, m.from.Owner,
		"SELECT "+names.ColSeq+", "+m.names(nil)+" FROM "+nameOf(m.t)+" WHERE "+where, params...)
	stored := make(map[string]storedRow, len(found.Rows))
	for _, r := range found.Rows {
		stored[m.keyOf(r[1:], m.key)] = storedRow{clock.Seq(r[0].Int()), r[1:]}
	}
	return stored, err
}
