package textblock

import (
	"bytes"
	"cmp"
	"hash/crc32"
	"math/bits"
	"slices"
	"strings"
)

// Builder collects the rows of a new segment. The zero value is empty.
type Builder struct {
	rows     []builderRow
	words    []string
	numbers  map[string]int32 // of words
	postings []posting
	keys     []byte // memory for the next primary keys

	keyBytes, wordBytes int
}

type builderRow struct {
	hash   uint64
	pk     []byte
	length int
	added  int32 // its position before sorting
}

func compareRows(a, b builderRow) int {
	if a.hash != b.hash {
		return cmp.Compare(a.hash, b.hash)
	}
	return bytes.Compare(a.pk, b.pk)
}

type posting struct{ word, row, count int32 }

// Weight is the number of postings plus the bytes of all keys and distinct words. The time and
// memory to build the segment, and its size, are at most proportional to it.
func (b *Builder) Weight() int { return len(b.postings) + b.keyBytes + b.wordBytes }

// Reset empties the builder, and keeps its memory unless that is large.
func (b *Builder) Reset() {
	if clear(b.numbers); len(b.words) > smallWeight {
		b.numbers = nil // clearing takes as long as the map was large
	}
	*b = Builder{rows: b.rows[:0], words: b.words[:0], numbers: b.numbers, postings: b.postings[:0],
		keys: b.keys}
}

// AddRow adds a row without words, and returns its number. Each row must be added only once.
func (b *Builder) AddRow(pk []byte, length int) int32 {
	if len(b.keys) < len(pk) {
		b.keys = make([]byte, 16*len(pk))
	}
	n, row := copy(b.keys, pk), int32(len(b.rows))
	b.rows = append(b.rows, builderRow{Hash(pk), b.keys[:n:n], length, row})
	b.keys, b.keyBytes = b.keys[n:], b.keyBytes+n
	return row
}

// AddWord says how often a row has a word. count must be positive.
func (b *Builder) AddWord(row int32, word []byte, count int) {
	b.postings = append(b.postings, posting{b.number(word), row, int32(count)})
}

func (b *Builder) number(word []byte) int32 {
	n, known := b.numbers[string(word)]
	if !known {
		if b.numbers == nil {
			b.numbers = make(map[string]int32)
		}
		n, b.words = int32(len(b.words)), append(b.words, string(word))
		b.numbers[b.words[n]], b.wordBytes = n, b.wordBytes+len(word)
	}
	return n
}

// AddRecent adds a row with the words of its recent entry.
func (b *Builder) AddRecent(pk, entry []byte) error {
	words := ParseRecent(entry)
	for row := b.AddRow(pk, words.Length); words.Next(); {
		b.AddWord(row, words.Word, words.Count)
	}
	return words.Err()
}

// AddSegment adds the rows of a segment that are not outdated, and returns the keys of its blocks.
func (b *Builder) AddSegment(s *Segment) (keys [][]byte) {
	rows := make([]int32, s.Rows)
	for i := 0; i < s.Rows && s.index.err == nil; i++ {
		if !s.IsOutdated(i) {
			rows[i] = b.AddRow(s.Row(i))
		}
	}
	s.tables = nil
	b.postings = slices.Grow(b.postings, min(s.weight, MaxWeight))
	addList := func(word []byte, l List) bool {
		for number := int32(-1); l.Next(); {
			if number < 0 {
				number = b.number(word)
			}
			b.postings = append(b.postings, posting{number, rows[l.Row], int32(l.Count)})
		}
		return true
	}
	words, sum := s.key(wordBlock), 0
	s.index.scan(s.key(rowBlock), s.key(wordBlock+1), func(key, block []byte) bool {
		keys, sum = append(keys, slices.Clone(key)), addChecksum(sum, block)
		return !bytes.HasPrefix(key, words) || s.eachWord(block, nil, addList)
	})
	s.index.require(sum == s.checksum)
	return keys
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

func addChecksum(sum int, block []byte) int {
	const mask = 1<<28 - 1 // four bytes of a uvarint
	return int(crc32.Update(uint32(sum), castagnoli, block) & mask)
}

// build encodes the rows as s, and calls put for each block. The builder must not be empty, and
// must be reset afterwards.
func (b *Builder) build(s *Segment, put func(key, block []byte)) {
	add := func(key, block []byte) {
		s.checksum = addChecksum(s.checksum, block)
		put(key, block)
	}
	byKey := func(a, b builderRow) int { return bytes.Compare(a.pk, b.pk) }
	s.firstKey = bound(slices.MinFunc(b.rows, byKey).pk)
	s.lastKey = bound(slices.MaxFunc(b.rows, byKey).pk)
	s.Rows, s.weight = len(b.rows), b.Weight()
	s.blockShift = bits.Len(uint(rowBlockBytes / 2 / (b.keyBytes/s.Rows + 1)))
	b.sort()
	for n := range s.rowBlocks() {
		add(s.rowBlockKey(n), encodeRows(b.rows[n<<s.blockShift:min((n+1)<<s.blockShift, s.Rows)]))
	}
	var w wordWriter
	rest := b.postings
	for i, word := range b.words {
		n := 1
		for ; n < len(rest) && int(rest[n].word) == i; n++ {
			if !s.index.require(rest[n].row > rest[n-1].row) { // a row's entries had a word twice
				return
			}
		}
		w.add(word, rest[:n], s.Rows)
		if rest = rest[n:]; len(w.buf) >= wordBlockBytes || len(rest) == 0 {
			add(append(s.key(wordBlock), word...), w.endBlock())
		}
	}
}

// sort orders the rows by hash, the words bytewise, and the postings by word and row.
func (b *Builder) sort() {
	slices.SortFunc(b.rows, compareRows)
	slices.Sort(b.words)
	rows, words := make([]int32, len(b.rows)), make([]int32, len(b.words))
	for i, r := range b.rows {
		rows[r.added] = int32(i)
	}
	for i, word := range b.words {
		words[b.numbers[word]] = int32(i)
	}
	for i, p := range b.postings {
		b.postings[i] = posting{words[p.word], rows[p.row], p.count}
	}
	byRow := make([]posting, len(b.postings))
	countingSort(byRow, b.postings, rows, func(p posting) int32 { return p.row })
	countingSort(b.postings, byRow, words, func(p posting) int32 { return p.word })
}

// countingSort is a stable sort from src to dst. next is a buffer with an element for each key.
func countingSort(dst, src []posting, next []int32, key func(posting) int32) {
	clear(next)
	for _, p := range src {
		next[key(p)]++
	}
	start := int32(0)
	for i, n := range next {
		next[i], start = start, start+n
	}
	for _, p := range src {
		k := key(p)
		dst[next[k]] = p
		next[k]++
	}
}

// Summary describes the words of a row, for comparing an index with its table.
type Summary struct {
	PK       []byte
	Length   int
	Terms    int    // equals Length unless postings are missing
	Checksum uint64 // of the words and their counts, in any order
}

// Summaries returns those of the rows that were added.
func (b *Builder) Summaries() []Summary {
	all := make([]Summary, len(b.rows))
	for i, r := range b.rows {
		all[i] = Summary{PK: r.pk, Length: r.length}
	}
	for _, p := range b.postings {
		s, word := &all[p.row], b.words[p.word]
		if s.Checksum += Hash([]byte(word)) * uint64(p.count); !strings.HasSuffix(word, formMark) {
			s.Terms += int(p.count)
		}
	}
	return all
}
