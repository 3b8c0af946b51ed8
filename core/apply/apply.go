package apply

import (
	"fmt"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/live"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/row"
	"github.com/kalamdb/kalamdb-go/store/table"
)

// Apply stages commands in b that happen together or not at all, one a shard,
// and returns what became of each, in order. v is the state before b; earlier
// commands of b are seen through it. Refused commands leave nothing in b: the
// reason is in the outcome of the one that was refused. An error return means
// that the store can't be read, and the batch is to be dropped.
func (m *Machine) Apply(b *store.Batch, v *store.View, cs []*command.Command) ([]Outcome, error) {
	outs := make([]Outcome, len(cs))
	admitted := make([]admission, len(cs))
	m.align(cs)
	for i, c := range cs {
		s, err := m.shard(c.Shard)
		if err != nil {
			outs[i].Err = err
			return outs, nil
		}
		var done bool
		if outs[i], admitted[i], done, err = s.admit(b, v, c); err != nil || done {
			return outs, err
		}
	}
	for i, c := range cs {
		if c.OnlyValidates() {
			continue
		}
		var err error
		if outs[i], err = m.change(b, v, c, admitted[i]); err != nil {
			return nil, err
		}
	}
	return outs, nil
}

// align gives commands that happen together one time, so that who goes back to a moment finds all
// of them or none.
func (m *Machine) align(cs []*command.Command) {
	if len(cs) < 2 {
		return
	}
	first, rows := clock.Seq(0), 0
	for _, c := range cs {
		if int(c.Shard) < len(m.all()) {
			first, rows = max(first, m.all()[c.Shard].next(c)), max(rows, len(c.Writes))
		}
	}
	if last := first + clock.Seq(rows); !last.Time().Equal(first.Time()) {
		first = clock.SeqAt(last.Time())
	}
	for _, c := range cs {
		c.Clock = first
	}
}

// admission is what a command meets: the records under the keys of its writes, and
// what those that append make of them.
type admission struct {
	present []*row.Record
	// By number of the write, nil for none.
	appended map[int]appended
	lost     map[int]ident.SegmentID // where rows were that are cold no more

	inPieces bool // no earlier release reads the store, so appends may store just their text
}

// admit tells whether a command may be applied, and reads the records under
// its keys. done is true when it is refused or was applied before.
func (s *shard) admit(b *store.Batch, v *store.View, c *command.Command) (
	out Outcome, a admission, done bool, err error,
) {
	if out = s.outdated(c); out.Err != nil {
		return out, a, true, nil
	}
	if out = s.admitDuringSplit(c); out.Err != nil {
		return out, a, true, nil
	}
	if c.Decide != nil || c.Resolve != nil {
		if c.Decide != nil && s.id != ident.SystemShard {
			out.Err = fault.New(fault.Internal,
				"only the system shard can record the outcome of a transaction")
		}
		return out, a, out.Err != nil, nil
	}
	if c.Prepare != nil {
		if out, done, err = s.mayPrepare(b, v, c); done || err != nil {
			return out, a, done, err
		}
	}
	if c.Request != nil {
		if out, done, err = s.repeat(b, v, c); done || err != nil {
			return out, a, done, err
		}
	}
	if out = s.moved(c); out.Err != nil {
		return out, a, true, nil
	}
	if out = s.locked(c); out.Err != nil {
		return out, a, true, nil
	}
	if a, out, err = s.meet(b, v, c, s.next(c)); err == nil && out.Err == nil {
		out, err = s.checkKeys(b, v, c)
	}
	if err == nil && out.Err == nil {
		out, err = s.checkReads(b, v, c)
	}
	return out, a, out.Err != nil, err
}

// meet checks the preconditions of a command's writes, and returns what they meet.
// Rows with a TTL are judged as of now.
func (s *shard) meet(b *store.Batch, v *store.View, c *command.Command, now clock.Seq) (
	a admission, out Outcome, err error,
) {
	a.present = make([]*row.Record, len(c.Writes))
	for i := range c.Writes {
		w := &c.Writes[i]
		a.present[i], out, err = s.check(b, v, w, now)
		if err == nil && out.Err == nil {
			out = a.thaw(i, w)
		}
		if err == nil && out.Err == nil && w.Op == row.Append {
			out, err = a.extend(i, w)
		}
		if err != nil || out.Err != nil {
			out.Refused = i
			return a, out, err
		}
	}
	out, err = s.unique(b, v, c, a.present, now)
	return a, out, err
}

// change stages an admitted command.
func (m *Machine) change(
	b *store.Batch, v *store.View, c *command.Command, a admission,
) (out Outcome, err error) {
	s := m.all()[c.Shard]
	if err := m.advance(b, s, c); err != nil {
		return Outcome{}, err
	}
	emptied, err := m.stepSplit(b, v, s, c)
	if err != nil {
		return Outcome{}, err
	}
	switch {
	case c.Decide != nil:
		return s.decide(b, v, c)
	case c.Resolve != nil:
		return s.resolve(b, v, c)
	case c.Prepare != nil:
		out.Seq = s.next(c)
		s.last, s.dirty = out.Seq, true
		return out, s.hold(b, c, out.Seq)
	case c.Journal != nil:
		return m.keepJournal(b, s, c), nil
	case c.Place != nil:
		return s.place(b, v, c)
	case len(c.Packs) > 0:
		return s.pack(b, v, c)
	case c.Forget != nil:
		return s.forget(b, v, c)
	case c.Gap:
		s.skipTo(b, s.next(c))
		return Outcome{Seq: s.last}, nil
	}
	first := s.next(c)
	for _, f := range c.Fences {
		names, err := m.raise(b, s, f, first)
		if err != nil {
			return Outcome{}, err
		}
		emptied = append(emptied, names...)
		s.note(b, first, noteFenced, f.Table, "")
	}
	s.setIndexes(b, c.Indexes)
	a.inPieces = m.CommandVersion() >= command.Release04
	if out, err = s.stageWrites(b, v, c, a, first); err != nil {
		return Outcome{}, err
	}
	out.Emptied, out.Cut = emptied, c.Split != nil && c.Split.Step == command.SplitCut
	if out.Edited, out.Swapped, err = s.freeze(b, v, c, out.Seq); err != nil {
		return Outcome{}, err
	}
	if c.Trim != nil {
		if out.Trim, out.Changes, err = s.trim(b, v, c.Trim, out.Seq); err != nil {
			return Outcome{}, err
		}
	}
	if e := c.Erase; e != nil {
		if out.Trim, err = s.erase(b, v, e, out.Seq); err != nil {
			return Outcome{}, err
		}
		if e.Cursor == nil && !e.Entries { // the first piece
			s.note(b, out.Seq, noteErased, e.Table, e.User)
		}
	}
	return out, nil
}

// stageWrites stages the writes and the request of a command, whose rows get seqs
// from first on.
func (s *shard) stageWrites(
	b *store.Batch, v *store.View, c *command.Command, a admission, first clock.Seq,
) (out Outcome, err error) {
	carried, err := s.carry(b, v, c.Writes, a.present)
	if err != nil {
		return Outcome{}, err
	}
	if err := s.moveEntries(b, v, c.Writes, a.present, carried); err != nil {
		return Outcome{}, err
	}
	if err := s.raiseCounters(b, v, c.Writes); err != nil {
		return Outcome{}, err
	}
	s.markReads(b, c.Writes, first)
	if out.Changes, err = s.changeRows(b, v, c, &a, carried, first); err != nil {
		return Outcome{}, err
	}
	out.Seq = first + clock.Seq(max(len(out.Changes)-1, 0))
	s.last, s.dirty = out.Seq, true
	if c.Request == nil {
		return out, nil
	}
	if len(c.Writes) > 0 { // a command without writes may be the record of an error
		if err := s.rememberNumbered(b, v, c.Request); err != nil {
			return Outcome{}, err
		}
	}
	return out, s.remember(b, v, c.Request, out.Seq)
}

// changeRows stages the writes of an admitted command, which get seqs from first
// on.
func (s *shard) changeRows(
	b *store.Batch, v *store.View, c *command.Command, a *admission, carried []carriage,
	first clock.Seq,
) ([]live.Change, error) {
	lasts := lastOfRows(c.Writes)
	n := len(c.Writes)
	for n > 0 && !changes(c.Writes[n-1].Op) { // conditions come last
		n--
	}
	list := make([]live.Change, 0, n)
	for i := range c.Writes {
		w := &c.Writes[i]
		if !changes(w.Op) {
			continue
		}
		seq := first + clock.Seq(len(list))
		staged := a.write(i, w, seq, lasts[i])
		if carried != nil {
			staged.Entries = carried[i].has
		}
		change, err := s.stage(b, s.tables[w.Table], staged)
		if err == nil {
			err = s.lose(b, v, w, a, i, seq)
		}
		if err != nil {
			return nil, err
		}
		list = append(list, change)
	}
	return list, nil
}

// changes reports whether an operation changes its row.
func changes(op row.Op) bool { return command.ChangesRow(op) }

// next is the seq that a command begins with. It is also the time that rows of
// streams are judged by.
func (s *shard) next(c *command.Command) clock.Seq { return max(c.Clock, s.last+1) }

// lastOfRows marks the last change of each user's rows of each table, where a
// reader of those rows' history finds the end of the commit.
func lastOfRows(writes []command.Write) []bool {
	type rows struct {
		table ident.TableID
		user  ident.UserID
	}
	lasts := make([]bool, len(writes))
	if len(writes) == 1 {
		lasts[0] = true
		return lasts
	}
	seen := make(map[rows]bool)
	for i := len(writes) - 1; i >= 0; i-- {
		w := &writes[i]
		if k := (rows{w.Table, w.User}); changes(w.Op) && !seen[k] {
			seen[k], lasts[i] = true, true
		}
	}
	return lasts
}

// check tells whether a write's precondition holds. It returns the record that
// is stored under the key now, a tombstone included. A row that has expired at
// now counts as none.
func (s *shard) check(b *store.Batch, v *store.View, w *command.Write, now clock.Seq) (
	*row.Record, Outcome, error,
) {
	t := s.tables[w.Table]
	if (t != nil || w.Table == 0) && (w.Op == command.MarkRead || w.Op == command.Unread) {
		return nil, Outcome{}, nil // an intent does not lock this table's schema
	}
	if t == nil || t.fence.Dropped || w.Schema < t.fence.Min {
		return nil, replan, nil
	}
	if w.Op == command.Refer || w.Op == command.Count || w.Op == command.Unchanged {
		return nil, Outcome{}, nil // see checkKeys and checkReads
	}
	if w.Op == row.Insert && w.Expect == 0 {
		if none, err := s.above(v, t, w); none || err != nil {
			return nil, Outcome{}, err
		}
	}
	rec, found, err := t.table.Present(v, b, w.User, w.PK)
	if err != nil {
		return nil, Outcome{}, fmt.Errorf("partition %s: %w", t.table.Part.Name, err)
	}
	var present *row.Record
	live := clock.Seq(0)
	if found {
		kept := rec // most inserts find none
		present = &kept
		if t.lives(rec, now) {
			live = rec.Seq
		}
	}
	switch {
	case w.Op == row.Append && w.Expect == 0 && live == 0:
		return nil, reread, nil
	case live == w.Expect, w.Op == row.Append && w.Expect == 0:
		return present, Outcome{}, nil
	case w.Op == command.Fill:
		return nil, Outcome{}, nil // it was changed, with its entries
	case w.Expect == 0:
		return nil, Outcome{Err: fault.New(fault.DuplicateKey,
			"a row with this primary key was written concurrently")}, nil
	}
	return nil, Outcome{Err: fault.New(fault.TransactionConflict,
		"another write changed the same row; run it again")}, nil
}

// replan is the outcome of a write for a table as it is no more.
var replan = Outcome{Stale: true, Err: fault.New(fault.TransactionConflict,
	"the table's schema changed while the statement ran; run it again")}

// lives reports whether a record is a row that has not expired at now.
func (t *tableState) lives(rec row.Record, now clock.Seq) bool {
	return !rec.Deleted && rec.Seq >= clock.ExpiredBelow(now.Time(), t.fence.TTL)
}

// write returns a command's write as it is staged.
func (a *admission) write(i int, w *command.Write, seq clock.Seq, last bool) table.Write {
	tw := table.Write{
		User: w.User, PK: w.PK, Op: w.Op, Seq: seq, Last: last, Present: a.present[i],
		Schema: w.Schema, Codec: w.Codec, Payload: w.Payload, Origin: w.Origin,
	}
	if done, ok := a.appended[i]; ok {
		tw.Schema, tw.Codec = tw.Present.Schema, tw.Present.Codec
		tw.Payload, tw.Piece = done.payload, done.piece
		if a.inPieces {
			tw.Tail, tw.Text = w.Tail, w.Payload
		}
	}
	return tw
}

// stage writes one row with its history and returns it as a change.
func (s *shard) stage(b *store.Batch, t *tableState, w table.Write) (live.Change, error) {
	c := live.Change{Table: t.fence.Table, User: w.User, Op: w.Op, Seq: w.Seq, Last: w.Last, PK: w.PK}
	if w.Present != nil && !w.Present.Deleted {
		c.Old = w.Present
	}
	if w.Op == row.Insert && c.Old != nil { // it has expired
		old := *w.Present
		c.Old, c.Expired = &old, true
		w.Present.Deleted = true
		t.delta--
	}
	delta, err := t.table.Stage(b, w)
	if err != nil {
		return live.Change{}, err
	}
	t.delta += delta
	s.touched[t] = struct{}{}
	s.enter(b, w.Seq, t.fence.Table, w.User)
	if w.Present == nil {
		s.rose(t.fence.Table, w.User, w.PK)
	}
	if w.Op != row.Delete {
		c.New = &row.Record{Seq: w.Seq, Schema: w.Schema, Codec: w.Codec, Payload: w.Payload,
			Run: w.Piece.Column}
	}
	return c, nil
}

// trim removes history, of a stream table what has expired at now with it: those rows are
// changes.
func (s *shard) trim(b *store.Batch, v *store.View, c *command.Trim, now clock.Seq) (
	out Trimmed, gone []live.Change, err error,
) {
	t := s.tables[c.Table]
	if t == nil || t.fence.Dropped {
		return Trimmed{Done: true}, nil, nil
	}
	if t.fence.TTL == 0 {
		out.Cursor, out.Done, out.Removed, err = t.table.Trim(v, b, c.Cursor, c.Below, c.Keep, c.Limit)
		return out, nil, err
	}
	seq := now
	now = s.oldest(now) // what is prepared needs the rows that it has met
	below, rows := min(c.Below, clock.ExpiredBelow(now.Time(), t.fence.TTL)), 0
	out.Cursor, out.Done, out.Removed, rows, err = t.table.Evict(v, b, c.Cursor, below, c.Limit,
		func(user ident.UserID, pk []byte, old row.Record) {
			if n := len(gone); n > 0 {
				gone[n-1].Last = gone[n-1].User != user
			}
			gone = append(gone, live.Change{Table: c.Table, User: user, Op: row.Delete, Seq: seq,
				Last: true, PK: pk, Old: &old, Expired: true})
		})
	t.delta -= rows
	s.touched[t] = struct{}{}
	return out, gone, err
}

// erase removes what a user has in a table.
func (s *shard) erase(b *store.Batch, v *store.View, c *command.Erase, seq clock.Seq) (
	Trimmed, error,
) {
	t := s.tables[c.Table]
	if t == nil || t.fence.Dropped {
		return Trimmed{Done: true}, nil
	}
	out, err := t.table.Erase(v, b, c.Erasure, seq)
	if err != nil {
		return Trimmed{}, fmt.Errorf("partition %s: %w", t.table.Part.Name, err)
	}
	t.delta -= out.Rows
	s.touched[t] = struct{}{}
	return Trimmed{Cursor: out.Cursor, Done: out.Done, Removed: out.Removed, Rows: out.Rows}, nil
}
