package apply

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/store"
)

// requestsAtOnce is the number of request records that an incremental backup sorts
// by key before it reads them, so that one call to a remote shard returns many.
const requestsAtOnce = 4096

// BackUpRequests calls f, in no order, with the keys and values that a shard needs
// to recognize retries of the requests that succeeded after a seq. Each value
// begins with a seq, and a command.Place for table 0 restores the pair. It skips
// records whose id wanted rejects. Neither function may retain its arguments.
func BackUpRequests(v *store.View, p store.Partition, after clock.Seq, wanted func(id []byte) bool,
	f func(key, val []byte) error,
) error {
	last, err := AppliedSeq(v, p)
	if err != nil {
		return err
	}
	record := func(key, val []byte) error {
		r, err := parseRequest(val)
		if err != nil || r.failed() || r.expired(last) || !wanted(key[len(keyRequest):]) {
			return err
		}
		return f(key, val)
	}
	if (requestRecord{seq: after}).expired(last) {
		// Some requests since the last backup have expired records, so back up each client's last
		// request number too, which still detects their retries.
		err := scanPrefix(v, p, keyClients, func(key, val []byte) error {
			return f(key, append(binary.BigEndian.AppendUint64(nil, uint64(last)), val...))
		})
		if err != nil {
			return err
		}
		return scanPrefix(v, p, keyRequest, record)
	}
	it := v.Scan(p, store.Range{Lo: expiryKey(after+1, ""), Hi: expiryKey(clock.MaxSeq, "")})
	defer it.Close()
	for {
		var keys [][]byte
		for len(keys) < requestsAtOnce && it.Next() {
			if id := it.Key()[min(len(keyExpiry)+8, len(it.Key())):]; wanted(id) {
				keys = append(keys, requestKey(string(id)))
			}
		}
		slices.SortFunc(keys, bytes.Compare)
		for _, key := range keys {
			val, found, err := v.Get(p, key)
			if err == nil && found {
				err = record(key, val)
			}
			if err != nil {
				return err
			}
		}
		if len(keys) < requestsAtOnce {
			return it.Err()
		}
	}
}

// NumberOf takes a request record from BackUpRequests, and returns a bucket with only its client's
// number, in the same form. ok is false for any other pair, and if the request is not numbered.
func NumberOf(key, val []byte) (bucketKey, bucket []byte, ok bool) {
	id, isRecord := bytes.CutPrefix(key, []byte(keyRequest))
	r, err := parseRequest(val)
	n, ok := numberInID(string(id))
	if !isRecord || err != nil || !ok {
		return nil, nil, false
	}
	for _, field := range []uint64{uint64(r.seq), n.client, n.number, r.hash} {
		bucket = binary.BigEndian.AppendUint64(bucket, field)
	}
	return n.key, bucket, true
}

func numberInID(id string) (numbered, bool) {
	_, clientID, _ := splitID(id)
	return numberedOf(&command.Request{ID: id, Numbered: command.IsNumbered(clientID)})
}

func (r requestRecord) failed() bool { return bytes.HasPrefix(r.result, []byte(`{"error":`)) }

// restoreRequests merges pairs from BackUpRequests into the shard's own. It is idempotent.
func (s *shard) restoreRequests(b *store.Batch, v *store.View, c *command.Command) (
	out Outcome, err error,
) {
	for _, p := range c.Place.Pairs {
		if len(p.Value) < 16 || !bytes.HasPrefix(p.Key, []byte(keyRequest)) &&
			(!bytes.HasPrefix(p.Key, []byte(keyClients)) || len(p.Value)%clientSize != 8) {
			return Outcome{Err: errRequest}, nil
		}
	}
	s.last, s.dirty = s.nextSeq(c), true
	for _, p := range c.Place.Pairs {
		if id, ok := bytes.CutPrefix(p.Key, []byte(keyRequest)); ok {
			err = cmp.Or(err, s.restoreRequest(b, v, string(id), p.Value))
			continue
		}
		// A bucket lists its newest client first. Restore the oldest first, to keep that order.
		for at := len(p.Value) - clientSize; at > 0; at -= clientSize {
			field := func(i int) uint64 { return binary.BigEndian.Uint64(p.Value[at+8*i:]) }
			err = cmp.Or(err, s.restoreNumber(b, v, numbered{p.Key, field(0), field(1)}, field(2)))
		}
	}
	return Outcome{Seq: s.last}, err
}

func (s *shard) restoreRequest(b *store.Batch, v *store.View, id string, val []byte) error {
	r, _ := parseRequest(val) // can't fail: restoreRequests has checked val's length
	if n, ok := numberInID(id); ok {
		if err := s.restoreNumber(b, v, n, r.hash); err != nil {
			return err
		}
	}
	stored, _, err := b.Get(v, s.part, requestKey(id))
	if err != nil || r.expired(s.last) {
		return err
	}
	// The backup's record also replaces a stored error: the client may have retried before the
	// restore, and failed only because the table was missing.
	if here, missing := parseRequest(stored); missing != nil || here.failed() || here.seq < r.seq {
		s.senders.add(id)
		s.oldestRequest = min(s.oldestRequest, r.seq)
		b.Put(s.part, requestKey(id), val)
		b.Put(s.part, expiryKey(r.seq, id), nil)
	}
	return nil
}

func (s *shard) restoreNumber(b *store.Batch, v *store.View, n numbered, hash uint64) error {
	bucket, _, err := b.Get(v, s.part, n.key)
	at := n.find(bucket)
	if err != nil || at >= 0 && binary.BigEndian.Uint64(bucket[at+8:]) >= n.number {
		return err
	}
	return s.putNumber(b, v, n, hash)
}

// place stages a command.Place, which copies raw keys into a table, as a
// restore does. It checks no preconditions and writes no history.
func (s *shard) place(b *store.Batch, v *store.View, c *command.Command) (Outcome, error) {
	p := c.Place
	if p.Table == 0 {
		return s.restoreRequests(b, v, c)
	}
	t := s.tables[p.Table]
	if t == nil || t.fence.Dropped {
		return staleSchema, nil
	}
	out := Outcome{Seq: s.nextSeq(c)}
	s.last, s.dirty = out.Seq, true
	part := t.table.Part
	b.Grow(len(p.Gone) + len(p.Pairs))
	for _, key := range p.Gone {
		b.Delete(part, key)
	}
	for i := range p.Pairs {
		b.Put(part, p.Pairs[i].Key, p.Pairs[i].Value)
	}
	t.delta += int(p.Rows)
	s.touched[t] = struct{}{}
	return out, t.table.AddCold(v, b, int(p.Cold))
}
