package apply

import (
	"hash/maphash"
	"math"
	"strings"
	"sync/atomic"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/store"
)

const (
	senderBits    = 1 << 16
	senderBuckets = 1 << 10
	// maxLoadedSenders bounds the time that a shard takes to load. With more senders, its filter
	// matches every request.
	maxLoadedSenders = 4096
	// firstStatement follows the sender in the id of a request's first statement.
	firstStatement = "1\x00"
)

// senders tells without reading the store that a shard has no record of a request, which is true
// of nearly all. It has two tests. A single-hash Bloom filter rules out senders who write to other
// shards. And for clients whose ids increase, it knows the highest id of each bucket of senders.
//
// Invariant: a request is added before its record can be read. A snapshot stores its records
// before load adds them, but the shard is not readable until then. Nothing is ever removed, so the
// filter is also valid for old views. It is safe for concurrent use.
type senders struct {
	words   [senderBits / 64]atomic.Uint64
	highest [senderBuckets]atomic.Uint64 // rank among the first statements of requests
}

var senderSeed = maphash.MakeSeed()

// senderOf returns the prefix of a request's id that names the caller and whom they act for. It is
// "" for an id of another form.
func senderOf(id string) string {
	_, rest, _ := strings.Cut(id, "\x00")
	if _, rest, ok := strings.Cut(rest, "\x00"); ok {
		return id[:len(id)-len(rest)]
	}
	return ""
}

// filterKey is where a request id is in a senders.
type filterKey struct {
	word    *atomic.Uint64
	mask    uint64
	highest *atomic.Uint64
	rank    uint64 // 0, which no bucket is below, for all but first statements
}

func (s *senders) key(id string) filterKey {
	sender := senderOf(id)
	hash := maphash.String(senderSeed, sender)
	bit := hash % senderBits
	k := filterKey{
		word: &s.words[bit/64], mask: 1 << (bit % 64), highest: &s.highest[hash%senderBuckets],
	}
	if own, first := strings.CutPrefix(id[len(sender):], firstStatement); first && sender != "" {
		k.rank = rank(own)
	}
	return k
}

// rank reads the first 16 characters of a client's id as a hexadecimal number. It is monotonic for
// any text: if a < b, then rank(a) <= rank(b). So the last record of a sender has the highest rank.
func rank(id string) (n uint64) {
	for i := range min(len(id), 16) {
		shift := 60 - 4*i
		switch c := uint64(id[i]); {
		case c < '0':
			return n
		case c <= '9':
			n |= (c - '0') << shift
		case c < 'a':
			return n | (10<<shift - 1)
		case c <= 'f':
			n |= (c - 'a' + 10) << shift
		default:
			return n | (16<<shift - 1)
		}
	}
	return n
}

// add is called by one goroutine at a time.
func (s *senders) add(id string) {
	k := s.key(id)
	if k.word.Load()&k.mask == 0 {
		k.word.Or(k.mask)
	}
	if k.rank > k.highest.Load() {
		k.highest.Store(k.rank)
	}
}

func (s *senders) mayHave(id string) bool {
	k := s.key(id)
	return k.word.Load()&k.mask != 0 && k.rank <= k.highest.Load()
}

// load adds the requests in p. It reads up to two records of each sender.
func (s *senders) load(v *store.View, p store.Partition) error {
	records := v.Cursor(p, []byte(keyRequest))
	defer records.Close()
	from := ""
	for range maxLoadedSenders {
		if records.Seek(store.Range{Lo: []byte(from)}); !records.Next() {
			return records.Err()
		}
		id := string(records.Key())
		s.add(id)
		sender := senderOf(id)
		if from = id + "\x00"; sender == "" {
			continue
		}
		first := sender + firstStatement
		records.Seek(store.Range{Lo: []byte(first), Hi: []byte(afterPrefix(first)), Reverse: true})
		if records.Next() {
			s.add(string(records.Key()))
		} else if err := records.Err(); err != nil {
			return err
		}
		from = afterPrefix(sender)
	}
	for i := range s.words {
		s.words[i].Store(math.MaxUint64)
	}
	for i := range s.highest {
		s.highest[i].Store(math.MaxUint64)
	}
	return nil
}

// afterPrefix returns the first key after all that start with prefix, whose last byte is zero.
func afterPrefix(prefix string) string { return prefix[:len(prefix)-1] + "\x01" }

// MayRecall reports whether [Recall] can find a request id in a shard, as of any view that was
// taken before the call. It is safe for concurrent use.
func (m *Machine) MayRecall(shard ident.ShardID, id string) bool {
	return int(shard) < len(m.all()) && m.all()[shard].senders.mayHave(id)
}
