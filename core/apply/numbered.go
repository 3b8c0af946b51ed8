package apply

import (
	"encoding/binary"
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/store"
)

// A shard keeps the number of each client's last numbered request without a time limit.
// Evicting by a scan would depend on how commands are batched. Instead, each user's clients
// are hashed into buckets, and a bucket keeps only the clients that wrote most recently.
const (
	clientBuckets    = 64
	clientsPerBucket = 16
	clientSize       = 24 // bytes per client in a bucket: client hash, number, statement hash
)

var (
	errAlreadyApplied = fault.New(fault.AlreadyApplied, "this write has already been applied, "+
		"but its result is no longer available; treat it as a success")
	// The offline client recognizes this error by its text.
	errOutOfOrder = fault.New(fault.InvalidParameter, "this client has already sent a write with "+
		"this or a higher number in its request_id; use increasing numbers")
)

// numbered holds a numbered request's client hash and number, and the key of the client's bucket.
type numbered struct {
	key            []byte
	client, number uint64
}

func numberedOf(r *command.Request) (n numbered, ok bool) {
	if !r.Numbered {
		return n, false
	}
	client, number, ok := command.SplitNumber(r.ID)
	if !ok {
		return n, false
	}
	sum := clientHash(client)
	var key strings.Builder
	key.WriteString(keyClients + senderOf(r.ID))
	key.WriteByte(byte((sum ^ sum>>32) % clientBuckets))
	return numbered{[]byte(key.String()), sum, number}, true
}

// find returns the offset of the client's entry in a bucket, or -1.
func (n numbered) find(bucket []byte) int {
	for at := 0; at+clientSize <= len(bucket); at += clientSize {
		if binary.BigEndian.Uint64(bucket[at:]) == n.client {
			return at
		}
	}
	return -1
}

// recallNumbered refuses a request if its client has already written with the same or a higher
// request number, and then reports found. It detects retries whose request record has expired.
func recallNumbered(get func(key []byte) ([]byte, bool, error), r *command.Request) (
	out Outcome, found bool, err error,
) {
	n, ok := numberedOf(r)
	if !ok {
		return out, false, nil
	}
	bucket, _, err := get(n.key)
	at := n.find(bucket)
	if err != nil || at < 0 {
		return out, false, err
	}
	last, hash := binary.BigEndian.Uint64(bucket[at+8:]), binary.BigEndian.Uint64(bucket[at+16:])
	switch {
	case n.number > last:
		return out, false, nil
	case n.number == last && hash == r.Hash:
		return Outcome{Err: errAlreadyApplied}, true, nil
	}
	return Outcome{Err: errOutOfOrder}, true, nil
}

func (s *shard) recordNumbered(b *store.Batch, v *store.View, r *command.Request) error {
	n, ok := numberedOf(r)
	if !ok {
		return nil
	}
	return s.putNumber(b, v, n, r.Hash)
}

func (s *shard) putNumber(b *store.Batch, v *store.View, n numbered, hash uint64) error {
	s.senders.addHash(mix(n.client))
	others, _, err := b.Get(v, s.part, n.key)
	if err != nil {
		return err
	}
	if at := n.find(others); at >= 0 {
		others = slices.Concat(others[:at], others[at+clientSize:])
	}
	bucket := make([]byte, 0, clientSize+len(others))
	for _, field := range []uint64{n.client, n.number, hash} {
		bucket = binary.BigEndian.AppendUint64(bucket, field)
	}
	bucket = append(bucket, others...)
	b.Put(s.part, n.key, bucket[:min(len(bucket), clientsPerBucket*clientSize)])
	return nil
}
