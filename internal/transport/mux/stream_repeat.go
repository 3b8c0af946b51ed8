package mux

import (
	"bytes"
	"context"
	"hash/maphash"
)

// Many lasting streams get the same message at the same time: a change, for each subscriber of a
// live query. So both ends of a connection keep some recent messages in slots, and a message that
// is in its slot is sent as the slot's number. Messages are compared byte for byte, so a stream
// receives exactly what its own handler has sent.

const repeatSlots = 64

var repeatSeed = maphash.MakeSeed()

// recentMessages are the slots. Those of a server are guarded by its outbox's mutex, which orders
// their changes like the frames. Those of a client belong to its reader.
type recentMessages [repeatSlots][]byte

// put adds a message of at most pieceSize bytes to an outbox.
func (m *recentMessages) put(ctx context.Context, out *outbox, id uint32, message []byte) error {
	slot := [1]byte{byte(maphash.Bytes(repeatSeed, message) % repeatSlots)}
	if err := out.lockWithRoom(ctx); err != nil {
		return err
	}
	defer out.mu.Unlock()
	if kept := &m[slot[0]]; bytes.Equal(*kept, message) {
		out.addLocked(repeatFrame, id, [][]byte{slot[:]})
	} else {
		*kept = append((*kept)[:0], message...)
		out.addLocked(keepFrame, id, [][]byte{slot[:], message})
	}
	return nil
}

// resolve returns the message of a keepFrame or repeatFrame.
func (m *recentMessages) resolve(kind frameKind, payload []byte) ([]byte, error) {
	if len(payload) == 0 || payload[0] >= repeatSlots {
		return nil, errMalformed
	}
	if kind == keepFrame {
		m[payload[0]] = payload[1:]
	}
	return m[payload[0]], nil
}
