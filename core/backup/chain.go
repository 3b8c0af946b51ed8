package backup

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/store/row"
)

// chain is what a restore reads: a full backup and the increments after it, up to a moment.
type chain struct {
	*place
	links []*backup
	until clock.Seq // later changes are left out
	as    time.Time // the moment, as near as the backups can come to it

	clockWarning string // see checkClock

	neededFiles func() (map[string]bool, error) // names of the shared files that the links list
}

// shipmentMemory bounds the shipments that a chain holds in memory. A live server merges and
// deletes them within minutes, which is less than a large restore takes to get to them.
const shipmentMemory = 256 << 20

// openChain opens the packs of a chain, which are read under ctx, and checks that each one begins
// where the one before it ends.
func (p *place) openChain(ctx context.Context, list []*entry) (*chain, error) {
	c := &chain{place: p, until: clock.MaxSeq, links: make([]*backup, len(list))}
	c.neededFiles = sync.OnceValues(c.listFiles)
	indexes, keep, errs := make([]int, len(list)), make([]bool, len(list)), make([]error, len(list))
	memory := int64(0)
	for i, e := range list {
		if indexes[i] = i; e.kind == Log {
			memory += e.info.Size
			keep[i] = memory <= shipmentMemory
		}
	}
	err := forEach(ctx, indexes, func(i int) error {
		b, err := p.openEntry(ctx, list[i])
		switch {
		case err != nil:
		case keep[i]:
			err = b.preload(b.size)
		case b.size > int64(len(b.start)):
			b.start = nil // thousands of links would hold it for nothing
		}
		c.links[i], errs[i] = b, err
		return nil
	})
	if err != nil {
		return nil, err
	}
	for i, b := range c.links {
		switch err = errs[i]; {
		case i == 0:
		case errors.Is(err, errKey) && c.links[i-1].seal != nil:
			err = damagedObject(p.Folder+list[i].name,
				"it can't be decrypted with the key of its base backup")
		case err == nil && !b.follows(c.links[i-1]):
			err = b.damaged("it does not begin where " + c.links[i-1].name + " ends")
		}
		if err != nil {
			return nil, c.gapAt(i, err)
		}
	}
	c.as = c.last().through()
	return c, nil
}

func (c *chain) last() *backup { return c.links[len(c.links)-1] }

func (b *backup) follows(base *backup) bool { return slices.Equal(b.From, base.To) }

// gapAt adds to an error about damage in a link how to restore the links before it.
func (c *chain) gapAt(link int, err error) error {
	if link == 0 || !fault.Is(err, fault.Corruption) {
		return err
	}
	return withRestorable(err, c.links[link-1].At)
}

// endWithShipment ends the chain of a cluster with the last shipment that has nothing from after
// until. The parts of a transaction have different seqs there, so only whole shipments are
// consistent.
func (c *chain) endWithShipment(until time.Time) error {
	for ; len(c.links) > 1 && c.last().through().After(until); c.links = c.links[:len(c.links)-1] {
		last := c.last()
		err := c.eachFrame(len(c.links)-1, isKind(frameShipments), func(_ *backup, _ *spot, body []byte,
		) error {
			r := fields{b: body}
			for len(r.b) > 0 {
				if end := clock.Seq(r.uint()); !end.Time().After(until) {
					last.lastShipment = end
				}
			}
			if r.bad {
				return last.damaged("its list of shipments is invalid")
			}
			return nil
		})
		if err != nil || last.lastShipment != 0 {
			c.as = last.lastShipment.Time().UTC()
			return err
		}
	}
	c.as = c.last().through()
	return nil
}

func isKind(kind frameKind) func(*spot) bool {
	return func(s *spot) bool { return s.kind == kind }
}

// eachFrame calls do with the wanted frames of the links from one on, in order. It sends the first
// requests for several links at once.
func (c *chain) eachFrame(from int, wanted func(*spot) bool,
	do func(b *backup, s *spot, body []byte) error,
) error {
	type reading struct {
		link   int
		frames *frames
		spots  []int
	}
	var all []reading
	for link := from; link < len(c.links); link++ {
		r, b := reading{link: link}, c.links[link]
		for i := range b.spots {
			if wanted(&b.spots[i]) {
				r.spots = append(r.spots, i)
			}
		}
		if len(r.spots) > 0 {
			r.frames = b.framesUpTo(r.spots[len(r.spots)-1])
			all = append(all, r)
		}
	}
	for group := range slices.Chunk(all, 2*transfersAtOnce) {
		var wg sync.WaitGroup
		errs := make([]error, len(group))
		for i, r := range group {
			if b := c.links[r.link]; int64(len(b.start)) < b.size {
				wg.Go(func() { _, errs[i] = r.frames.part(b.spots[r.spots[0]].at, frameHead) })
			}
		}
		wg.Wait()
		for i, r := range group {
			b := c.links[r.link]
			for _, n := range r.spots {
				var body []byte
				if errs[i] == nil {
					body, errs[i] = r.frames.frame(n)
				}
				if errs[i] != nil {
					return c.gapAt(r.link, errs[i])
				}
				if err := do(b, &b.spots[n], body); err != nil {
					return err
				}
			}
			r.frames.buf = nil
		}
	}
	return nil
}

// docKey names a document of a system table.
type docKey struct {
	owner ident.UserID
	pk    string
}

// docs returns the rows of a system table as they were.
func (c *chain) docs(k *catalog.Kept) (map[docKey]row.Record, error) {
	id, all := k.Table().ID, make(map[docKey]row.Record)
	wanted := func(s *spot) bool {
		return s.table == id && (s.kind == framePairs || s.kind == frameChanges)
	}
	return all, c.eachFrame(0, wanted, func(b *backup, s *spot, body []byte) error {
		if s.kind == frameChanges {
			return b.eachChange(body, func(ch *changed) error {
				if ch.seq <= c.until {
					c.document(all, ident.UserID(s.key), ch)
				}
				return nil
			})
		}
		return b.eachPair(body, func(key, val []byte) error {
			u, pk, err := row.SplitKey(key)
			if err != nil {
				return err
			}
			all[docKey{u, string(pk)}], err = row.ParseRecord(val)
			return err
		})
	})
}

// decodedDoc is a document of a backup in the type of the package that defines it.
type decodedDoc[T any] struct {
	docKey
	seq   clock.Seq
	value *T
}

// decodeDocs decodes the documents that docs returns: all, or those that keep accepts.
func decodeDocs[T any](c *chain, k *catalog.Kept, keep func(docKey) bool) (
	list []decodedDoc[T], err error,
) {
	docs, err := c.docs(k)
	for key, rec := range docs {
		if err == nil && (keep == nil || keep(key)) {
			d := decodedDoc[T]{key, rec.Seq, new(T)}
			list, err = append(list, d), k.Decode(rec, d.value)
		}
	}
	return list, err
}

func hasOwner(key docKey) bool { return key.owner != "" }

func (c *chain) document(all map[docKey]row.Record, u ident.UserID, ch *changed) {
	switch {
	case ch.flags&changeErased != 0:
		for k, rec := range all {
			if k.owner == u && rec.Seq <= ch.seq {
				delete(all, k)
			}
		}
	case ch.rec.Deleted:
		delete(all, docKey{u, string(ch.pk)})
	default:
		all[docKey{u, string(ch.pk)}] = ch.rec
	}
}

// eachPair calls f with the pairs in a frame.
func (b *backup) eachPair(body []byte, f func(key, val []byte) error) error {
	r := fields{b: body}
	for len(r.b) > 0 {
		key, val := r.bytes(), r.bytes()
		if r.bad {
			return b.damaged("a key-value pair can't be decoded")
		}
		if err := f(key, val); err != nil {
			return err
		}
	}
	return nil
}

// tables returns the definitions of the scope's tables as they were.
func (c *chain) tables(want Scope) (list []*ddl.Table, err error) {
	docs, err := decodeDocs[ddl.Table](c, catalog.KeptTables, nil)
	if err != nil {
		return nil, err
	}
	for _, d := range docs {
		if t := d.value; t.State == ddl.Ready && t.Kind != ddl.SystemTable &&
			(want.Namespace == "" || t.Namespace == want.Namespace) &&
			(want.Owner == "" || want.has(t)) {
			list = append(list, t)
		}
	}
	slices.SortFunc(list, func(a, b *ddl.Table) int { return cmp.Compare(a.ID, b.ID) })
	return list, nil
}

// namespaces returns those of the scope.
func (c *chain) namespaces(want Scope) (list []*ddl.Namespace, err error) {
	docs, err := decodeDocs[ddl.Namespace](c, catalog.KeptNamespaces, nil)
	if err != nil {
		return nil, err
	}
	for _, d := range docs {
		if n := d.value; want.Namespace == "" || n.Name == want.Namespace {
			list = append(list, n)
		}
	}
	return list, nil
}
