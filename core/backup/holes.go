package backup

import (
	"encoding/binary"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/apply"
	"github.com/kalamdb/kalamdb-go/core/group"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
)

// hole is a period for which an increment lacks the changes of an owner in a table, because a drop
// destroyed them first. The moments before and after it are complete.
type hole struct {
	apply.Part // the owner is "" for all
	from, to   clock.Seq
}

func (t *taking) addHole(p apply.Part, to clock.Seq) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.delta.holes = append(t.delta.holes, hole{p, slices.Min(t.From), to})
}

func (t *taking) writeHoles() error {
	if len(t.delta.holes) == 0 {
		return nil
	}
	var b []byte
	for _, h := range t.delta.holes {
		b = appendBytes(binary.AppendUvarint(b, uint64(h.Table)), h.Owner)
		b = binary.AppendUvarint(binary.AppendUvarint(b, uint64(h.from)), uint64(h.to))
	}
	return t.w.frame(spot{kind: frameHoles}, b)
}

func (b *backup) parseHoles(body []byte) (list []hole, err error) {
	r := fields{b: body}
	for len(r.b) > 0 {
		of := apply.Part{Table: ident.TableID(r.uint()), Owner: ident.UserID(r.bytes())}
		list = append(list, hole{of, clock.Seq(r.uint()), clock.Seq(r.uint())})
	}
	if r.bad {
		return nil, b.damaged("its list of missing changes is invalid")
	}
	return list, nil
}

// checkHoles refuses a moment for which the last link lacks changes of the wanted rows.
func (f *filling) checkHoles() error {
	holes, err := f.holes()
	if err != nil {
		return err
	}
	for _, h := range holes {
		t := f.tables[h.Table]
		if t == nil || !f.as.After(h.from.Time()) || f.as.After(h.to.Time()) ||
			f.until >= h.to && f.last().lastShipment == 0 ||
			h.Owner != "" && (!f.of(h.Owner) || f.gone.upTo(h.Owner) >= h.to) {
			continue
		}
		return fault.New(fault.NotFound, "the backups are missing the changes to table %s "+
			"between %s and %s, because its rows were dropped before they were backed up; the "+
			"latest moment before that is %[2]s; to restore that, add UNTIL '%[2]s' (kalam "+
			"restore --until)", t.was.FullName(),
			formatTime(h.from.Time()), formatTime(h.to.Time()))
	}
	return nil
}

// holes returns the holes of the last increment.
func (c *chain) holes() (list []hole, err error) {
	last := c.last()
	if last.Kind == Full {
		return nil, nil
	}
	if last.version == 1 {
		return c.oldHoles()
	}
	err = c.eachFrame(len(c.links)-1, isKind(frameHoles), func(b *backup, _ *spot, body []byte) error {
		more, err := b.parseHoles(body)
		list = append(list, more...)
		return err
	})
	return list, err
}

// oldHoles derives the holes of an increment of release 0.2, which has no changes at all of tables
// and owners that were dropped during its period.
func (c *chain) oldHoles() (list []hole, err error) {
	if c.until == clock.MaxSeq {
		return nil, nil
	}
	last := c.last()
	from := slices.Min(last.From)
	before, err := c.tables(Scope{})
	if err != nil {
		return nil, err
	}
	after, err := (&chain{place: c.place, links: c.links, until: clock.MaxSeq}).tables(Scope{})
	if err != nil {
		return nil, err
	}
	stayed := make(map[ident.TableID]bool)
	for _, t := range after {
		stayed[t.ID] = true
	}
	for _, t := range before {
		if !stayed[t.ID] {
			list = append(list, hole{apply.Part{Table: t.ID}, from, slices.Max(last.To)})
		}
	}
	link := len(c.links) - 1
	err = c.eachFrame(link, isKind(frameChanges), func(b *backup, s *spot, body []byte) error {
		return b.eachChange(body, func(ch *changed) error {
			if ch.flags&changeErased != 0 {
				list = append(list, hole{apply.Part{Table: s.table, Owner: ident.UserID(s.key)}, from, ch.seq})
			}
			return nil
		})
	})
	return list, err
}

// droppedGroups returns the groups that were dropped at the chain's moment, and whose rows a job
// had yet to remove.
func (c *chain) droppedGroups() (map[ident.UserID]bool, error) {
	docs, err := decodeDocs[group.Group](c, catalog.KeptGroups, hasOwner)
	dropped := make(map[ident.UserID]bool)
	for _, d := range docs {
		if d.value.Dropped != nil {
			dropped[d.owner] = true
		}
	}
	return dropped, err
}
