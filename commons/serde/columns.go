package serde

import (
	"encoding/binary"
	"math/bits"

	"github.com/kalamdb/kalamdb-go/commons/value"
)

var _ ColumnDecoder = rowCodec{}

// DecodeColumns implements ColumnDecoder.
func (rowCodec) DecodeColumns(src []byte, kinds []value.Kind, want []int, dst []value.Value) error {
	return DecodeRowColumns(src, kinds, want, dst)
}

// DecodeRowColumns is [ColumnDecoder.DecodeColumns] of the [Row] codec, for loops over many
// rows that should not pay for finding the codec. It allocates only for strings.
func DecodeRowColumns(src []byte, kinds []value.Kind, want []int, dst []value.Value) error {
	if len(dst) != len(kinds) {
		return checkTarget(kinds, dst)
	}
	at := (len(kinds) + 7) / 8
	if len(src) < at || !bitmapFits(src[:at], len(kinds)) {
		return corruptRow(rowCodec{})
	}
	for i := uint(0); len(want) > 0; i++ {
		wanted := int(i) == want[0]
		if wanted {
			want = want[1:]
		}
		if src[i/8]>>(i%8)&1 != 0 {
			if wanted {
				dst[i] = value.NullValue
			}
			continue
		}
		// The column is a varint n, or size bytes, or a varint followed by that many bytes.
		k := kinds[i]
		n, size := uint64(0), uint64(widths[k])
		if size <= widthVarint {
			// A varint of up to 8 bytes is found and decoded without a loop.
			var word, ends uint64
			if len(src)-at >= 8 {
				word = binary.LittleEndian.Uint64(src[at:])
				ends = ^word & 0x8080808080808080
			}
			if ends&0x80 != 0 {
				n = word & 0x7F
				at++
			} else if ends != 0 {
				at += bits.TrailingZeros64(ends)/8 + 1
				if wanted || size == widthPrefixed {
					n = packVarint(word & (ends ^ (ends - 1)))
				}
			} else if n, at = uvarintAt(src, at); at < 0 {
				return corruptColumn(rowCodec{}, int(i), k)
			}
			if size == widthVarint {
				if wanted && !setInteger(&dst[i], k, n) {
					return corruptColumn(rowCodec{}, int(i), k)
				}
				continue
			}
			size = n
		} else {
			size -= widthFixed
		}
		if size > uint64(len(src)-at) || wanted && !setBytes(&dst[i], k, src[at:at+int(size)]) {
			return corruptColumn(rowCodec{}, int(i), k)
		}
		at += int(size)
	}
	return nil
}

// How a column's length is found.
const (
	widthPrefixed = iota // a varint holds the length
	widthVarint          // the column is a varint
	widthFixed           // plus the number of bytes
)

// widths is indexed by kind. It never changes.
var widths = func() (w [256]uint8) {
	for i := range w {
		k := value.Kind(i)
		if k.Valid() && (k.Form() == value.FormInt || k.Form() == value.FormUint) {
			w[k] = widthVarint
		}
	}
	w[value.Bool], w[value.UUID] = widthFixed+1, widthFixed+uuidLen
	w[value.Float32], w[value.Float64] = widthFixed+4, widthFixed+8
	return w
}()

// packVarint returns the number in the little-endian bytes of a varint.
func packVarint(n uint64) uint64 {
	n = n&0x007F007F007F007F | n&0x7F007F007F007F00>>1
	n = n&0x00003FFF00003FFF | n&0x3FFF00003FFF0000>>2
	return n&0x000000000FFFFFFF | n&0x0FFFFFFF00000000>>4
}

// uvarintAt decodes the varint at src[at:] and returns the position after it, or -1 if it is
// damaged.
func uvarintAt(src []byte, at int) (n uint64, next int) {
	n, size := binary.Uvarint(src[at:])
	if size <= 0 {
		return 0, -1
	}
	return n, at + size
}

// setInteger sets dst from a varint, and reports whether that is in the range of k.
func setInteger(dst *value.Value, k value.Kind, n uint64) bool {
	signed := int64(n>>1) ^ -int64(n&1) // zigzag
	var err error
	switch k {
	case value.Int64:
		*dst = value.NewBigInt(signed)
	case value.Uint8, value.Uint16, value.Uint32, value.Uint64, value.Enum:
		*dst, err = value.CheckedUint(k, n)
	default:
		*dst, err = value.CheckedInt(k, signed)
	}
	return err == nil
}

// setBytes sets dst from the bytes of a column, and reports whether they are valid. It
// copies nothing if dst already holds the same string.
func setBytes(dst *value.Value, k value.Kind, raw []byte) (ok bool) {
	switch k {
	case value.Bool:
		*dst = value.NewBool(raw[0] == 1)
		return raw[0] <= 1
	case value.Float32, value.Float64:
		r := compactReader{src: raw}
		*dst, ok = r.float(k)
		return ok
	}
	s := dst.Str()
	if s != string(raw) {
		s = string(raw)
	}
	*dst = value.NewString(k, s)
	return k != value.Embedding || dst.Check() == nil
}
