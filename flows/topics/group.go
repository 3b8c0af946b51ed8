package topics

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/kalamdb/kalamdb-go/internal/futuretime"
	"github.com/kalamdb/kalamdb-go/internal/records/topicdoc"
)

// group is how far a consumer group has come in a partition. It does no I/O and knows no clock.
//
// Several consumers share the messages. None says who it is, so each answer is a claim of its own:
// an offset that is acknowledged stands for what came up to it in the same answer, and in those
// before it that the same consumer had. That is known of the one who goes on at the end of a claim.
// Nothing else is taken for done, whoever crashes.
//
// Messages of one row go to one consumer after another, in their order: while somebody has one,
// the next is for nobody else.
//
// A message that was given back with NACK is the exception to all of this: its consumer may
// acknowledge later offsets and continue after it without having processed it. So it leaves its
// claim, and from then on has claims of its own that no other claim follows. Releasing the whole
// response instead would let one bad message turn all the others into dead letters.
type group struct {
	next    int64  // the first offset that was not looked at for the group
	items   []item // those before it that are not acknowledged, by offset
	claims  map[int]*topicdoc.Claim
	last    int       // number of the last claim
	updated time.Time // when it was last stored

	byOwner bool // see Topic.ByOwner
}

// item is a message that is not acknowledged.
type item struct {
	offset int64
	key    uint64 // of the row; those of one row are in order
	size   int    // bytes of its payload
	claim  int    // the last one that had it; 0 for none
	tries  int    // how often it was given to somebody
	letter bool   // it is a dead letter that is delivered again

	timedOut bool // only in the results of give: its previous delivery timed out
}

// noEnd replaces a claim's End once that position no longer identifies its consumer. It differs
// from all offsets, and from ast.TopicEarliest and ast.TopicLatest.
const noEnd = -3

// look has the group know of a message that it can give to consumers.
func (g *group) look(offset int64, key uint64, size int) {
	// After a reset, dead letters that are delivered again can be ahead of next.
	if i, found := g.search(offset); !found {
		g.items = slices.Insert(g.items, i, item{offset: offset, key: key, size: size})
	}
	g.next = offset + 1
}

// search returns the index that the item with an offset has, or would have.
func (g *group) search(offset int64) (i int, found bool) {
	return slices.BinarySearchFunc(g.items, offset, func(it item, o int64) int {
		return cmp.Compare(it.offset, o)
	})
}

// followClockBack moves the ends of all claims back by as much as the clock was set back since the
// group was stored, and reports whether any have moved. Their messages would stay hidden otherwise.
func (g *group) followClockBack(now time.Time) bool {
	if len(g.claims) == 0 || !futuretime.IsAhead(g.updated, now) {
		return false
	}
	for _, c := range g.claims {
		if !c.Until.IsZero() {
			c.Until = c.Until.Add(now.Sub(g.updated))
		}
	}
	return true
}

// holder returns the claim by which somebody has an item now.
func (g *group) holder(it *item, now time.Time) *topicdoc.Claim {
	if c := g.claims[it.claim]; c != nil && now.Before(c.Until) {
		return c
	}
	return nil
}

// give gives a consumer who goes on at an offset up to limit messages, and hides them until a
// moment. It also returns those that were given most times before, which nobody gets any more: as
// many as fit in one command.
//
// What comes again comes as it came: of one claim, and without new messages. So an offset means
// the same to who had it first and is late, and to who has it now.
func (g *group) give(now, until time.Time, from int64, limit, most int) (given, dead []item) {
	prev := g.endingAt(from)
	// A consumer may be past a dead letter without ever having had it.
	if slices.ContainsFunc(g.items, func(it item) bool { return it.letter && it.claim == prev }) {
		prev = 0
	}
	own := g.chain(prev)
	again := 0 // the claim whose messages come again
	busy := make(map[uint64]bool)
	var take []int
	size, deadSize := 0, 0
	for i := range g.items {
		it := &g.items[i]
		holder := g.holder(it, now)
		switch {
		case busy[it.key]:
		case holder != nil:
			busy[it.key] = !own[holder.ID]
		case it.claim == 0 || len(take) == limit || size > answerBytes:
			busy[it.key] = true
		case it.tries >= most && (len(dead) == batchMessages || deadSize > answerBytes):
			busy[it.key] = true
		case it.tries >= most:
			dead, deadSize = append(dead, *it), deadSize+it.size
			dead[len(dead)-1].timedOut = !g.nacked(it)
			if it.letter { // its size is not known once its message is gone
				deadSize += answerBytes / 4
			}
		case again != 0 && again != it.claim:
			busy[it.key] = true
		default:
			again = it.claim
			size += it.size
			take = append(take, i)
		}
	}
	if again == 0 {
		take = g.fresh(now, own, limit)
	}
	if len(take) > 0 {
		old := g.claims[again]
		given = g.claim(take, &topicdoc.Claim{Prev: prev, Until: until, Solo: old != nil && old.Solo,
			Again: again != 0 || g.items[take[0]].letter})
	}
	if gone := offsetsOf(dead); len(gone) > 0 {
		g.remove(func(it *item) bool { return gone[it.offset] })
	}
	return given, dead
}

func offsetsOf(items []item) map[int64]bool {
	set := make(map[int64]bool, len(items))
	for i := range items {
		set[items[i].offset] = true
	}
	return set
}

// fresh returns the places of messages that nobody had.
func (g *group) fresh(now time.Time, own map[int]bool, limit int) (take []int) {
	busy := make(map[uint64]bool)
	size := 0
	held := g.heldOwners(now, own)
	for i := range g.items {
		it := &g.items[i]
		if len(take) == limit || size > answerBytes {
			break
		}
		holder := g.holder(it, now)
		switch {
		case busy[it.key]:
		case it.claim != 0:
			busy[it.key] = holder == nil || !own[holder.ID]
		case it.letter && held[it.key]:
			busy[it.key] = true
		case it.letter && len(take) > 0:
			return take
		case it.letter: // which others have had, each with other messages
			return []int{i}
		default:
			size += it.size
			take = append(take, i)
		}
	}
	return take
}

// heldOwners returns the keys of the messages that other consumers hold, if a retried dead letter
// may have to wait for them. Its offset is lower than theirs, so the usual order does not stop it.
func (g *group) heldOwners(now time.Time, own map[int]bool) map[uint64]bool {
	if !g.byOwner || !slices.ContainsFunc(g.items, func(it item) bool { return it.letter }) {
		return nil
	}
	held := make(map[uint64]bool)
	for i := range g.items {
		if c := g.holder(&g.items[i], now); c != nil && !c.Nacked && !own[c.ID] {
			held[g.items[i].key] = true
		}
	}
	return held
}

// claim notes that a consumer gets some items.
func (g *group) claim(take []int, c *topicdoc.Claim) (given []item) {
	g.last++
	c.ID = g.last
	for _, i := range take {
		it := &g.items[i]
		timedOut := it.claim != 0 && !g.nacked(it)
		it.claim = c.ID
		it.tries++
		given = append(given, *it)
		given[len(given)-1].timedOut = timedOut
	}
	c.End = given[len(given)-1].offset + 1
	for _, old := range g.claims {
		if old.End == c.End { // the new consumer will be at this position, without old's messages
			old.End = noEnd
		}
	}
	if g.claims == nil {
		g.claims = make(map[int]*topicdoc.Claim)
	}
	g.claims[c.ID] = c
	g.forget()
	return given
}

// endingAt returns the last claim that ends at an offset, 0 for none.
func (g *group) endingAt(offset int64) (id int) {
	for _, c := range g.claims {
		if c.End == offset && !c.Solo {
			id = max(id, c.ID)
		}
	}
	return id
}

// chain returns a claim, and those before it whose messages the same consumer is sure to have had.
func (g *group) chain(id int) map[int]bool {
	ids := make(map[int]bool)
	for c := g.claims[id]; c != nil; c = g.claims[c.Prev] {
		ids[c.ID] = true
		if c.Again { // who goes on here may be the one who had it first
			break
		}
	}
	return ids
}

// ack removes what an offset stands for. ok is false for one that nobody was given.
func (g *group) ack(offset int64) (done []item, ok bool) {
	i, found := g.search(offset)
	if !found {
		return nil, offset < g.next // it was acknowledged before
	}
	if g.items[i].claim == 0 {
		return nil, g.items[i].letter
	}
	covered := g.chain(g.items[i].claim)
	g.remove(func(it *item) bool {
		if it.offset > offset || !covered[it.claim] || g.nacked(it) {
			return false
		}
		done = append(done, *it)
		return true
	})
	return done, true
}

func (g *group) remove(gone func(*item) bool) {
	left := g.items[:0]
	for i := range g.items {
		if !gone(&g.items[i]) {
			left = append(left, g.items[i])
		}
	}
	g.items = left
	g.forget()
}

// forget removes claims of which nothing is left.
func (g *group) forget() {
	used := make(map[int]bool, len(g.claims))
	for i := range g.items {
		used[g.items[i].claim] = true
	}
	for _, c := range g.claims {
		for used[c.ID] && g.claims[c.Prev] != nil && !used[c.Prev] {
			gone := g.claims[c.Prev]
			if c.Prev = gone.Prev; gone.Again {
				c.Prev = 0
			}
		}
	}
	maps.DeleteFunc(g.claims, func(id int, _ *topicdoc.Claim) bool { return !used[id] })
}

// restore has a dead letter be delivered again.
func (g *group) restore(offset int64, key uint64) {
	i, found := g.search(offset)
	if !found { // it is there if the group was reset
		g.items = slices.Insert(g.items, i, item{offset: offset, key: key})
	}
	g.items[i].letter = true
}

// acked returns the offset up to which all is acknowledged, -1 for none.
func (g *group) acked() int64 {
	for i := range g.items {
		if !g.items[i].letter {
			return g.items[i].offset - 1
		}
	}
	return g.next - 1
}

// expires returns when the next claim ends, zero for none.
func (g *group) expires(now time.Time) (at time.Time) {
	for _, c := range g.claims {
		if now.Before(c.Until) && (at.IsZero() || c.Until.Before(at)) {
			at = c.Until
		}
	}
	return at
}

// inFlight counts the messages that consumers have.
func (g *group) inFlight(now time.Time) (n int) {
	for i := range g.items {
		if c := g.holder(&g.items[i], now); c != nil && !c.Nacked {
			n++
		}
	}
	return n
}

func (g *group) doc(now time.Time) *topicdoc.Group {
	d := &topicdoc.Group{Next: g.next, Last: g.last, Updated: now}
	for i := range g.items {
		it := &g.items[i]
		if n := len(d.Open) - 1; n >= 0 {
			if s := &d.Open[n]; s.To+1 == it.offset && s.Claim == it.claim && s.Tries == it.tries &&
				s.Letter == it.letter {
				s.To = it.offset
				continue
			}
		}
		d.Open = append(d.Open, topicdoc.Span{From: it.offset, To: it.offset,
			Claim: it.claim, Tries: it.tries, Letter: it.letter})
	}
	for _, c := range g.claims {
		d.Claims = append(d.Claims, c)
	}
	slices.SortFunc(d.Claims, func(a, b *topicdoc.Claim) int { return a.ID - b.ID })
	return d
}

// group returns the group, whose items have no keys yet.
func groupOf(d *topicdoc.Group) *group {
	g := &group{next: d.Next, last: d.Last, updated: d.Updated,
		claims: make(map[int]*topicdoc.Claim, len(d.Claims))}
	for _, s := range d.Open {
		for o := s.From; o <= s.To; o++ {
			g.items = append(g.items, item{offset: o, claim: s.Claim, tries: s.Tries, letter: s.Letter})
		}
	}
	for _, c := range d.Claims {
		g.claims[c.ID] = c
	}
	return g
}
