// Package textblock stores the postings of a packed full-text index in compressed blocks. It has no
// goroutines. See docs/format/text-index.md and ADR 0108.
//
// A write stores one recent entry for its row, which overrides whatever else the index has for that
// primary key. Recent entries are later moved into segments, which never change. An owner's
// directory lists the segments, and the rows in them that are out of date.
package textblock

import (
	"encoding/binary"
	"math"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
)

// ErrDamaged is the error of a key or value that can't be parsed.
var ErrDamaged = fault.New(fault.Corruption, "an entry of a FULLTEXT index is damaged or has a "+
	"newer format; drop the index and create it again")

const recentBit = 1 << 31

// RecentIndex returns the number under which the recent entries of an index are stored. They have
// their own range of keys, so finding them does not visit the owners who have none.
func RecentIndex(x ident.IndexID) ident.IndexID { return x | recentBit }

// IsRecent reports whether x is a result of [RecentIndex].
func IsRecent(x ident.IndexID) bool { return x&recentBit != 0 }

// MainIndex reverses [RecentIndex], and returns any other number unchanged.
func MainIndex(x ident.IndexID) ident.IndexID { return x &^ recentBit }

// The values of recent entries. The key of one is its row's primary key.
const (
	wordsKind = 1 // followed by the row's words
	// Deleted says that the row does not exist.
	Deleted = "\x02"
	// Pending says that the row, if it exists, must be read to know its words.
	Pending = "\x03"
	// Outdated is stored under the empty key while an owner's segments have outdated rows.
	Outdated = "\x04"
)

// formMark starts the key of an unstemmed word (see textsearch.KeyCount). Here it follows the word
// instead, which then shares a prefix with its stem.
const formMark = "\x01"

// AppendWord appends the word under which a key of the analyzer is stored.
func AppendWord(dst []byte, key string) []byte {
	if form, ok := strings.CutPrefix(key, formMark); ok {
		return append(append(dst, form...), formMark...)
	}
	return append(dst, key...)
}

// KeyOf reverses [AppendWord].
func KeyOf(word []byte) string {
	if n := len(word) - 1; n >= 0 && word[n] == formMark[0] {
		return formMark + string(word[:n])
	}
	return string(word)
}

// StartRecent appends the start of the recent entry of a row with a length in words.
func StartRecent(dst []byte, length int) []byte {
	return binary.AppendUvarint(append(dst, wordsKind), uint64(length))
}

// AppendRecent adds a key of the analyzer to a recent entry. Each key must be added only once.
func AppendRecent(entry []byte, key string, count int) []byte {
	entry = AppendWord(binary.AppendUvarint(entry, uint64(len(key))), key)
	return binary.AppendUvarint(entry, uint64(count))
}

// Recent iterates over the words of a recent entry.
type Recent struct {
	Length int // of the row, in words
	Word   []byte
	Count  int
	in     byteReader
}

// ParseRecent parses an entry that was made by [StartRecent]. The result aliases it.
func ParseRecent(entry []byte) Recent {
	r := Recent{in: byteReader{rest: entry}}
	r.in.require(r.in.number() == wordsKind)
	r.Length = r.in.number()
	return r
}

// Next moves to the next word, and reports whether there is one.
func (r *Recent) Next() bool {
	if len(r.in.rest) == 0 {
		return false
	}
	r.Word, r.Count = r.in.bytes(), r.in.number()
	r.in.require(r.Count > 0 && len(r.Word) > 0)
	return r.in.err == nil
}

// Err returns the error that ended the iteration, if any.
func (r *Recent) Err() error { return r.in.err }

// byteReader reads the fields of a value. After an error it returns zeros.
type byteReader struct {
	rest []byte
	err  error
}

func (r *byteReader) require(ok bool) {
	if !ok {
		r.rest, r.err = nil, ErrDamaged
	}
}

func (r *byteReader) number() int {
	n, size := binary.Uvarint(r.rest)
	if r.require(size > 0 && n <= math.MaxInt32); r.err != nil {
		return 0
	}
	r.rest = r.rest[size:]
	return int(n)
}

func (r *byteReader) take(n int) (b []byte) {
	if r.require(n <= len(r.rest)); r.err == nil {
		b, r.rest = r.rest[:n:n], r.rest[n:]
	}
	return b
}

func (r *byteReader) bytes() []byte { return r.take(r.number()) }

func appendNumbers(dst []byte, numbers ...int) []byte {
	for _, n := range numbers {
		dst = binary.AppendUvarint(dst, uint64(n))
	}
	return dst
}

func appendBytes(dst, b []byte) []byte { return append(appendNumbers(dst, len(b)), b...) }
