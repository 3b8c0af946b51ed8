package row

import (
	"encoding/binary"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/serde"
	"github.com/kalamdb/kalamdb-go/commons/value"
)

// A large row in a run of appends is stored as an open record. That names the layout of its
// payload, so an append only has to add a piece, with its seq and text, to the end of the stored
// value. Parse joins the pieces, and no other code sees them.
//
// Each piece slows down reads a little. A record is therefore written anew once it has a piece for
// every bytesPerPiece of its size. That bounds the bytes that an append writes, on average, to its
// own plus bytesPerPiece, however large the row is.
const (
	bytesPerPiece = 512
	minOpenBytes  = 2 * bytesPerPiece
)

// Encode returns the stored form of next, which is prev with text appended. If suffix is not nil,
// adding it to the stored form of prev gives the same record. Releases before 0.4 can't read
// either.
//
// REQUIRES: next has the payload that Append made of prev.
func (t *Tail) Encode(prev, next Record, text []byte) (stored, suffix []byte) {
	const maxHeader = 48
	layout := t.layout(next.Schema)
	stored = make([]byte, 0, maxHeader+len(layout.Kinds)+len(next.Payload))
	if len(next.Payload) < minOpenBytes {
		return AppendRecord(stored, next), nil
	}
	stored = appendHeader(stored, &next, recordFormatOpen)
	stored = binary.AppendUvarint(stored, uint64(layout.At))
	stored = binary.AppendUvarint(stored, uint64(len(layout.Kinds)))
	for _, kind := range layout.Kinds {
		stored = append(stored, byte(kind))
	}
	stored = appendSized(stored, next.Payload)
	if prev.parts > 0 && prev.Run == next.Run && int(prev.parts) <= len(next.Payload)/bytesPerPiece {
		suffix = appendSized(binary.BigEndian.AppendUint64(nil, uint64(next.Seq)), text)
	}
	return stored, suffix
}

func appendSized(dst, b []byte) []byte {
	return append(binary.AppendUvarint(dst, uint64(len(b))), b...)
}

func cutSized(b []byte) (content, rest []byte, ok bool) {
	size, n := binary.Uvarint(b)
	if n <= 0 || size > uint64(len(b)-n) {
		return nil, nil, false
	}
	return b[n : n+int(size)], b[n+int(size):], true
}

// joinPieces replaces the body of an open record, which r has as its payload, by the row with all
// pieces. It returns false if the body is damaged.
func (r *Record) joinPieces() bool {
	at, n := binary.Uvarint(r.Payload)
	if n <= 0 || r.Deleted {
		return false
	}
	kindBytes, rest, ok := cutSized(r.Payload[n:])
	if !ok || at >= uint64(len(kindBytes)) {
		return false
	}
	r.parts = 1
	if r.Payload, rest, ok = cutSized(rest); !ok || len(rest) == 0 {
		return ok
	}
	kinds := make([]value.Kind, len(kindBytes))
	for i, b := range kindBytes {
		if kinds[i] = value.Kind(b); !kinds[i].Valid() {
			return false
		}
	}
	text, ok := r.readPieces(rest)
	if !ok {
		return false
	}
	payload, _, err := serde.ExtendText(r.Codec, r.Payload, kinds, int(at), text)
	r.Payload = payload
	return payload != nil && err == nil
}

// readPieces returns the text of some pieces, and gives r the seq of the last one.
func (r *Record) readPieces(pieces []byte) (text []byte, ok bool) {
	const seqBytes = 8
	text = make([]byte, 0, len(pieces))
	for len(pieces) > seqBytes {
		seq := binary.BigEndian.Uint64(pieces)
		piece, rest, ok := cutSized(pieces[seqBytes:])
		if !ok || seq <= uint64(r.Seq) || seq > uint64(clock.MaxSeq) {
			return nil, false
		}
		text = append(text, piece...)
		r.Seq, r.parts, pieces = clock.Seq(seq), r.parts+1, rest
	}
	return text, len(pieces) == 0
}
