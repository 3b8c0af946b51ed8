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

// The change index of a table has the changes of one user after those of another, so that
// nobody can follow a shard as a whole by it. The journal says where to look: it names the
// tables and owners whose rows have changed, in the batch of the rows.
//
// A name for each command would add some 11 % to what an insert writes. So time is cut into
// spans of 4 seconds, by seqs, and a name stands once in each span, however often the owner's
// rows change in it. Whoever reads from within a span looks into the change index to see
// which of its names are meant.
//
// Entering a name again changes nothing. So what a replica remembers of the names that are
// there, and which commands it applies in one batch, shows nowhere.

// span is a number of seqs that share their names.
type span uint32

const spanBits = 32 // 2^12 ms

func spanOf(seq clock.Seq) span { return span(seq >> spanBits) }

// end returns the last seq of a span.
func (s span) end() clock.Seq { return clock.Seq(s)<<spanBits | (1<<spanBits - 1) }

// journal is what a shard knows of its journal.
type journal struct {
	on    bool // names are entered
	found bool // something is stored
	begun clock.Seq

	// Some of the names that are in the journal, the last one by itself.
	span  span
	names map[rowsOf]struct{}
	last  rowsOf
}

// maxNames bounds the names that a shard remembers.
const maxNames = 1 << 14

// Who writes to a shard: a process with a log of its own, or a cluster. A journal that the
// other one has begun is not whole.
const (
	writtenAlone    byte = 1
	writtenTogether byte = 2
)

const journalFormat = 1

// Notes stand among the names: a zero, since no table has that number, and what happened.
const (
	noteFenced byte = 1 // the table was made or changed its schema, was truncated or dropped
	noteErased byte = 2 // all that the owner had in the table goes, without changes
)

// enter has the journal name an owner whose row changes at a seq.
func (s *shard) enter(b *store.Batch, seq clock.Seq, t ident.TableID, owner ident.UserID) {
	j, name := &s.journal, rowsOf{t, owner}
	if !j.on || j.span == spanOf(seq) && j.last == name {
		return
	}
	if j.span != spanOf(seq) || len(j.names) >= maxNames {
		j.span = spanOf(seq)
		clear(j.names)
	}
	j.last = name
	if _, known := j.names[name]; known {
		return
	}
	j.names[name] = struct{}{}
	var room [64]byte
	key := binary.AppendUvarint(appendSpan(room[:0], j.span), uint64(t))
	b.Put(s.part, append(key, owner...), nil)
}

// note has the journal say what else happened to a table, or to an owner's part of it.
func (s *shard) note(
	b *store.Batch, seq clock.Seq, what byte, t ident.TableID, owner ident.UserID,
) {
	if s.journal.on {
		key := append(appendSpan(nil, spanOf(seq)), 0, what)
		b.Put(s.part, append(binary.AppendUvarint(key, uint64(t)), owner...), nil)
	}
}

func appendSpan(dst []byte, s span) []byte {
	return binary.BigEndian.AppendUint32(append(dst, keyName...), uint32(s))
}

// BeginJournals has the machine belong to a log of this process alone, and begins the
// journals that are not there; all of them unless it is known that no earlier release,
// which enters nothing, has written since.
func (m *Machine) BeginJournals(b *store.Batch, v *store.View, whole bool) error {
	m.alone = true
	for _, s := range m.all() {
		err := s.loadJournal(v, writtenAlone)
		if err != nil {
			return err
		}
		if !whole || !s.journal.on {
			s.beginJournal(b, writtenAlone)
		}
	}
	return nil
}

// HandJournals has a server alone go on with the journals of a cluster, or a cluster with those of
// a server alone. Journals that were not kept up are removed. Reload follows the commit of b.
func (m *Machine) HandJournals(b *store.Batch, v *store.View, toAlone bool) error {
	from, to := writtenAlone, writtenTogether
	if toAlone {
		from, to = to, from
	}
	for _, s := range m.all() {
		if err := s.loadJournal(v, from); err != nil {
			return err
		}
		// Other nodes get an untouched shard from its log alone, which knows of no journal.
		if s.journal.on && (toAlone || s.last > 0) {
			s.putJournal(b, to)
		} else if s.journal.found {
			b.DeleteRange(s.part, []byte(keyName), []byte(keyJournal))
			b.Delete(s.part, []byte(keyJournal))
		}
	}
	return nil
}

func (m *Machine) writers() byte {
	if m.alone {
		return writtenAlone
	}
	return writtenTogether
}

func (s *shard) beginJournal(b *store.Batch, writers byte) {
	if s.journal.found {
		b.DeleteRange(s.part, []byte(keyName), []byte(keyJournal))
	}
	s.journal = journal{on: true, found: true, begun: s.last, names: make(map[rowsOf]struct{})}
	s.putJournal(b, writers)
}

func (s *shard) putJournal(b *store.Batch, writers byte) {
	b.Put(s.part, []byte(keyJournal),
		binary.BigEndian.AppendUint64([]byte{journalFormat, writers}, uint64(s.journal.begun)))
}

// keepJournal begins a shard's journal, or trims the one that is there.
func (m *Machine) keepJournal(b *store.Batch, s *shard, c *command.Command) Outcome {
	out := Outcome{Seq: s.next(c)}
	s.last, s.dirty = out.Seq, true
	if !s.journal.on {
		s.beginJournal(b, m.writers())
	} else if below := min(c.Journal.Below, s.last); below > s.journal.begun+1 {
		b.DeleteRange(s.part, []byte(keyName), appendSpan(nil, spanOf(below)))
		s.journal.begun = below - 1
		s.putJournal(b, m.writers())
	}
	return out
}

func (s *shard) loadJournal(v *store.View, writers byte) (err error) {
	s.journal, err = readJournal(v, s.part, writers)
	s.journal.names = make(map[rowsOf]struct{})
	return err
}

// readJournal reads where a journal begins. One of another format, or that others have
// written, is found but not on.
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

// Part is what an owner has in a table. The owner is "" in tables that are not per user.
type Part struct {
	Table ident.TableID
	Owner ident.UserID
}

// entry is a name in a journal, or a note.
type entry struct {
	Part
	span span
	note byte
}

func parseEntry(key []byte) (e entry, err error) {
	const head = len(keyName) + 4
	if len(key) <= head {
		return e, errJournal
	}
	e.span = span(binary.BigEndian.Uint32(key[len(keyName):]))
	rest := key[head:]
	if rest[0] == 0 && len(rest) > 1 {
		e.note, rest = rest[1], rest[2:]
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

// JournalPage tells what has happened in a shard behind a cursor, up to Next.
type JournalPage struct {
	// Changed has changes there, which table.Table.Changes reads.
	Changed []Part
	// Expired had changes there, in streams, which went before they were read.
	Expired []Part
	// Erased was erased, maybe before the cursor, and may have changed again.
	Erased []Part
	// Fenced are tables that were made, got another schema, were truncated or dropped,
	// maybe before the cursor.
	Fenced []ident.TableID
	// Next is the cursor of the next page, and that of this one when nothing is left.
	Next clock.Seq
}

// Read returns what has happened behind a cursor, as of v: limit names or as many more as
// the last 4 seconds of the page have. The cursor is the Next of a page, or the applied seq
// at which its reader has read everything. It is CURSOR_TOO_OLD when the journal does not
// say what happened since: its reader has to read everything again, and go on from there.
func (j Journal) Read(ctx context.Context, v *store.View, from clock.Seq, limit int) (
	page JournalPage, err error,
) {
	return j.ReadOf(ctx, v, from, limit, func(Part) bool { return true })
}

// ReadOf is Read with only the wanted parts in Changed and Expired. It does not open the change
// indexes of the others, which is most of what a page costs.
func (j Journal) ReadOf(
	ctx context.Context, v *store.View, from clock.Seq, limit int, wanted func(Part) bool,
) (page JournalPage, err error) {
	if page.Next, err = j.covers(v, from); err != nil {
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
	var names []Part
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
		switch e.note {
		case 0:
			if wanted(e.Part) {
				names = append(names, e.Part)
			}
		case noteFenced:
			page.Fenced = append(page.Fenced, e.Table)
		case noteErased:
			page.Erased = append(page.Erased, e.Part)
		}
	}
	if err := it.Err(); err != nil {
		return page, err
	}
	return page, j.sort(ctx, v, from, names, &page)
}

// Earliest returns the oldest cursor that Read takes. It is UNSUPPORTED while the shard has no
// journal.
func (j Journal) Earliest(v *store.View) (clock.Seq, error) {
	state, err := readJournal(v, j.part, j.writers)
	if err == nil && !state.on {
		err = fault.New(fault.Unsupported, "partition %s has no journal yet; run CLUSTER UPGRADE "+
			"once all nodes run this release", j.part.Name)
	}
	return state.begun, err
}

// covers returns what the shard has applied. It refuses a cursor that does not tell what its
// reader lacks.
func (j Journal) covers(v *store.View, from clock.Seq) (applied clock.Seq, err error) {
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

// sort puts names where they belong by what the change indexes have.
func (j Journal) sort(
	ctx context.Context, v *store.View, from clock.Seq, names []Part, page *JournalPage,
) error {
	fences := make(map[ident.TableID]command.Fence)
	for _, n := range names {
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

// Due returns what keeps the journal as it should be: begun, and without what is from below
// a seq; nil when there is nothing to do.
func (j Journal) Due(v *store.View, below clock.Seq) (*command.Journal, error) {
	state, err := readJournal(v, j.part, j.writers)
	if err != nil {
		return nil, err
	}
	if !state.on {
		return new(command.Journal), nil
	}
	it := v.Scan(j.part, store.Range{
		Lo: []byte(keyName), Hi: appendSpan(nil, spanOf(max(below, 0))),
	})
	defer it.Close()
	if it.Next() {
		return &command.Journal{Below: below}, nil
	}
	return nil, it.Err()
}
