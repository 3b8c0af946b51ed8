package serde

import (
	"encoding/binary"
	"unicode/utf8"

	"github.com/kalamdb/kalamdb-go/commons/value"
)

// ExtendText returns a copy of an encoded row with text added to one of its columns, and the length
// that the column had. The copy is nil if the column does not hold text.
func ExtendText(id ID, src []byte, kinds []value.Kind, column int, text []byte) (
	extended []byte, length int, err error,
) {
	const growth = 8 // of the encoded length
	extended = make([]byte, 0, len(src)+len(text)+growth)
	if id == Row && utf8.Valid(text) {
		if start, at, end, ok := findText(src, kinds, column); ok {
			extended = binary.AppendUvarint(append(extended, src[:start]...), uint64(end-at+len(text)))
			return append(append(append(extended, src[at:end]...), text...), src[end:]...), end - at, nil
		}
	}
	codec, err := ByID(id)
	if err != nil {
		return nil, 0, err
	}
	vals := make([]value.Value, len(kinds))
	if err := codec.DecodeRow(src, kinds, vals); err != nil || vals[column].Kind() != value.Text {
		return nil, 0, err
	}
	length = len(vals[column].Str())
	vals[column] = value.NewText(vals[column].Str() + string(text))
	extended, err = codec.AppendRow(extended, kinds, vals)
	return extended, length, err
}

// findText returns where a column of the row codec starts, and where its text starts and ends. ok
// is false if it has no text, or the row is damaged.
func findText(src []byte, kinds []value.Kind, column int) (start, at, end int, ok bool) {
	r := compactReader{src: src, at: (len(kinds) + 7) / 8}
	if len(src) < r.at || kinds[column] != value.Text {
		return 0, 0, 0, false
	}
	for i, k := range kinds[:column+1] {
		switch start = r.at; {
		case src[i/8]&(1<<(i%8)) != 0:
			ok = i < column
		case k == value.Text:
			at, ok = r.bytes(k)
		default:
			_, ok = r.read(k)
		}
		if !ok {
			break
		}
	}
	return start, at, r.at, ok
}
