package importer

import (
	"encoding/base64"
	"errors"
	"io"
	"os"

	"github.com/kalamdb/kalamdb-go/cli/importer/parquet"
	"github.com/kalamdb/kalamdb-go/commons/fault"
)

// parquetRows reads a Parquet file.
type parquetRows struct {
	file  *parquet.File
	name  string
	names []string
	row   int64
	rec   record
}

func openParquet(file *os.File, size int64, name string) (*parquetRows, error) {
	f, err := parquet.Open(file, size)
	if err != nil {
		return nil, fault.Wrap(fault.InvalidParameter, err, "%s is not a valid Parquet file: %v",
			name, err)
	}
	return &parquetRows{file: f, name: name, names: f.Names()}, nil
}

func (p *parquetRows) fields() []string { return p.names }
func (p *parquetRows) unit() string     { return "row" }

func (p *parquetRows) rewind() error {
	p.row = 0
	return p.file.Rewind()
}

func (p *parquetRows) next() (*record, error) {
	row, err := p.file.Next()
	if errors.Is(err, io.EOF) {
		return nil, io.EOF
	}
	p.row++
	if err != nil {
		return nil, fault.Wrap(fault.InvalidParameter, err, "%s: cannot read row %d: %v",
			p.name, p.row, err)
	}
	p.rec.line, p.rec.cells = p.row, p.rec.cells[:0]
	for _, v := range row {
		c := cell{v.Text, exact}
		if v.Null {
			c.form = null
		} else if v.Binary {
			c.form = binary
		}
		p.rec.cells = append(p.rec.cells, c)
	}
	return &p.rec, nil
}

func (p *parquetRows) head() []byte { return headCSV(p.names) }

func (p *parquetRows) appendRecord(dst []byte, r *record) []byte { return appendExact(dst, r) }

// appendExact writes a row of typed values as CSV, so that it can be corrected by hand.
func appendExact(dst []byte, r *record) []byte {
	cells := make([]cell, len(r.cells))
	for i, c := range r.cells {
		if c.form == binary {
			c.text = base64.StdEncoding.EncodeToString([]byte(c.text))
		}
		if c.form != null && (c.text == "" || nullWord(c.text)) {
			c.form = quoted
		}
		cells[i] = c
	}
	return appendCSV(dst, cells)
}
