package apply

import (
	"bytes"
	"encoding/binary"
	"errors"
	"math"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/store"
)

// requestLife is how long a request record is kept to recognize retries, by the time in seqs.
const requestLife = 24 * time.Hour

// expireAtOnce limits the expired records that one command deletes. It is above
// 1, so that records are deleted faster than they are added.
const expireAtOnce = 4

// findRepeat reports whether a command's request id has been used before. If so, the
// outcome has the saved result or an error, and the command must not be applied.
func (s *shard) findRepeat(b *store.Batch, v *store.View, c *command.Command) (
	out Outcome, done bool, err error,
) {
	get := func(key []byte) ([]byte, bool, error) { return b.Get(v, s.part, key) }
	if s.senders.mayHave(filterKeyOf(c.Request.ID)) {
		now := s.guard.RemovableBefore(max(c.Clock, s.last).Time(), requestLife).Add(requestLife)
		if out, done, err = recallRecent(get, c.Request, clock.SeqAt(now)); done || err != nil {
			return out, done, err
		}
	}
	return recallNumbered(get, c.Request)
}

var errOtherStatement = fault.New(fault.InvalidParameter,
	"this request_id was used for another statement; use a new id for each request")

// putRequest stages a request's record, with its result, and deletes a few expired records.
func (s *shard) putRequest(b *store.Batch, v *store.View, r *command.Request, seq clock.Seq) error {
	s.senders.add(r.ID)
	val := binary.BigEndian.AppendUint64(make([]byte, 0, 16+len(r.Result)), uint64(seq))
	val = binary.BigEndian.AppendUint64(val, r.Hash)
	b.Put(s.part, requestKey(r.ID), append(val, r.Result...))
	b.Put(s.part, expiryKey(seq, r.ID), nil)
	return s.forgetExpired(b, v)
}

// forgetExpired deletes a few expired request records. It starts at the oldest one that it saw
// last time, so it reads nothing until that expires, and does not scan its own tombstones again.
func (s *shard) forgetExpired(b *store.Batch, v *store.View) error {
	below := clock.SeqAt(s.guard.RemovableBefore(s.last.Time(), requestLife))
	if below <= s.oldestRequest {
		return nil
	}
	it := v.Scan(s.part, store.Range{
		Lo: expiryKey(s.oldestRequest, ""), Hi: expiryKey(math.MaxInt64, ""),
	})
	defer it.Close()
	for n := 0; n < expireAtOnce && it.Next(); n++ {
		key := append([]byte(nil), it.Key()...)
		if len(key) < 9 {
			return errRequest
		}
		id, at := string(key[9:]), binary.BigEndian.Uint64(key[1:])
		if n == 0 {
			s.oldestRequest = clock.Seq(at)
		}
		if clock.Seq(at) >= below {
			break
		}
		b.Delete(s.part, key)
		held, found, err := b.Get(v, s.part, requestKey(id))
		if err != nil {
			return err
		}
		if found && bytes.HasPrefix(held, key[1:9]) {
			b.Delete(s.part, requestKey(id))
		}
	}
	return it.Err()
}

// Recall looks up a request in a shard's own partition p, so that a retry need not be planned. If a
// record is found that has not expired at now, the outcome has the saved result or an error.
func Recall(v *store.View, p store.Partition, r *command.Request, now clock.Seq) (
	out Outcome, found bool, err error,
) {
	get := func(key []byte) ([]byte, bool, error) { return v.Get(p, key) }
	if out, found, err = recallRecent(get, r, now); found || err != nil {
		return out, found, err
	}
	return recallNumbered(get, r)
}

// recallRecent looks for a request's record of the last day. get reads the shard's own partition.
func recallRecent(get func(key []byte) ([]byte, bool, error), r *command.Request, now clock.Seq) (
	out Outcome, found bool, err error,
) {
	val, found, err := get(requestKey(r.ID))
	if err != nil || !found {
		return Outcome{}, false, err
	}
	rec, err := parseRequest(val)
	switch {
	case err != nil || rec.expired(now):
		return Outcome{}, false, err
	case rec.hash != r.Hash:
		return Outcome{Err: errOtherStatement}, true, nil
	}
	return Outcome{Seq: rec.seq, Repeat: true, Result: rec.result}, true, nil
}

// RequestFrom returns the first recorded request of a shard whose last write is at seq or later,
// and its result. last is 0 when there is none.
func RequestFrom(v *store.View, p store.Partition, seq clock.Seq) (
	last clock.Seq, result []byte, err error,
) {
	it := v.Scan(p, store.Range{Lo: expiryKey(seq, ""), Hi: expiryKey(math.MaxInt64, "")})
	defer it.Close()
	if !it.Next() {
		return 0, nil, it.Err()
	}
	const head = len(keyExpiry) + 8
	if len(it.Key()) < head {
		return 0, nil, errRequest
	}
	val, found, err := v.Get(p, requestKey(string(it.Key()[head:])))
	if err != nil || !found {
		return 0, nil, err
	}
	rec, err := parseRequest(val)
	return rec.seq, rec.result, err
}

var errRequest = fault.New(fault.Corruption, "a request record is damaged")

type requestRecord struct {
	seq    clock.Seq
	hash   uint64
	result []byte
}

func (r requestRecord) expired(now clock.Seq) bool {
	return r.seq.Time().Add(requestLife).Before(now.Time())
}

func parseRequest(b []byte) (requestRecord, error) {
	if len(b) < 16 {
		return requestRecord{}, errRequest
	}
	return requestRecord{
		seq:  clock.Seq(binary.BigEndian.Uint64(b)),
		hash: binary.BigEndian.Uint64(b[8:]), result: b[16:],
	}, nil
}

func requestKey(id string) []byte { return []byte(keyRequest + id) }

func expiryKey(seq clock.Seq, id string) []byte {
	key := append(make([]byte, 0, len(keyExpiry)+8+len(id)), keyExpiry...)
	return append(binary.BigEndian.AppendUint64(key, uint64(seq)), id...)
}

// EachRequest calls f for the requests that a shard has recorded after a seq, oldest first.
// It skips those whose id wanted rejects. Neither function may retain its arguments.
func EachRequest(v *store.View, p store.Partition, after clock.Seq, wanted func(id []byte) bool,
	f func(id []byte, seq clock.Seq, result []byte) error,
) (err error) {
	it := v.Scan(p, store.Range{Lo: expiryKey(after+1, ""), Hi: expiryKey(math.MaxInt64, "")})
	defer func() { err = errors.Join(err, it.Close()) }()
	const head = len(keyExpiry) + 8
	for it.Next() {
		key := it.Key()
		if len(key) < head {
			return errRequest
		}
		if !wanted(key[head:]) {
			continue
		}
		val, found, err := v.Get(p, requestKey(string(key[head:])))
		if err != nil {
			return err
		}
		if !found {
			continue
		}
		rec, err := parseRequest(val)
		if err == nil && uint64(rec.seq) == binary.BigEndian.Uint64(key[len(keyExpiry):]) {
			err = f(key[head:], rec.seq, rec.result)
		}
		if err != nil {
			return err
		}
	}
	return it.Err()
}
