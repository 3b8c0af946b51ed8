// Package textindex encodes the entries of full-text indexes; see docs/format/text-index.md.
//
// They are entries like those of any secondary index, so this package produces only the part that
// holds an ordinary entry's columns. A row has one posting for each distinct word and one document
// entry. If text was appended to it since those were written, it also has a pending entry. These
// are loose entries. A packed index gets one recent entry instead; see package textblock.
package textindex

import (
	"bytes"
	"encoding/binary"
	"math"
	"strings"

	"github.com/kalamdb/kalamdb-go/internal/text/textblock"
	"github.com/kalamdb/kalamdb-go/internal/text/textsearch"
)

// Postings start with a word, which has no zero byte, so they sort after these.
const (
	// Documents is the prefix of all document entries.
	Documents = "\x00d"
	// Pending is the whole entry of a row whose appended text is not indexed yet.
	Pending = "\x00p"
)

const (
	hashBytes      = 8
	shortHashBytes = 2
)

// Entries returns the document entry and the postings of a row. texts are its indexed columns.
func Entries(a *textsearch.Analyzer, pk []byte, texts []string) [][]byte {
	var room [64]textsearch.KeyCount
	keys, length := a.Count(room[:0], texts...)
	const numbers = 7 // the usual bytes after a word
	size := len(Documents) + hashBytes + numbers*(1+len(texts)+len(keys))
	for _, k := range keys {
		size += len(k.Key)
	}
	hash := textblock.Hash(pk)
	buf := append(appendDocumentPrefix(make([]byte, 0, size), hash), byte(a.Version()))
	buf = binary.AppendUvarint(buf, uint64(length))
	for _, text := range texts {
		buf = binary.AppendUvarint(buf, uint64(len(text)))
	}
	entries := append(make([][]byte, 0, 1+len(keys)), buf[:len(buf):len(buf)])
	for _, k := range keys {
		start := len(buf)
		buf = AppendPostingPrefix(buf, k.Key, ShortHash(hash))
		buf = binary.AppendUvarint(buf, uint64(k.Count))
		buf = binary.AppendUvarint(buf, uint64(length))
		entries = append(entries, buf[start:len(buf):len(buf)])
	}
	return entries
}

// RecentEntry returns the entry of a row in a packed index. texts are its indexed columns.
func RecentEntry(a *textsearch.Analyzer, texts []string) []byte {
	var room [64]textsearch.KeyCount
	keys, length := a.Count(room[:0], texts...)
	size := 8
	for _, k := range keys {
		size += len(k.Key) + 2
	}
	entry := textblock.StartRecent(make([]byte, 0, size), length)
	for _, k := range keys {
		entry = textblock.AppendRecent(entry, k.Key, int(k.Count))
	}
	return entry
}

// ShortHash returns the part of a row's hash by which the postings of a word are ordered. So the
// first postings are a sample of the rows with the word, and a row's posting can be looked up.
func ShortHash(hash uint64) uint16 { return uint16(hash >> (64 - 8*shortHashBytes)) }

// AppendPostingPrefix appends the start of the postings of a word in the rows with a short hash.
func AppendPostingPrefix(dst []byte, key string, shortHash uint16) []byte {
	return binary.BigEndian.AppendUint16(append(append(dst, key...), 0), shortHash)
}

// DocumentPrefix returns the start of a row's document entry. Other rows may share it.
func DocumentPrefix(pk []byte) []byte { return appendDocumentPrefix(nil, textblock.Hash(pk)) }

func appendDocumentPrefix(dst []byte, hash uint64) []byte {
	return binary.BigEndian.AppendUint64(append(dst, Documents...), hash)
}

// Document is a row's document entry.
type Document struct {
	Hash   uint64
	Length int // in words
	sizes  []byte
}

// ParseDocument parses a document entry. The result aliases it.
func ParseDocument(entry []byte) (Document, error) {
	rest, ok := bytes.CutPrefix(entry, []byte(Documents))
	if !ok || len(rest) <= hashBytes || rest[hashBytes] == 0 ||
		rest[hashBytes] > textsearch.LatestVersion {
		return Document{}, textblock.ErrDamaged
	}
	length, sizes, ok := cutNumber(rest[hashBytes+1:])
	if !ok {
		return Document{}, textblock.ErrDamaged
	}
	return Document{Hash: binary.BigEndian.Uint64(rest), Length: length, sizes: sizes}, nil
}

// Indexed returns the beginnings of a row's current texts that its entries were made from.
func (d Document) Indexed(texts []string) ([]string, error) {
	indexed, sizes := make([]string, len(texts)), d.sizes
	for i, text := range texts {
		size, rest, ok := cutNumber(sizes)
		if !ok || size > len(text) {
			return nil, textblock.ErrDamaged
		}
		indexed[i], sizes = text[:size], rest
	}
	return indexed, nil
}

// Posting says that a row contains a word.
type Posting struct {
	Key       []byte // see textsearch.KeyCount
	ShortHash uint16
	Count     int
	Length    int // of the row, in words
}

// ParsePosting parses a posting. The result aliases it.
func ParsePosting(entry []byte) (Posting, error) {
	end := bytes.IndexByte(entry, 0)
	if end <= 0 || len(entry) <= end+shortHashBytes {
		return Posting{}, textblock.ErrDamaged
	}
	count, rest, hasCount := cutNumber(entry[end+1+shortHashBytes:])
	length, rest, hasLength := cutNumber(rest)
	if !hasCount || !hasLength || len(rest) > 0 {
		return Posting{}, textblock.ErrDamaged
	}
	return Posting{Key: entry[:end], ShortHash: binary.BigEndian.Uint16(entry[end+1:]),
		Count: count, Length: length}, nil
}

// IsTerm reports whether the key is a term, rather than the unstemmed form of one. The counts of a
// row's terms add up to its length.
func (p Posting) IsTerm() bool { return p.Key[0] != 1 }

func cutNumber(b []byte) (n int, rest []byte, ok bool) {
	u, size := binary.Uvarint(b)
	if size <= 0 || u > math.MaxInt32 {
		return 0, nil, false
	}
	return int(u), b[size:], true
}

// Continues reports whether each text is the same as before, or has been appended to. A text that
// was empty does not count as appended to, because it is usually written in one piece.
func Continues(before, after []string) bool {
	for i, text := range after {
		if !strings.HasPrefix(text, before[i]) || before[i] == "" && text != "" {
			return false
		}
	}
	return true
}
