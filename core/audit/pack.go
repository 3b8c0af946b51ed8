package audit

import (
	"context"
	"hash/maphash"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
)

// share is what one user has of an entry that stands for the acts for many. The
// same user may have another one, and a row too: whoever reads adds them up.
type share struct {
	User      ident.UserID `json:"u"`
	Time      int64        `json:"t"` // of the first act, in microseconds since 1970
	Count     int64        `json:"n"`
	RequestID string       `json:"r,omitempty"` // of the only one
}

// Bounds of what is packed.
const (
	packLeast = 4       // acts, for fewer a row each costs as little
	mostSeen  = 1 << 16 // acts of a minute that are remembered of a shard
)

// seen are acts of the present minute that were written. When too many were it
// knows some of them only.
type seen struct {
	seed   maphash.Seed
	minute int64
	acts   map[uint64]struct{}
}

func newSeen() seen { return seen{seed: maphash.MakeSeed()} }

func (s *seen) add(a act) {
	if a.minute > s.minute {
		s.minute, s.acts = a.minute, make(map[uint64]struct{})
	}
	if a.minute == s.minute && len(s.acts) < mostSeen {
		s.acts[maphash.Comparable(s.seed, a)] = struct{}{}
	}
}

func (s *seen) has(a act) bool {
	_, ok := s.acts[maphash.Comparable(s.seed, a)]
	return ok && a.minute == s.minute
}

// pack writes the acts that their minute has for the first time, many in one document, and
// takes them out of waiting. Of a shard that is on other nodes it packs all: nobody here
// knows its rows.
func (g *ledger) pack(ctx context.Context, waiting map[act]*count, here bool) error {
	least := packLeast
	if !here {
		least = 1
	}
	documents := make(map[act][]act)
	for a := range waiting {
		if !here || !g.seen.has(a) {
			of := g.document(a)
			documents[of] = append(documents[of], a)
		}
	}
	for _, acts := range documents {
		for len(acts) >= least {
			n := min(len(acts), flushChunk)
			if err := g.put(ctx, g.packed(acts[:n], waiting), here); err != nil {
				return err
			}
			g.written(waiting, acts[:n])
			acts = acts[n:]
		}
	}
	return nil
}

// document returns what acts have in common that may stand in one document. In the system
// group, which earlier releases read, they differ in the user only.
func (g *ledger) document(a act) act {
	if g.shard != ident.SystemShard {
		return act{minute: a.minute}
	}
	return a.forAnyone()
}

func (a act) forAnyone() act {
	a.actingFor = ""
	return a
}

// packed returns the document of acts of one minute.
func (g *ledger) packed(acts []act, counts map[act]*count) Entry {
	var entries []Entry
	at := make(map[act]int) // in entries
	for _, a := range acts {
		i, ok := at[a.forAnyone()]
		if !ok {
			i = len(entries)
			at[a.forAnyone()] = i
			e := a.forAnyone().entry()
			e.Minute = a.minute
			entries = append(entries, e)
		}
		c := counts[a]
		s := share{User: a.actingFor, Time: c.first.UnixMicro(), Count: c.n}
		if c.n == 1 {
			s.RequestID = c.requestID
		}
		entries[i].Users = append(entries[i].Users, s)
	}
	e := entries[0]
	e.ID = timeKey(time.Unix(e.Minute*60, 0)) + g.log.Gen.ULID()
	e.More = entries[1:]
	return e
}

// put stores a document of acts in its shard, which may be here.
func (g *ledger) put(ctx context.Context, e Entry, here bool) error {
	none := func(struct{}) error { return nil }
	if here {
		return g.log.putHere(ctx, g.shard, e, none)
	}
	return g.log.put.Each(ctx, []ident.ShardID{g.shard}, e,
		func(ident.ShardID, struct{}) error { return nil })
}

// putHere stores a document of acts in a shard, once however often it is told.
func (l *Log) putHere(ctx context.Context, s ident.ShardID, e Entry, _ func(struct{}) error) error {
	w, err := catalog.KeptAudit.Put(e.ID, e, 0)
	if err == nil {
		err = l.ledgers.Of(s).tables.Write(ctx, w)
	}
	if fault.Is(err, fault.DuplicateKey) { // only the answer was lost
		return nil
	}
	return err
}

// unpack calls f with the entries that e stands for, each with the id that the row
// of its act has.
func (e *Entry) unpack(f func(Entry)) {
	if len(e.Users) == 0 {
		f(*e)
		return
	}
	for _, s := range e.Users {
		a := act{e.Minute, e.Actor, s.User, e.Kind, e.Object, e.Outcome, e.Remote}
		one := a.entry()
		one.ID, one.Time = a.key(), time.UnixMicro(s.Time).UTC()
		one.RequestID, one.Count = s.RequestID, s.Count
		f(one)
	}
	for i := range e.More {
		e.More[i].unpack(f)
	}
}

// rows returns how many entries e stands for.
func (e *Entry) rows() int {
	n := max(len(e.Users), 1)
	for i := range e.More {
		n += e.More[i].rows()
	}
	return n
}

// merge adds what another entry of the same act has.
func (e *Entry) merge(o Entry) {
	if o.Time.Before(e.Time) {
		e.Time = o.Time
	}
	e.Count += o.Count
	e.RequestID = ""
}
