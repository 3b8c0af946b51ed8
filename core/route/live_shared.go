package route

import (
	"hash/maphash"
	"sync/atomic"
	"unique"

	"github.com/kalamdb/kalamdb-go/live"
	"github.com/kalamdb/kalamdb-go/sql/result"
)

// Subscribers of one query on another node each have their own subscription there, so that node
// decides what each of them receives. Those that do receive the same change share its live.Event
// here, like the subscribers of a hub, and it is decoded and encoded for clients only once.
//
// An event is found by everything that decoding it depends on, compared in full. So a subscriber
// gets exactly the event that its own message would decode to, and no rights are involved.

const (
	sharedChangeSlots = 256
	maxSharedChange   = 16 << 10 // bytes of a message
)

var sharedChangeSeed = maphash.MakeSeed()

// sharedChanges has recently decoded changes. It is safe for concurrent use.
type sharedChanges [sharedChangeSlots]atomic.Pointer[sharedChange]

// sharedChange is immutable.
type sharedChange struct {
	message string
	before  decodingState
	after   decodingState
	columns []result.Column // those that after identifies
	event   *live.Event
}

// decodingState is what a change's event depends on besides its message.
type decodingState struct {
	columns unique.Handle[string] // encoded
	// whole is exec.Subscription.Whole. It tells apart the clients for which an event caches
	// different encodings.
	whole bool
}

// slot returns where a message's change is or belongs, or nil if it is not shared. s may be nil.
func (s *sharedChanges) slot(message []byte) *atomic.Pointer[sharedChange] {
	if s == nil || len(message) > maxSharedChange {
		return nil
	}
	return &s[maphash.Bytes(sharedChangeSeed, message)%sharedChangeSlots]
}
