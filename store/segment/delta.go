package segment

import (
	"encoding/binary"
	"errors"
	"slices"

	"github.com/apache/arrow-go/v18/parquet"
	"github.com/apache/arrow-go/v18/parquet/file"
)

// Scans of integer columns spend most of their time unpacking pages, which the library does
// through a general bit reader. This file decodes such pages straight from their bytes. The
// library still finds and decompresses them, and reads every other encoding.

var errPage = errors.New("a page of integers is truncated or malformed")

// deltaPages reads a column chunk of DELTA_BINARY_PACKED integers, one whole page at a time.
type deltaPages[T int32 | int64] struct {
	file.PageReader
	sought bool // the current page has not been read yet
}

func newDeltaPages[T int32 | int64](pages file.PageReader) pageSource[T] {
	return &deltaPages[T]{PageReader: pages}
}

// deltaEncoded reports whether deltaPages can read a column of a row group.
func deltaEncoded(r *file.RowGroupReader, column int) bool {
	chunk, err := r.MetaData().ColumnChunk(column)
	return err == nil && !chunk.HasDictionaryPage() &&
		slices.Contains(chunk.Encodings(), parquet.Encodings.DeltaBinaryPacked)
}

// SeekToRow moves to the page that starts at a row.
func (d *deltaPages[T]) SeekToRow(row int64) error {
	d.sought = true
	return d.SeekToPageWithRow(row)
}

// ReadBatchInPage reads the next page, which must have the given number of rows. defs is nil
// for a column that is never NULL, and is filled only if the page has a NULL.
func (d *deltaPages[T]) ReadBatchInPage(rows int64, vals []T, defs, _ []int16) (int64, int, error) {
	if !d.sought && !d.Next() {
		return 0, 0, d.Err()
	}
	d.sought = false
	page, ok := d.Page().(*file.DataPageV1)
	if !ok || int64(page.NumValues()) != rows ||
		parquet.Encoding(page.Encoding()) != parquet.Encodings.DeltaBinaryPacked {
		return 0, 0, errPage
	}
	data, present := page.Data(), int(rows)
	if defs != nil {
		if page.DefinitionLevelEncoding() != parquet.Encodings.RLE {
			return 0, 0, errPage
		}
		if data, present, ok = unpackLevels(data, defs[:rows]); !ok {
			return 0, 0, errPage
		}
	}
	if present > 0 && !unpackDeltas(data, vals[:present]) {
		return 0, 0, errPage
	}
	return rows, present, nil
}

// unpackLevels reads the one-bit definition levels at the start of a page, and returns the
// rest of the page and the number of values in it. If no row is NULL, defs may stay as it is.
//
// The levels follow their length in four bytes. They are runs, each after a varint: an even
// one is twice the number of repetitions of the next byte, and an odd one is twice the number
// of bytes with eight levels each, plus one.
func unpackLevels(data []byte, defs []int16) (rest []byte, present int, ok bool) {
	if len(data) < 4 || uint64(binary.LittleEndian.Uint32(data)) > uint64(len(data)-4) {
		return nil, 0, false
	}
	end := 4 + int(binary.LittleEndian.Uint32(data))
	data, rest = data[4:end], data[end:]
	for all := len(defs); len(defs) > 0; {
		header, size := binary.Uvarint(data)
		if size <= 0 || header < 2 || size == len(data) {
			return nil, 0, false
		}
		data = data[size:]
		count, n := header>>1, 0
		switch {
		case header&1 == 1 && count <= uint64(len(data)):
			n = min(8*int(count), len(defs))
			for i := range n {
				defs[i] = int16(data[i/8] >> (i % 8) & 1)
				present += int(defs[i])
			}
			data = data[count:]
		case header&1 == 1 || data[0] > levelPresent:
			return nil, 0, false
		default:
			n = int(min(count, uint64(len(defs))))
			if present += n * int(data[0]); present == all {
				return rest, present, true
			}
			for i := range n {
				defs[i] = int16(data[0])
			}
			data = data[1:]
		}
		defs = defs[n:]
	}
	return rest, present, true
}

// unpackDeltas fills dst, which is not empty, from DELTA_BINARY_PACKED data, and reports
// whether that holds exactly so many values.
//
// The header has the values of a block, the miniblocks of a block, the number of values and
// the first value. A block has its lowest difference, a bit width for each miniblock, and the
// miniblocks, which hold by how much each difference exceeds the lowest. Sums wrap around.
func unpackDeltas[T int32 | int64](data []byte, dst []T) bool {
	const maxBlock = 1 << 20
	var header [3]uint64
	for i := range header {
		n, size := binary.Uvarint(data)
		if size <= 0 {
			return false
		}
		header[i], data = n, data[size:]
	}
	block, minis := header[0], header[1]
	last, size := binary.Varint(data)
	if size <= 0 || header[2] != uint64(len(dst)) || block == 0 || block > maxBlock ||
		minis == 0 || minis > block || block%(32*minis) != 0 {
		return false
	}
	each := int(block / minis)
	dst[0], dst, data = T(last), dst[1:], data[size:]
	for len(dst) > 0 {
		lowest, size := binary.Varint(data)
		if size <= 0 || len(data)-size < int(minis) {
			return false
		}
		widths := data[size : size+int(minis)]
		data = data[size+len(widths):]
		for i := 0; i < len(widths) && len(dst) > 0; i++ {
			width, n := int(widths[i]), min(each, len(dst))
			if width > 64 || (n*width+7)/8 > len(data) {
				return false
			}
			last = unpackMiniblock(data, uint(width), lowest, last, dst[:n])
			data, dst = data[min(each*width/8, len(data)):], dst[n:]
		}
	}
	return true
}

// unpackMiniblock fills dst with the values that follow last, and returns the last of them.
// data holds at least their bits.
func unpackMiniblock[T int32 | int64](data []byte, width uint, lowest, last int64, dst []T) int64 {
	mask, bit := uint64(1)<<width-1, uint(0)
	if width <= 56 && uint(len(dst))*width/8+8 <= uint(len(data)) { // one load has each value
		for i := range dst {
			last += lowest + int64(binary.LittleEndian.Uint64(data[bit/8:bit/8+8])>>(bit%8)&mask)
			dst[i], bit = T(last), bit+width
		}
		return last
	}
	for i := range dst {
		var b [9]byte
		copy(b[:], data[bit/8:])
		n := binary.LittleEndian.Uint64(b[:])>>(bit%8) | uint64(b[8])<<(64-bit%8)
		last += lowest + int64(n&mask)
		dst[i], bit = T(last), bit+width
	}
	return last
}
