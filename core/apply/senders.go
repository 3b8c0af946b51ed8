package apply

import (
	"encoding/binary"
	"hash/fnv"
	"hash/maphash"
	"math/bits"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/store"
)

// A request may have been recorded in any shard, but nearly all requests are new. Two
// in-memory tests rule out a shard without reading the store. Both use the request's
// "sender", the prefix of its id that names the caller and the user acted for:
//
//   - A Bloom filter has the shard's senders. For numbered requests it has their clients instead,
//     each of which writes for one owner, and so to one shard.
//   - For other requests, whose ids usually increase, the shard keeps the highest id of each
//     bucket of senders.
//
// The filters of 32 shards are interleaved, one bit of each word for each shard, so a lookup reads
// three words for all of them. A filter that is too full only costs reads of its own shard.
//
// Invariant: a request is added before its record or its client's number can be read, or else the
// shard is marked as loading, and matches every request. Nothing is ever removed, so the filter is
// also valid for old views. A start or a snapshot loads a bounded number of keys, and lookups load
// the rest in steps of that size.
//
// Looking only in the shards that a statement writes to would be wrong: the first copy of a
// procedure call may have read other rows, and written for another owner.

const (
	shardsPerBlock = 32
	// filterWords is the total size of a Machine's filter blocks, but each has at least
	// minBlockWords. That is 2 MiB for up to 256 shards, and 8 KiB per shard beyond that.
	filterWords   = 1 << 19
	minBlockWords = 1 << 16
	// senderBuckets is the number of hash buckets for which a shard keeps the highest request id.
	senderBuckets = 1 << 10
	// loadStepKeys limits the store keys that one step of loading a filter reads.
	loadStepKeys = 1024

	// firstStatement is the statement number 1 and its terminator, as they appear in a request id.
	firstStatement = "1\x00"
	// numberedPrefix starts a request id that holds a client's name and an increasing number.
	numberedPrefix = "kalam-seq:"
)

// filterBlock has the Bloom filters of shardsPerBlock consecutive shards.
type filterBlock struct {
	words   []atomic.Uint32
	loading atomic.Uint32 // one bit for each shard whose filter is still incomplete
}

func newFilterBlock(last ident.ShardID) *filterBlock {
	size := max(minBlockWords, filterWords/(int(last)/shardsPerBlock+1))
	return &filterBlock{words: make([]atomic.Uint32, size)}
}

func (b *filterBlock) wordsOf(hash uint64) (words [3]*atomic.Uint32) {
	for i := range words {
		words[i] = &b.words[(hash>>(21*i)%(1<<21))*uint64(len(b.words))>>21]
	}
	return words
}

// match returns a bit mask of the block's shards that may have a record of the request.
func (b *filterBlock) match(k filterKey) uint32 {
	shards := b.loading.Load() // a loading shard always matches; read first, as loading may end now
	if k.client != k.record {
		shards |= b.matchHash(k.client)
	}
	return shards | b.matchHash(k.record)
}

func (b *filterBlock) matchHash(hash uint64) uint32 {
	words := b.wordsOf(hash)
	shards := words[0].Load()
	if shards != 0 { // the first word usually rules out all shards, which saves two cache misses
		shards &= words[1].Load() & words[2].Load()
	}
	return shards
}

// senders is one shard's in-memory filter of recorded request ids. It may report
// false positives, but no false negatives. It is safe for concurrent use.
type senders struct {
	block   *filterBlock
	bit     uint32
	highest *[senderBuckets]atomic.Uint64 // per bucket of users, the highest rank(request id)

	mu   sync.Mutex // guards next, and changes of the shard's bit in block.loading
	next *string    // the key at which loading continues; nil if it is complete
}

var senderSeed = maphash.MakeSeed()

// senderOf returns a request id's prefix that names the caller and the user acted for, or else "".
func senderOf(id string) string {
	_, rest, _ := strings.Cut(id, "\x00")
	if _, rest, ok := strings.Cut(rest, "\x00"); ok {
		return id[:len(id)-len(rest)]
	}
	return ""
}

// splitID splits a request id into head, its users and statement number, and own, the client's id.
func splitID(id string) (head, own string, ok bool) {
	sender := senderOf(id)
	_, own, ok = strings.Cut(id[len(sender):], "\x00")
	return id[:len(id)-len(own)], own, ok && sender != ""
}

// clientPrefix returns a request id up to the first colon after numberedPrefix, and whether it has
// that form. The prefix names the client, unless the client's name has a colon. Ids with the same
// prefix are adjacent in the store, so loading can skip them; those of one client may not be.
func clientPrefix(id string) (prefix string, ok bool) {
	_, own, _ := splitID(id)
	rest, numbered := strings.CutPrefix(own, numberedPrefix)
	name, _, found := strings.Cut(rest, ":")
	return id[:len(id)-len(rest)+len(name)], numbered && found
}

// clientHash returns the hash that identifies a client of numbered requests in its stored bucket.
func clientHash(client string) uint64 {
	h := fnv.New64a()
	h.Write([]byte(client))
	return h.Sum64()
}

// mix spreads the bits of a clientHash, whose values are close for similar names.
func mix(hash uint64) uint64 { return maphash.Comparable(senderSeed, hash) }

// filterKey holds the values by which a request id is looked up in the filters.
type filterKey struct {
	record uint64 // hash of the id's prefix, which names the user or the numbering client
	client uint64 // hash of the client that numbers its requests, or else equal to record
	rank   uint64 // rank of the id; 0, which passes every filter, if numbered or not statement 1
}

func filterKeyOf(id string) filterKey {
	if prefix, ok := clientPrefix(id); ok {
		client, _, _ := command.SplitNumber(id)
		return filterKey{record: mix(clientHash(prefix)), client: mix(clientHash(client))}
	}
	sender := senderOf(id)
	hash := maphash.String(senderSeed, sender)
	k := filterKey{record: hash, client: hash}
	if own, first := strings.CutPrefix(id[len(sender):], firstStatement); first && sender != "" {
		k.rank = rank(own)
	}
	return k
}

// rank reads the first 16 characters of a client's request id as a hexadecimal
// number. It is monotonic for any text: if a < b, then rank(a) <= rank(b). So a
// sender's last record in key order has the highest rank.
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

func (s *senders) addHash(hash uint64) {
	for _, word := range s.block.wordsOf(hash) {
		if word.Load()&s.bit == 0 {
			word.Or(s.bit)
		}
	}
}

func (s *senders) add(id string) {
	k := filterKeyOf(id)
	s.addHash(k.record)
	highest := &s.highest[k.record%senderBuckets]
	for old := highest.Load(); k.rank > old && !highest.CompareAndSwap(old, k.rank); {
		old = highest.Load()
	}
}

// addStored adds a stored key to the filter, if it holds a request record or clients' numbers.
func (s *senders) addStored(key string, val []byte) {
	if id, ok := strings.CutPrefix(key, keyRequest); ok {
		s.add(id)
	} else if strings.HasPrefix(key, keyClients) {
		for ; len(val) >= clientSize; val = val[clientSize:] {
			s.addHash(mix(binary.BigEndian.Uint64(val)))
		}
	}
}

func (s *senders) isLoading() bool { return s.block.loading.Load()&s.bit != 0 }

func (s *senders) mayHave(k filterKey) bool {
	return s.isLoading() ||
		s.block.match(k)&s.bit != 0 && k.rank <= s.highest[k.record%senderBuckets].Load()
}

// load starts to fill the filter from the records in p, after a restart or a
// snapshot. Until resumeLoad has completed that, the filter matches every request.
func (s *senders) load(v *store.View, p store.Partition) error {
	from := new(keyClients)
	s.mu.Lock()
	s.next = from
	s.block.loading.Or(s.bit)
	s.mu.Unlock()
	return s.loadStep(v, p, from)
}

// resumeLoad adds the next loadStepKeys keys to the filter, if it is incomplete.
func (s *senders) resumeLoad(db *store.DB, p store.Partition) error {
	s.mu.Lock()
	from := s.next
	s.mu.Unlock()
	if from == nil {
		return nil
	}
	v := db.View() // take the view after reading s.next, so that it has the data being loaded
	defer v.Release()
	return s.loadStep(v, p, from)
}

func (s *senders) loadStep(v *store.View, p store.Partition, from *string) error {
	next, err := s.addFrom(v, p, *from)
	s.mu.Lock()
	defer s.mu.Unlock()
	if err == nil && s.next == from { // drop the progress if a snapshot has restarted the load
		if s.next = next; next == nil {
			s.block.loading.And(^s.bit)
		}
	}
	return err
}

// addFrom adds up to loadStepKeys keys to the filter, starting at from: first the buckets of
// clients, then the request records. It returns the key to continue at, or nil at the end.
func (s *senders) addFrom(v *store.View, p store.Partition, from string) (*string, error) {
	keys := v.Cursor(p, nil)
	defer keys.Close()
	for range loadStepKeys {
		keys.Seek(store.Range{Lo: []byte(from), Hi: []byte(afterPrefix(from[:1]))})
		if !keys.Next() {
			if keys.Err() != nil || from >= keyRequest {
				return nil, keys.Err()
			}
			from = keyRequest
			continue
		}
		key := string(keys.Key())
		s.addStored(key, keys.Value())
		id, isRecord := strings.CutPrefix(key, keyRequest)
		if from = key + "\x00"; !isRecord {
			continue
		}
		// Skip the following records that would set the same bits in the filter.
		head, own, ok := splitID(id)
		if prefix, numbered := clientPrefix(id); numbered {
			from = keyRequest + afterPrefix(prefix+":")
		} else if ok && !strings.HasPrefix(own, numberedPrefix) {
			if from = keyRequest + head + numberedPrefix; own > numberedPrefix {
				from = keyRequest + afterPrefix(head)
			}
			keys.Seek(store.Range{Lo: []byte(key), Hi: []byte(from), Reverse: true})
			if !keys.Next() {
				return &key, keys.Err()
			}
			s.addStored(string(keys.Key()), nil) // the user's last id in key order is the highest
		}
	}
	return &from, nil
}

// afterPrefix returns the first key after all that start with prefix, which ends in ASCII.
func afterPrefix(prefix string) string {
	last := len(prefix) - 1
	return prefix[:last] + string(rune(prefix[last]+1))
}

// MayRecall reports whether [Recall] can find a request id in a shard, as of any view that was
// taken before the call. It is safe for concurrent use.
func (m *Machine) MayRecall(shard ident.ShardID, id string) bool {
	return int(shard) < len(m.all()) && m.all()[shard].senders.mayHave(filterKeyOf(id))
}

// ShardsToRecall returns the shards for which [Machine.MayRecall] is true, in order. It may read
// the store to complete a shard's filter. It is safe for concurrent use.
func (m *Machine) ShardsToRecall(id string) (shards []ident.ShardID) {
	k, all := filterKeyOf(id), m.all()
	var loading *shard
	for first := 0; first < len(all); first += shardsPerBlock {
		for set := all[first].senders.block.match(k); set != 0; set &= set - 1 {
			i := first + bits.TrailingZeros32(set)
			if i >= len(all) || !all[i].senders.mayHave(k) {
				continue
			}
			if shards = append(shards, all[i].id); all[i].senders.isLoading() {
				loading = all[i]
			}
		}
	}
	if loading != nil && m.loadingFilter.CompareAndSwap(false, true) {
		defer m.loadingFilter.Store(false)
		// Ignore the error: an unloaded filter matches every request, which is only slower.
		_ = loading.senders.resumeLoad(m.db, loading.part)
	}
	return shards
}
