package importer

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"maps"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/internal/text/units"
)

// maxTold is how many rows that do not fit are told one by one.
const maxTold = 10

// check reads the whole file once: it settles how each column is written, counts the rows, and
// finds those that do not fit.
func (j *job) check(ctx context.Context) error {
	var misfits int64
	var prefix digest
	ahead := maps.Clone(j.state.Ahead)
	for {
		rec, err := j.source.next()
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return err
		}
		if j.total%1000 == 0 {
			if ctx.Err() != nil {
				return fault.From(ctx.Err())
			}
			j.progress(Stage{Rows: j.total})
		}
		if len(j.goal) < len(j.source.fields()) {
			known := len(j.goal)
			if err := j.resolve(); err != nil {
				return j.at(rec.line, err)
			}
			if c := firstRequired(j.goal[known:]); c != nil && j.total > 0 {
				misfits += j.total
				j.note("the rows before line %d have no value for required column %s",
					rec.line, c.name)
			}
		}
		if err := j.collectOwner(rec); err != nil {
			return err
		}
		if err := j.checkRecord(rec); err != nil {
			if misfits++; misfits <= maxTold {
				j.note("%v", err)
			}
		}
		if len(ahead) > 0 && j.total >= j.state.Rows {
			ahead.take(hashOf(rec))
		}
		prefix.add(rec)
		j.total++
		if j.total == j.state.Rows && j.state.Digest != "" && prefix.sum() != j.state.Digest {
			return j.state.changed(j.name)
		}
	}
	j.checked = prefix.sum()
	if j.total == 0 && j.FromTable != "" {
		j.note("%s has no rows of yours; import as the account that loaded it", j.name)
	}
	if j.total < j.state.Rows {
		return j.state.changed(j.name)
	}
	if len(ahead) > 0 {
		return j.errArrivedChanged(ahead)
	}
	if len(j.goal) < len(j.source.fields()) { // a header without rows
		if err := j.resolve(); err != nil {
			return err
		}
	}
	if err := j.checkSpellings(ctx); err != nil {
		return err
	}
	if misfits > 0 && j.SkipErrors == "" {
		return fault.New(fault.TypeMismatch, "nothing was imported into %s because of errors "+
			"in %d of %s; fix the errors, or skip invalid rows with --skip-errors FILE",
			j.Table, min(misfits, j.total), units.Count(j.total, "row"))
	}
	j.noteSkipped()
	return j.settle()
}

// firstRequired returns the first of the columns that every row must have a value for, or nil.
func firstRequired(columns []*column) *column {
	for _, c := range columns {
		if c != nil && !c.nullable && !c.hasDefault {
			return c
		}
	}
	return nil
}

// noteSkipped reports the parts of the file that are not imported although no flag excludes them.
func (j *job) noteSkipped() {
	var fields []string
	for i, field := range j.source.fields() {
		if j.goal[i] == nil && field != "" && !j.skips(field) && i != j.ownerField {
			fields = append(fields, field)
		}
	}
	if len(fields) > 0 {
		j.note("skipped fields that the server sets: %s", strings.Join(fields, ", "))
	}
	s, ok := j.source.(*sheet)
	if !ok {
		return
	}
	if s.titles.n > 0 {
		j.note("skipped %s above the header, starting at line %d",
			units.Count(s.titles.n, "line"), s.titles.first)
	}
	if s.emptyRows.n > 0 {
		j.note("skipped %s, starting at line %d; use --keep-empty-rows to import empty rows",
			units.Count(s.emptyRows.n, "empty row"), s.emptyRows.first)
	}
}

// at says where in the file an error came up.
func (j *job) at(line int64, err error) error {
	f := fault.From(err)
	return fault.New(f.Code, "%s %d: %s", j.source.unit(), line, f.Message)
}

// misfit is why a value does not go into its column.
type misfit struct {
	unit   string // of line: "line" or "row"
	line   int64
	column string
	text   string
	why    error
}

// Error implements error.
func (m *misfit) Error() string {
	why := fault.From(m.why).Message
	if m.column == "" {
		return fmt.Sprintf("%s %d %s", m.unit, m.line, why)
	}
	return fmt.Sprintf("%s %d, column %s: %q %s", m.unit, m.line, m.column,
		fault.Excerpt(m.text, excerptBytes), why)
}

// checkRecord returns the first misfit of a record, as a *misfit.
func (j *job) checkRecord(rec *record) error {
	if err := j.shape(rec); err != nil {
		return err
	}
	if _, err := j.ownerOf(rec); err != nil {
		return err
	}
	if err := j.checkCounter(rec); err != nil {
		return err
	}
	for i, x := range rec.cells {
		if c := j.goal[i]; c != nil {
			c.sawNull = c.sawNull || x.form == jsonNull
			if err := c.check(x, rec.line); err != nil {
				return &misfit{j.source.unit(), rec.line, c.name, x.text, err}
			}
		}
	}
	return nil
}

// shape checks that a record has as many values as the file has fields.
func (j *job) shape(rec *record) error {
	fields := j.source.fields()
	if len(rec.cells) != len(fields) {
		return &misfit{unit: j.source.unit(), line: rec.line, why: fault.New(fault.TypeMismatch,
			"has %s, but the header has %d; put quotes around values that contain a separator or "+
				"a line break", units.Count(len(rec.cells), "value"), len(fields))}
	}
	if s, ok := j.source.(*sheet); ok && s.isHeader(rec) {
		return &misfit{unit: j.source.unit(), line: rec.line,
			why: fault.New(fault.TypeMismatch, "repeats the header; remove it")}
	}
	for i, x := range rec.cells {
		if j.decoded && strings.ContainsRune(x.text, utf8.RuneError) {
			return &misfit{j.source.unit(), rec.line, fields[i], x.text, fault.New(fault.TypeMismatch,
				"contains a character that is invalid in this encoding; choose another encoding "+
					"with --encoding")}
		}
		if fields[i] == "" && j.goal[i] == nil && strings.TrimSpace(x.text) != "" && !j.skips("") {
			return &misfit{unit: j.source.unit(), line: rec.line, why: fault.New(fault.TypeMismatch,
				"has %q in column %d, which has no name in the header; skip it with --column =, "+
					"or import it with --column =NAME", fault.Excerpt(x.text, excerptBytes), i+1)}
		}
	}
	return nil
}

// settle decides what no value has decided, and which columns the INSERTs name.
func (j *job) settle() error {
	var separator byte
	if s, ok := j.source.(*sheet); ok {
		separator = s.lines.separator
		s.allQuoted = !s.bare && !s.bareHeader
	}
	for _, c := range j.table.columns {
		if slices.Contains(j.goal, c) {
			j.targets = append(j.targets, c)
		} else if !c.nullable && !c.hasDefault && j.total > 0 {
			return fault.New(fault.NotNullViolation,
				"column %s is required, but %s has no field for it; its fields are %s",
				c.name, j.name, strings.Join(j.source.fields(), ", "))
		}
	}
	if len(j.targets) == 0 && j.total > 0 {
		return fault.New(fault.ColumnNotFound, "no field of %s matches a column of %s",
			j.name, j.Table)
	}
	var clear ways // as columns are written that leave no doubt
	for _, c := range j.targets {
		if c.proven && c.ways == c.ways.first() {
			clear |= c.ways
		}
	}
	for _, c := range j.targets {
		why := c.settle(separator, clear)
		if why != nil && (j.SkipErrors == "" || c.ways != c.ways.first()) {
			return why // else the rows are left out when they come
		}
		if c.sawNull && c.kind == value.JSON && c.nullable && !c.jsonNull {
			j.note("null in column %s is read as NULL; use --json-null to store JSON's null", c.name)
		}
		if c.guided {
			j.note("column %s is ambiguous, so it uses the format of the other columns: %q is "+
				"read as %s", c.name, c.text, c.meaning())
		}
	}
	return nil
}

func (j *job) progress(s Stage) {
	if j.Progress == nil {
		return
	}
	s.Total, s.Bytes, s.Since = j.total, j.size, j.start
	if !s.Sending {
		s.Total = 0
	}
	j.Progress(s)
}

// digest tells whether the rows that were sent are still those of the file. It is to find
// mistakes, not forgeries.
type digest struct {
	sum32 uint32
	size  int64
	buf   []byte
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

func (d *digest) add(rec *record) {
	for _, x := range rec.cells {
		if x.form != absent { // a later record may add fields
			d.buf = append(append(d.buf, x.text...), 0)
		}
	}
	d.buf = append(d.buf, '\n')
	if len(d.buf) > 8<<10 {
		d.flush()
	}
}

func (d *digest) flush() {
	d.sum32 = crc32.Update(d.sum32, castagnoli, d.buf)
	d.size += int64(len(d.buf))
	d.buf = d.buf[:0]
}

func (d *digest) sum() string {
	d.flush()
	return fmt.Sprintf("%08x-%d", d.sum32, d.size)
}
