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
	senderBits = 1 << 16
	// maxLoadedSenders bounds the time that a shard takes to load. With more senders, its filter
	// matches everyone.
	maxLoadedSenders = 4096
)

// senders is a single-hash Bloom filter of the senders that have request records in a shard. It
// lets the search for a repeated request skip shards, since most senders write to only one.
//
// Invariant: a sender's bit is set before its records can be read. A snapshot stores its records
// before load adds them, but the shard is not readable until then. Bits are never cleared, so the
// filter is also valid for old views. It is safe for concurrent use.
type senders struct {
	words [senderBits / 64]atomic.Uint64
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

func (s *senders) bit(id string) (word *atomic.Uint64, mask uint64) {
	n := maphash.String(senderSeed, senderOf(id)) % senderBits
	return &s.words[n/64], 1 << (n % 64)
}

func (s *senders) add(id string) {
	word, mask := s.bit(id)
	word.Or(mask)
}

// load adds the senders of the records in p. It reads one record of each.
func (s *senders) load(v *store.View, p store.Partition) error {
	from, end := []byte(keyRequest), []byte{keyRequest[0] + 1}
	for range maxLoadedSenders {
		it := v.Scan(p, store.Range{Lo: from, Hi: end})
		if !it.Next() {
			return it.Close()
		}
		id := string(it.Key()[len(keyRequest):])
		if err := it.Close(); err != nil {
			return err
		}
		s.add(id)
		if sender := senderOf(id); sender != "" {
			from = requestKey(sender[:len(sender)-1] + "\x01")
		} else {
			from = requestKey(id + "\x00")
		}
	}
	for i := range s.words {
		s.words[i].Store(math.MaxUint64)
	}
	return nil
}

// MayRecall reports whether [Recall] can find a request id in a shard, as of any view that was
// taken before the call. It is safe for concurrent use.
func (m *Machine) MayRecall(shard ident.ShardID, id string) bool {
	if int(shard) >= len(m.shards) {
		return false
	}
	word, mask := m.shards[shard].senders.bit(id)
	return word.Load()&mask != 0
}
