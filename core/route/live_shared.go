package route

import (
	"hash/maphash"
	"sync/atomic"
	"unique"

	"github.com/kalamdb/kalamdb-go/live"
	"github.com/kalamdb/kalamdb-go/sql/result"
)

// Subscribers of one remote query each have their own subscription, so the serving
// node decides what each receives. Those that receive the same change share one
// live.Event here, which is decoded, and encoded for clients, only once.
//
// The cache compares the whole message and decoding state. So a hit is exactly what
// the subscriber's own message would decode to, and needs no access check.

const (
	sharedChangeSlots = 256
	maxSharedChange   = 16 << 10 // size of the largest message that is cached, in bytes
)

var sharedChangeSeed = maphash.MakeSeed()

// sharedChanges caches recently decoded changes. It is safe for concurrent use.
type sharedChanges [sharedChangeSlots]atomic.Pointer[sharedChange]

// sharedChange is an immutable cache entry. It records that a decoder in the state before turns
// message into event, and is then in the state after.
type sharedChange struct {
	message string
	before  decodingState
	after   decodingState
	columns []result.Column // the decoded form of after.columns
	event   *live.Event
}

// decodingState is the decoder state that affects which event a change message decodes to.
type decodingState struct {
	columns unique.Handle[string] // the current columns, encoded
	// whole is set if the client wants whole rows instead of only appended text. Clients that
	// differ in it can't share an event, because an event caches only one encoding for clients.
	whole bool
}

// slot returns a message's cache slot, or nil if it is too large or s is nil.
func (s *sharedChanges) slot(message []byte) *atomic.Pointer[sharedChange] {
	if s == nil || len(message) > maxSharedChange {
		return nil
	}
	return &s[maphash.Bytes(sharedChangeSeed, message)%sharedChangeSlots]
}
