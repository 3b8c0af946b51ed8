package textblock

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

// blocks is one owner's keys of an index.
type blocks map[string][]byte

func (m blocks) open() (*Index, error) {
	keys := slices.Sorted(maps.Keys(m))
	return Open(func(lo, hi []byte, visit func(key, value []byte) bool) error {
		i, _ := slices.BinarySearch(keys, string(lo))
		for i < len(keys) && (hi == nil || keys[i] < string(hi)) && visit([]byte(keys[i]), m[keys[i]]) {
			i++
		}
		return nil
	})
}

// rowWords has the counts of each row's words, by primary key. A deleted row has nil.
type rowWords map[string]map[string]int

func (m blocks) pack(t testing.TB, rows rowWords, purge bool) *Index {
	t.Helper()
	x, _ := m.open()
	var b Builder
	for pk, words := range rows {
		x.Remove([][]byte{[]byte(pk)})
		entry := StartRecent(nil, len(words))
		for word, count := range words {
			entry = AppendRecent(entry, word, count)
		}
		if words != nil && b.AddRecent([]byte(pk), entry) != nil {
			t.Fatalf("can't add %q", entry)
		}
	}
	var e Edit
	if x.Merge(&e, nil, &b, purge); x.Err() != nil {
		t.Fatal(x.Err())
	}
	for _, p := range e.Delete {
		delete(m, string(p.Key))
	}
	for _, p := range e.Put {
		m[string(p.Key)] = p.Value
	}
	x, _ = m.open()
	return x
}

func search(x *Index, word string, prefix bool) (found []string) {
	var accept func([]byte) bool
	if prefix {
		accept = func([]byte) bool { return true }
	}
	for _, s := range x.Segments {
		for _, l := range s.AppendLists(nil, word, accept) {
			for l.Next() {
				pk, length := s.Row(l.Row)
				found = append(found, fmt.Sprint(string(pk), " ", length, l.Count))
			}
		}
	}
	slices.Sort(found)
	return found
}

func randomWord(r *rand.Rand) (word string) {
	for range 1 + r.IntN(4) {
		word += []string{"a", "b", "ab", "z", "7", "é", "東", strings.Repeat("q", 16)}[r.IntN(1+r.IntN(8))]
	}
	return word
}

func randomRows(r *rand.Rand, n int) rowWords {
	rows := rowWords{}
	for range n {
		id := r.IntN(3000)
		pk := fmt.Sprint(strings.Repeat("k", id%3*20), id)
		if rows[pk] = nil; r.IntN(8) > 0 {
			rows[pk] = map[string]int{}
			for range r.IntN(12) {
				rows[pk][[]string{"", "", formMark}[r.IntN(3)]+randomWord(r)] = 1 + r.IntN(1<<r.IntN(30))*(r.IntN(8)/7)
			}
		}
	}
	return rows
}

func TestIndex_agreesWithModel(t *testing.T) {
	r, stored, model := rand.New(rand.NewPCG(1, 1)), blocks{}, rowWords{}
	for step := range 60 {
		rows, purge := randomRows(r, 1<<r.IntN(11)), step%10 == 9
		maps.Copy(model, rows)
		x := stored.pack(t, rows, purge)
		if purge && x.HasOutdated() || len(x.Segments) > 8 {
			t.Fatalf("step %d: %d segments, outdated rows: %v", step, len(x.Segments), x.HasOutdated())
		}
		for i := range 6 {
			wanted, prefix, want := randomWord(r), i%2 == 0, []string(nil)
			for pk, words := range model {
				for word, count := range words {
					if word == wanted || prefix && strings.HasPrefix(strings.TrimPrefix(word, formMark), wanted) {
						want = append(want, fmt.Sprint(pk, " ", len(words), count))
					}
				}
			}
			slices.Sort(want)
			if got := search(x, wanted, prefix); !slices.Equal(got, want) || x.Err() != nil {
				t.Fatalf("step %d: %q, prefix %v: %d postings, %v; want %d", step, wanted, prefix, len(got), x.Err(), len(want))
			}
		}
	}
	for pk := range model {
		model[pk] = nil
	}
	if stored.pack(t, model, false); len(stored) > 0 {
		t.Errorf("an index without rows has the keys %q", slices.Collect(maps.Keys(stored)))
	}
}

// These bytes are the example in docs/format/text-index.md. They must never change.
func TestIndex_format(t *testing.T) {
	stored := blocks{}
	stored.pack(t, rowWords{"k1": {"cat": 2, formMark + "cats": 1}, "k2": {"cat": 1}}, false)
	const want = "map[006200000000720000:016b010002063132 006200000000776361747301:025901a66abf3c " +
		"0063:01010000020f0cfdf3b067026b31026b320000]"
	if got := fmt.Sprintf("%x", stored); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

// A search of damaged blocks must not panic, and a merge must not copy them.
func FuzzIndex(f *testing.F) {
	intact := blocks{}
	intact.pack(f, randomRows(rand.New(rand.NewPCG(1, 1)), 40), false)
	keys := slices.Sorted(maps.Keys(intact))
	for i, key := range keys {
		f.Add(uint(i), intact[key])
		f.Add(uint(i), intact[key][:len(intact[key])/2])
	}
	f.Fuzz(func(t *testing.T, n uint, value []byte) {
		stored, key := maps.Clone(intact), keys[n%uint(len(keys))]
		stored[key] = value
		x, err := stored.open()
		if err != nil {
			return
		}
		search(x, "a", true)
		var b Builder
		if b.AddRecent([]byte("new"), value) != nil {
			b.Reset()
		}
		b.AddRow([]byte("other"), 0)
		x.Merge(new(Edit), nil, &b, true)
		if key != DirectoryKey && !slices.Equal(value, intact[key]) && x.Err() == nil {
			t.Errorf("a merge accepted the damaged block %q", key)
		}
	})
}

func BenchmarkSegment_AppendLists(b *testing.B) {
	r, rows, words := rand.New(rand.NewPCG(1, 1)), rowWords{}, []string(nil)
	for id := range 25 {
		rows[fmt.Sprint(id)] = map[string]int{}
		for range 15 {
			word := strings.Map(func(rune) rune { return 'a' + r.Int32N(26) }, "........."[r.IntN(8):])
			rows[fmt.Sprint(id)][word], words = 1, append(words, word)
		}
	}
	s := blocks{}.pack(b, rows, false).Segments[0]
	for i := 0; b.Loop(); i++ {
		s.AppendLists(nil, words[i%len(words)], nil)
	}
}
