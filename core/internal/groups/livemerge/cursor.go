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

// mergedCursor is a subscriber's position in all of a user's groups.
//
// It stores one seq per shard, and a group's own seq only if that group had
// messages waiting or is served by another node. The set of groups is only a
// checksum and the latest join time, which keeps the cursor small. That is enough
// to recognize groups joined since. If the user has left a group, the checksum does
// not show which, so the query restarts with a snapshot.
type mergedCursor struct {
	groups    uint64    // checksum: the sum of hashID over all groups
	newest    time.Time // the latest join time of those groups
	delivered map[ident.ShardID]clock.Seq
	perGroup  map[ident.GroupID]clock.Seq // overrides delivered; 0 means only some rows were sent
}

// cursorVersion is a cursor's first byte. Then come groups (8 bytes), newest in
// microseconds, the number of shards, and each shard's id and seq. Each entry of
// perGroup follows as the id's length, the id and the seq. Those numbers are
// varints, and the whole is in base64url without padding.
const cursorVersion = 1

func hashID(g ident.GroupID) uint64 {
	h := fnv.New64a()
	h.Write([]byte(g)) // a hash's Write never fails
	return h.Sum64()
}

// add records a group on shard s that has no messages waiting. The shard gets the
// lowest seq of such groups, so that a resume misses nothing.
func (p *mergedCursor) add(g ident.GroupID, since time.Time, s ident.ShardID, delivered clock.Seq) {
	p.addMembership(g, since)
	if p.delivered == nil {
		p.delivered = make(map[ident.ShardID]clock.Seq)
	}
	if before, ok := p.delivered[s]; !ok || delivered < before {
		p.delivered[s] = delivered
	}
}

// addPerGroup records a group that needs its own seq.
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

// String encodes the cursor; see cursorVersion.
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

// parseCursor is the inverse of String. ok is false for an invalid cursor.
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

// matches reports whether joined has exactly the cursor's groups, apart from those
// joined later.
func (p *mergedCursor) matches(joined map[ident.GroupID]time.Time) bool {
	sum := uint64(0)
	for g, since := range joined {
		if p.covers(since) {
			sum += hashID(g)
		}
	}
	return sum == p.groups
}

// covers reports whether a group joined at since is old enough to be in the cursor.
func (p *mergedCursor) covers(since time.Time) bool {
	return since.UnixMicro() <= p.newest.UnixMicro()
}

// shardOf returns the shard that g was on when the cursor was made. Splits move
// groups, so it picks the newest of g's past and future shards in the cursor.
func (p *mergedCursor) shardOf(g ident.GroupID, l keyspace.Layout) ident.ShardID {
	found := ident.SystemShard
	for l.Count = l.Initial; l.Count < 2*store.MaxShards; l = l.Doubled() {
		if _, ok := p.delivered[l.Of(g.Owner())]; ok {
			found = l.Of(g.Owner())
		}
	}
	return found
}

// seqOf returns the seq after which g resumes, or false if it needs a snapshot.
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
