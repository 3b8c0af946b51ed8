package livemerge

import (
	"encoding/base64"
	"encoding/binary"
	"hash/fnv"
	"maps"
	"slices"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/keyspace"
	"github.com/kalamdb/kalamdb-go/store"
)

// place is how far somebody is who follows all groups of a user: up to which seq everything was
// told of each shard, and of groups apart that had more to tell at that moment. As a cursor it is
// a text that grows with the shards, hardly with the groups. Which groups there are is told by a
// sum of their ids and by when the user has joined the last of them; of who has left one since it
// is not known which, and so the live query begins anew.
type mergedCursor struct {
	groups    uint64    // the sum of idSum of each
	newest    time.Time // when the last of them was joined
	delivered map[ident.ShardID]clock.Seq
	perGroup  map[ident.GroupID]clock.Seq // 0 for a group of which a part was told
}

// placeVersion begins a cursor, in base64url without padding. Behind it are groups in 8 bytes,
// and as varints newest in microseconds, the number of shards, and of each its number and what was
// told; then, for each group apart, the length of its id, the id and what was told.
const cursorVersion = 1

func hashID(g ident.GroupID) uint64 {
	h := fnv.New64a()
	h.Write([]byte(g)) // which never fails
	return h.Sum64()
}

// add notes a group of which all was told up to a seq, and no more has happened.
func (p *mergedCursor) add(g ident.GroupID, since time.Time, s ident.ShardID, delivered clock.Seq) {
	p.addMembership(g, since)
	if p.delivered == nil {
		p.delivered = make(map[ident.ShardID]clock.Seq)
	}
	if before, ok := p.delivered[s]; !ok || delivered < before {
		p.delivered[s] = delivered
	}
}

// addApart notes a group that has more to tell.
func (p *mergedCursor) addPerGroup(g ident.GroupID, since time.Time, delivered clock.Seq) {
	p.addMembership(g, since)
	if p.perGroup == nil {
		p.perGroup = make(map[ident.GroupID]clock.Seq)
	}
	p.perGroup[g] = delivered
}

func (p *mergedCursor) addMembership(g ident.GroupID, since time.Time) {
	p.groups += hashID(g)
	if !p.covers(since) {
		p.newest = since
	}
}

// String returns the cursor.
func (p *mergedCursor) String() string {
	b := binary.BigEndian.AppendUint64([]byte{cursorVersion}, p.groups)
	b = binary.AppendVarint(b, max(p.newest.UnixMicro(), 0))
	b = binary.AppendUvarint(b, uint64(len(p.delivered)))
	for _, s := range slices.Sorted(maps.Keys(p.delivered)) {
		b = binary.AppendUvarint(b, uint64(s))
		b = binary.AppendUvarint(b, uint64(p.delivered[s]))
	}
	for _, g := range slices.Sorted(maps.Keys(p.perGroup)) {
		b = append(binary.AppendUvarint(b, uint64(len(g))), g...)
		b = binary.AppendUvarint(b, uint64(p.perGroup[g]))
	}
	return base64.RawURLEncoding.EncodeToString(b)
}

// readPlace reads a cursor; ok is false for what is none.
func parseCursor(cursor string) (p mergedCursor, ok bool) {
	b, err := base64.RawURLEncoding.DecodeString(cursor)
	if err != nil || len(b) < 9 || b[0] != cursorVersion {
		return p, false
	}
	ok = true
	next := func(most uint64) uint64 {
		n, size := binary.Uvarint(b)
		if ok = ok && size > 0 && n <= most; !ok {
			return 0
		}
		b = b[size:]
		return n
	}
	p.groups, b = binary.BigEndian.Uint64(b[1:]), b[9:]
	newest, size := binary.Varint(b)
	if size <= 0 {
		return p, false
	}
	p.newest, b = time.UnixMicro(newest), b[size:]
	p.delivered, p.perGroup = make(map[ident.ShardID]clock.Seq), make(map[ident.GroupID]clock.Seq)
	for n := next(uint64(len(b))); n > 0 && ok; n-- {
		s := ident.ShardID(next(uint64(^ident.ShardID(0))))
		p.delivered[s] = clock.Seq(next(uint64(clock.MaxSeq)))
	}
	for ok && len(b) > 0 {
		n := next(uint64(len(b)))
		if n > uint64(len(b)) {
			return p, false
		}
		g := ident.GroupID(b[:n])
		b = b[n:]
		p.perGroup[g] = clock.Seq(next(uint64(clock.MaxSeq)))
	}
	return p, ok
}

// holds reports whether the place is one of the groups that a user belongs to now, but for those
// that were joined since.
func (p *mergedCursor) matches(joined map[ident.GroupID]time.Time) bool {
	sum := uint64(0)
	for g, since := range joined {
		if p.covers(since) {
			sum += hashID(g)
		}
	}
	return sum == p.groups
}

// knows reports whether a group that was joined at some time is one of the place.
func (p *mergedCursor) covers(since time.Time) bool {
	return since.UnixMicro() <= p.newest.UnixMicro()
}

// shardOf returns the shard that a group was on when the cursor was made. That is the newest one
// that the cursor names, among those that have had the group or will get it.
func (p *mergedCursor) shardOf(g ident.GroupID, l keyspace.Layout) ident.ShardID {
	found := ident.SystemShard
	for l.Count = l.Initial; l.Count < 2*store.MaxShards; l = l.Doubled() {
		if _, ok := p.delivered[l.Of(g.Owner())]; ok {
			found = l.Of(g.Owner())
		}
	}
	return found
}

// of returns up to which seq all of a group was told, false for nowhere.
func (p *mergedCursor) seqOf(g ident.GroupID, since time.Time, s ident.ShardID) (clock.Seq, bool) {
	if !p.covers(since) {
		return 0, false
	}
	if seq, perGroup := p.perGroup[g]; perGroup {
		return seq, seq > 0
	}
	seq, ok := p.delivered[s]
	return seq, ok
}
