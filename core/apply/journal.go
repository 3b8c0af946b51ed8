package apply

import (
	"context"
	"encoding/binary"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/table"
)

// A table's change index is ordered by owner, so it can't list a whole shard's
// recent changes. The journal fills that gap: its entries name the tables and owners
// whose rows have changed. An entry is written in the same batch as the rows.
//
// One entry per command would add about 11% to the bytes that an insert writes. So seqs are
// grouped into spans of 4 seconds, and a table and owner have at most one entry per span. A reader
// whose cursor is inside a span checks the change index to see which entries have later changes.
//
// Writing an entry twice has no effect, so the stored journal depends neither
// on a replica's cache of recent entries nor on its batching.

// span numbers an interval of about 4 seconds of seqs. It is the journal's unit of time.
type span uint32

const spanBits = 32 // the low bits of a seq that one span covers, which is 2^12 ms

func spanOf(seq clock.Seq) span { return span(seq >> spanBits) }

// end returns the last seq of a span.
func (s span) end() clock.Seq { return clock.Seq(s)<<spanBits | (1<<spanBits - 1) }

type journal struct {
	on    bool // the journal is complete, and new entries are written
	found bool // a header is stored, even if the journal is not usable
	// begun is the seq after which the journal covers all changes.
	begun clock.Seq

	// span and parts cache the tables and owners with an entry in the current span; last is newest.
	span  span
	parts map[rowsOf]struct{}
	last  rowsOf
}

const maxCachedParts = 1 << 14

// The journal's header records whether a single server or a cluster maintains
// it. A journal of the other kind may have missed changes, and is not used.
const (
	writtenStandalone byte = 1
	writtenByCluster  byte = 2
)

const journalFormat = 1

// Events are journal entries for something other than a change of rows. Their key
// has a zero, which is no table's id, and one of these bytes before the table.
const (
	eventFenced byte = 1 // the table was created, altered, truncated or dropped
	eventErased byte = 2 // the owner's rows were erased, which the history doesn't show
)

// journalChange adds a journal entry for a change to an owner's rows at seq, unless it is cached.
func (s *shard) journalChange(b *store.Batch, seq clock.Seq, t ident.TableID, owner ident.UserID) {
	j, name := &s.journal, rowsOf{t, owner}
	if !j.on || j.span == spanOf(seq) && j.last == name {
		return
	}
	if j.span != spanOf(seq) || len(j.parts) >= maxCachedParts {
		j.span = spanOf(seq)
		clear(j.parts)
	}
	j.last = name
	if _, known := j.parts[name]; known {
		return
	}
	j.parts[name] = struct{}{}
	var room [64]byte
	key := binary.AppendUvarint(appendSpan(room[:0], j.span), uint64(t))
	b.Put(s.part, append(key, owner...), nil)
}

func (s *shard) journalEvent(
	b *store.Batch, seq clock.Seq, event byte, t ident.TableID, owner ident.UserID,
) {
	if s.journal.on {
		key := append(appendSpan(nil, spanOf(seq)), 0, event)
		b.Put(s.part, append(binary.AppendUvarint(key, uint64(t)), owner...), nil)
	}
}

func appendSpan(dst []byte, s span) []byte {
	return binary.BigEndian.AppendUint32(append(dst, keyEntry...), uint32(s))
}

// BeginJournals puts the machine into single-server mode, and starts the
// journals that are missing. Unless complete is set, it restarts all of them,
// because an older release may have written rows without journal entries.
func (m *Machine) BeginJournals(b *store.Batch, v *store.View, complete bool) error {
	m.standalone = true
	for _, s := range m.all() {
		err := s.loadJournal(v, writtenStandalone)
		if err != nil {
			return err
		}
		if !complete || !s.journal.on {
			s.beginJournal(b, writtenStandalone)
		}
	}
	return nil
}

// HandJournals transfers the journals from a cluster to a single server, or the reverse. It
// deletes those that were not maintained. The caller must commit b and then call Reload.
func (m *Machine) HandJournals(b *store.Batch, v *store.View, toStandalone bool) error {
	from, to := writtenStandalone, writtenByCluster
	if toStandalone {
		from, to = to, from
	}
	for _, s := range m.all() {
		if err := s.loadJournal(v, from); err != nil {
			return err
		}
		// A shard that was never written loses its journal on joining a cluster, because other
		// nodes rebuild the shard from its log and would not get the journal.
		if s.journal.on && (toStandalone || s.last > 0) {
			s.putJournal(b, to)
		} else if s.journal.found {
			b.DeleteRange(s.part, []byte(keyEntry), []byte(keyJournal))
			b.Delete(s.part, []byte(keyJournal))
		}
	}
	return nil
}

func (m *Machine) writers() byte {
	if m.standalone {
		return writtenStandalone
	}
	return writtenByCluster
}

func (s *shard) beginJournal(b *store.Batch, writers byte) {
	if s.journal.found {
		b.DeleteRange(s.part, []byte(keyEntry), []byte(keyJournal))
	}
	s.journal = journal{on: true, found: true, begun: s.last, parts: make(map[rowsOf]struct{})}
	s.putJournal(b, writers)
}

func (s *shard) putJournal(b *store.Batch, writers byte) {
	b.Put(s.part, []byte(keyJournal),
		binary.BigEndian.AppendUint64([]byte{journalFormat, writers}, uint64(s.journal.begun)))
}

// maintainJournal starts a shard's journal, or else deletes its entries before c.Journal.Below.
func (m *Machine) maintainJournal(b *store.Batch, s *shard, c *command.Command) Outcome {
	out := Outcome{Seq: s.nextSeq(c)}
	s.last, s.dirty = out.Seq, true
	if !s.journal.on {
		s.beginJournal(b, m.writers())
	} else if below := min(c.Journal.Below, s.last); below > s.journal.begun+1 {
		b.DeleteRange(s.part, []byte(keyEntry), appendSpan(nil, spanOf(below)))
		s.journal.begun = below - 1
		s.putJournal(b, m.writers())
	}
	return out
}

func (s *shard) loadJournal(v *store.View, writers byte) (err error) {
	s.journal, err = readJournal(v, s.part, writers)
	s.journal.parts = make(map[rowsOf]struct{})
	return err
}

// readJournal reads a journal's header. If its format is unknown, or it was not
// maintained in the mode that writers names, the result has found set but not on.
func readJournal(v *store.View, p store.Partition, writers byte) (j journal, err error) {
	val, found, err := v.Get(p, []byte(keyJournal))
	if err != nil || !found {
		return journal{}, err
	}
	if j.found = true; len(val) > 0 && val[0] != journalFormat {
		return j, nil
	}
	if len(val) != 10 || val[2] > 0x7F {
		return journal{}, errJournal
	}
	j.on, j.begun = val[1] == writers, clock.Seq(binary.BigEndian.Uint64(val[2:]))
	return j, nil
}

var errJournal = fault.New(fault.Corruption, "the journal of a shard is damaged")

// Part identifies one owner's rows of a table. The owner is "" in tables that are not per user.
type Part struct {
	Table ident.TableID
	Owner ident.UserID
}

// entry is a decoded journal key. event is 0 for a change of rows.
type entry struct {
	Part
	span  span
	event byte
}

func parseEntry(key []byte) (e entry, err error) {
	const head = len(keyEntry) + 4
	if len(key) <= head {
		return e, errJournal
	}
	e.span = span(binary.BigEndian.Uint32(key[len(keyEntry):]))
	rest := key[head:]
	if rest[0] == 0 && len(rest) > 1 {
		e.event, rest = rest[1], rest[2:]
	}
	t, n := binary.Uvarint(rest)
	if n <= 0 || t == 0 || t > 1<<32-1 {
		return e, errJournal
	}
	e.Part = Part{ident.TableID(t), ident.UserID(rest[n:])}
	return e, nil
}

// Journal reads the journal of a shard. It is safe for concurrent use.
type Journal struct {
	db      *store.DB
	part    store.Partition
	writers byte
}

// Journal returns the journal of a shard.
func (m *Machine) Journal(id ident.ShardID) (Journal, error) {
	p, err := m.Partition(id)
	return Journal{m.db, p, m.writers()}, err
}

// JournalPage lists the tables and owners that changed in a shard after a cursor, up to Next.
type JournalPage struct {
	// Changed lists the tables and owners changed in this page; table.Table.Changes reads them.
	Changed []Part
	// Expired lists the owners in TTL tables whose changes may have expired before this read.
	Expired []Part
	// Erased lists the tables and owners that were erased, possibly before the cursor. They may
	// have new rows.
	Erased []Part
	// Fenced lists tables created, altered, truncated or dropped, possibly before the cursor.
	Fenced []ident.TableID
	// Next is the cursor for the next page. It is unchanged if nothing is left to read.
	Next clock.Seq
}

// Read returns the page after the cursor from, as of v. A page ends with the 4-second
// span in which it reaches limit entries. from is the Next of a page, or the applied
// seq at which the caller has read all rows. Read returns CURSOR_TOO_OLD if the
// journal does not cover the cursor; the caller must then read all rows again.
func (j Journal) Read(ctx context.Context, v *store.View, from clock.Seq, limit int) (
	page JournalPage, err error,
) {
	return j.ReadOf(ctx, v, from, limit, func(Part) bool { return true })
}

// ReadOf is like Read, but lists only the tables and owners that wanted accepts in Changed and
// Expired. It does not open the change indexes of the others, which is most of a page's cost.
func (j Journal) ReadOf(
	ctx context.Context, v *store.View, from clock.Seq, limit int, wanted func(Part) bool,
) (page JournalPage, err error) {
	if page.Next, err = j.checkCursor(v, from); err != nil {
		return page, err
	}
	shard, _ := j.part.Name.UserShard()
	owners, err := v.Owners(shard)
	if err != nil {
		return page, err
	}
	it := v.Scan(j.part, store.Range{Lo: appendSpan(nil, spanOf(from+1)), Hi: []byte(keyJournal)})
	defer it.Close()
	seen := make(map[entry]struct{})
	var parts []Part
	for last := spanOf(from + 1); it.Next(); {
		e, err := parseEntry(it.Key())
		if err != nil {
			return page, err
		}
		if e.span != last && len(seen) >= limit && len(seen) > 0 {
			if page.Next, err = Settled(v, j.part, min(page.Next, last.end())); err != nil {
				return page, err
			}
			break
		}
		last, e.span = e.span, 0
		if _, again := seen[e]; again || !owners.Has(e.Owner) {
			continue
		}
		seen[e] = struct{}{}
		switch e.event {
		case 0:
			if wanted(e.Part) {
				parts = append(parts, e.Part)
			}
		case eventFenced:
			page.Fenced = append(page.Fenced, e.Table)
		case eventErased:
			page.Erased = append(page.Erased, e.Part)
		}
	}
	if err := it.Err(); err != nil {
		return page, err
	}
	return page, j.classify(ctx, v, from, parts, &page)
}

// Earliest returns the oldest cursor that Read accepts, or UNSUPPORTED if the shard has no journal.
func (j Journal) Earliest(v *store.View) (clock.Seq, error) {
	state, err := readJournal(v, j.part, j.writers)
	if err == nil && !state.on {
		err = fault.New(fault.Unsupported, "partition %s has no journal yet; run CLUSTER UPGRADE "+
			"once all nodes run this release", j.part.Name)
	}
	return state.begun, err
}

// checkCursor returns the applied seq, or CURSOR_TOO_OLD if from is outside the journal or skipped.
func (j Journal) checkCursor(v *store.View, from clock.Seq) (applied clock.Seq, err error) {
	begun, err := j.Earliest(v)
	if err != nil {
		return 0, err
	}
	if applied, err = AppliedSeq(v, j.part); err != nil {
		return 0, err
	}
	lost, err := InGap(v, j.part, from)
	if err == nil && (lost || from < begun || from > applied) {
		err = fault.New(fault.CursorTooOld, "the changes since cursor %s are not available "+
			"(partition %s has changes from %s to %s); read all rows again",
			from, j.part.Name, begun, applied)
	}
	return applied, err
}

// classify adds each part to page.Changed if its change index has a change in
// the page's range, and otherwise to page.Expired if its table has a TTL.
func (j Journal) classify(
	ctx context.Context, v *store.View, from clock.Seq, parts []Part, page *JournalPage,
) error {
	fences := make(map[ident.TableID]command.Fence)
	for _, n := range parts {
		f, known := fences[n.Table]
		if !known {
			var err error
			if f, _, err = Told(v, j.part, n.Table); err != nil {
				return err
			}
			fences[n.Table] = f
		}
		p, ok := j.db.Partition(f.Partition)
		if !ok || f.Dropped {
			continue
		}
		changes := table.Table{Part: p}.Changes(ctx, v, n.Owner, from)
		found := changes.Next() && changes.Entry().Seq <= page.Next
		if err := changes.Close(); err != nil {
			return err
		}
		switch {
		case found:
			page.Changed = append(page.Changed, n)
		case f.TTL > 0:
			page.Expired = append(page.Expired, n)
		}
	}
	return nil
}

// Due returns the command that starts a missing journal, or that trims its
// entries from before the seq below. It returns nil if neither is needed.
func (j Journal) Due(v *store.View, below clock.Seq) (*command.Journal, error) {
	state, err := readJournal(v, j.part, j.writers)
	if err != nil {
		return nil, err
	}
	if !state.on {
		return new(command.Journal), nil
	}
	it := v.Scan(j.part, store.Range{
		Lo: []byte(keyEntry), Hi: appendSpan(nil, spanOf(max(below, 0))),
	})
	defer it.Close()
	if it.Next() {
		return &command.Journal{Below: below}, nil
	}
	return nil, it.Err()
}
