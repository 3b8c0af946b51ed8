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

// Apply stages in b a set of commands, at most one per shard, that take effect atomically, and
// returns their outcomes in order. v is the state before b; the commands also see the earlier
// contents of b. If one is refused or is a retry, none is staged, and only its outcome is set.
// An error means that the store can't be read: the caller must discard b and call Reload.
func (m *Machine) Apply(b *store.Batch, v *store.View, cs []*command.Command) ([]Outcome, error) {
	outs := make([]Outcome, len(cs))
	admitted := make([]admission, len(cs))
	m.alignClocks(cs)
	for i, c := range cs {
		s, err := m.shard(c.Shard)
		if err != nil && c.Shard > m.db.LastShard() {
			outs[i].Err = err
			return outs, nil
		}
		if err != nil {
			// This node lacks a shard that exists. Fail the batch: other replicas won't refuse c.
			return nil, err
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
		if outs[i], err = m.stageCommand(b, v, c, admitted[i]); err != nil {
			return nil, err
		}
	}
	return outs, nil
}

// alignClocks gives the commands of an atomic set seqs in the same millisecond,
// so that a read as of any time sees all of them or none.
func (m *Machine) alignClocks(cs []*command.Command) {
	if len(cs) < 2 {
		return
	}
	first, rows := clock.Seq(0), 0
	for _, c := range cs {
		if int(c.Shard) < len(m.all()) {
			first, rows = max(first, m.all()[c.Shard].nextSeq(c)), max(rows, len(c.Writes))
		}
	}
	if last := first + clock.Seq(rows); !last.Time().Equal(first.Time()) {
		first = clock.SeqAt(last.Time())
	}
	for _, c := range cs {
		c.Clock = first
	}
}

// admission holds the results of checking a command that are needed to stage it.
type admission struct {
	// present has the stored record for each write, or nil. The maps are keyed by the same index.
	present     []*row.Record
	appended    map[int]appended
	oldSegments map[int]ident.SegmentID // the segments that held the cold rows being changed

	// inPieces lets appends store only the added text. It is false if a node may predate 0.4.
	inPieces bool
}

// admit runs all checks on a command, without staging anything. If done is true, the command
// is refused or was applied before, and out is final. Otherwise the caller stages it with a.
func (s *shard) admit(b *store.Batch, v *store.View, c *command.Command) (
	out Outcome, a admission, done bool, err error,
) {
	if out = s.checkEpoch(c); out.Err != nil {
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
		if out, done, err = s.findRepeat(b, v, c); done || err != nil {
			return out, a, done, err
		}
	}
	if out = s.checkOwners(c); out.Err != nil {
		return out, a, true, nil
	}
	if out = s.checkLocks(c); out.Err != nil {
		return out, a, true, nil
	}
	if a, out, err = s.checkWrites(b, v, c, s.nextSeq(c)); err == nil && out.Err == nil {
		out, err = s.checkKeys(b, v, c)
	}
	if err == nil && out.Err == nil {
		out, err = s.checkReads(b, v, c)
	}
	return out, a, out.Err != nil, err
}

// checkWrites checks the preconditions and unique indexes of a command's writes, and
// returns the records that they replace. Rows whose TTL has passed at now count as absent.
func (s *shard) checkWrites(b *store.Batch, v *store.View, c *command.Command, now clock.Seq) (
	a admission, out Outcome, err error,
) {
	a.present = make([]*row.Record, len(c.Writes))
	for i := range c.Writes {
		w := &c.Writes[i]
		a.present[i], out, err = s.checkPrecondition(b, v, w, now)
		if err == nil && out.Err == nil {
			out = a.useColdPayload(i, w)
		}
		if err == nil && out.Err == nil && w.Op == row.Append {
			out, err = a.computeAppend(i, w)
		}
		if err != nil || out.Err != nil {
			out.Refused = i
			return a, out, err
		}
	}
	out, err = s.checkUnique(b, v, c, a.present, now)
	return a, out, err
}

// stageCommand adds the effects of a command that admit has accepted to b.
func (m *Machine) stageCommand(
	b *store.Batch, v *store.View, c *command.Command, a admission,
) (out Outcome, err error) {
	s := m.all()[c.Shard]
	if err := m.advanceEpoch(b, s, c); err != nil {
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
		out.Seq = s.nextSeq(c)
		s.last, s.dirty = out.Seq, true
		return out, s.storeIntent(b, c, out.Seq)
	case c.Journal != nil:
		return m.maintainJournal(b, s, c), nil
	case c.Place != nil:
		return s.place(b, v, c)
	case len(c.Packs) > 0:
		return s.pack(b, v, c)
	case c.Forget != nil:
		return s.forget(b, v, c)
	case c.Gap:
		s.skipTo(b, s.nextSeq(c))
		return Outcome{Seq: s.last}, nil
	}
	first := s.nextSeq(c)
	for _, f := range c.Fences {
		names, err := m.applyFence(b, s, f, first)
		if err != nil {
			return Outcome{}, err
		}
		emptied = append(emptied, names...)
		s.journalEvent(b, first, eventFenced, f.Table, "")
	}
	s.setIndexes(b, c.Indexes)
	a.inPieces = m.CommandVersion() >= command.Release04
	if out, err = s.stageWrites(b, v, c, a, first); err != nil {
		return Outcome{}, err
	}
	out.Emptied, out.Cut = emptied, c.Split != nil && c.Split.Step == command.SplitCut
	if out.Edited, out.Swapped, err = s.stageColdTier(b, v, c, out.Seq); err != nil {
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
		if e.Cursor == nil && !e.Entries { // journal an erasure once, at its first chunk
			s.journalEvent(b, out.Seq, eventErased, e.Table, e.User)
		}
	}
	return out, nil
}

// stageWrites stages a command's rows, index entries, counters and request
// record. The rows get consecutive seqs, starting at first.
func (s *shard) stageWrites(
	b *store.Batch, v *store.View, c *command.Command, a admission, first clock.Seq,
) (out Outcome, err error) {
	carried, err := s.trackTTLEntries(b, v, c.Writes, a.present)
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
	// A command without writes may be recording an error, which must not use a client's number.
	if len(c.Writes) > 0 {
		if err := s.recordNumbered(b, v, c.Request); err != nil {
			return Outcome{}, err
		}
	}
	return out, s.putRequest(b, v, c.Request, out.Seq)
}

// changeRows stages the writes that change a row, with consecutive seqs
// starting at first, and returns them as changes for live queries.
func (s *shard) changeRows(
	b *store.Batch, v *store.View, c *command.Command, a *admission, carried []ttlEntries,
	first clock.Seq,
) ([]live.Change, error) {
	lasts := lastOfRows(c.Writes)
	n := len(c.Writes)
	for n > 0 && !command.ChangesRow(c.Writes[n-1].Op) { // skip the conditions, which come last
		n--
	}
	list := make([]live.Change, 0, n)
	for i := range c.Writes {
		w := &c.Writes[i]
		if !command.ChangesRow(w.Op) {
			continue
		}
		seq := first + clock.Seq(len(list))
		staged := a.write(i, w, seq, lasts[i])
		if carried != nil {
			staged.Entries = carried[i].has
		}
		change, err := s.stage(b, s.tables[w.Table], staged)
		if err == nil {
			err = s.releaseSegment(b, v, w, a, i, seq)
		}
		if err != nil {
			return nil, err
		}
		list = append(list, change)
	}
	return list, nil
}

// nextSeq returns the first seq that a command will get. Its time also decides
// which rows have expired, so that all replicas agree.
func (s *shard) nextSeq(c *command.Command) clock.Seq { return max(c.Clock, s.last+1) }

// lastOfRows reports for each write whether it is the command's last change to its
// table and owner. Readers of the history use that flag to find the end of a commit.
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
		if k := (rows{w.Table, w.User}); command.ChangesRow(w.Op) && !seen[k] {
			seen[k], lasts[i] = true, true
		}
	}
	return lasts
}

// checkPrecondition checks a write's schema version and expected seq; a row that has expired at now
// counts as absent. It returns the record under the write's key, maybe a tombstone, or nil.
func (s *shard) checkPrecondition(b *store.Batch, v *store.View, w *command.Write, now clock.Seq) (
	*row.Record, Outcome, error,
) {
	t := s.tables[w.Table]
	if (t != nil || w.Table == 0) && (w.Op == command.MarkRead || w.Op == command.Unread) {
		// Read marks skip the schema check: a prepared commit doesn't lock their table's schema.
		return nil, Outcome{}, nil
	}
	if t == nil || t.fence.Dropped || w.Schema < t.fence.Min {
		return nil, staleSchema, nil
	}
	if w.Op == command.Refer || w.Op == command.Count || w.Op == command.Unchanged {
		return nil, Outcome{}, nil // checkKeys and checkReads check these operations later
	}
	if w.Op == row.Insert && w.Expect == 0 {
		if none, err := s.isAboveMaxKey(v, t, w); none || err != nil {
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
		kept := rec // copy, so that only a found record is allocated on the heap
		present = &kept
		if s.isLive(t, rec, now) {
			live = rec.Seq
		}
	}
	switch {
	case w.Op == row.Append && w.Expect == 0 && live == 0:
		return nil, needsRowRead, nil
	case live == w.Expect, w.Op == row.Append && w.Expect == 0:
		return present, Outcome{}, nil
	case w.Op == command.Fill:
		// The row has changed since the index build read it. That change indexed it, so skip it.
		return nil, Outcome{}, nil
	case w.Expect == 0:
		return nil, Outcome{Err: fault.New(fault.DuplicateKey,
			"a row with this primary key was written concurrently")}, nil
	}
	return nil, Outcome{Err: fault.New(fault.TransactionConflict,
		"another write changed the same row; run it again")}, nil
}

// staleSchema refuses a write to a table that is unknown, dropped, or altered since it was planned.
var staleSchema = Outcome{Stale: true, Err: fault.New(fault.TransactionConflict,
	"the table's schema changed while the statement ran; run it again")}

func (s *shard) isLive(t *tableState, rec row.Record, now clock.Seq) bool {
	return !rec.Deleted && rec.Seq >= s.guard.ExpiredBelow(now.Time(), t.fence.TTL)
}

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

// stage adds one row and its history entry to b, and returns the change for live queries.
func (s *shard) stage(b *store.Batch, t *tableState, w table.Write) (live.Change, error) {
	c := live.Change{Table: t.fence.Table, User: w.User, Op: w.Op, Seq: w.Seq, Last: w.Last, PK: w.PK}
	if w.Present != nil && !w.Present.Deleted {
		c.Old = w.Present
	}
	if w.Op == row.Insert && c.Old != nil { // the insert replaces an expired row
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
	s.journalChange(b, w.Seq, t.fence.Table, w.User)
	if w.Present == nil {
		s.raiseMaxKey(t.fence.Table, w.User, w.PK)
	}
	if w.Op != row.Delete {
		c.New = &row.Record{Seq: w.Seq, Schema: w.Schema, Codec: w.Codec, Payload: w.Payload,
			Run: w.Piece.Column}
	}
	return c, nil
}

// trim removes a chunk of a table's old history. In a table with a TTL it also evicts
// the rows that have expired at now, and returns them as changes for live queries.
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
	// A prepared transaction may still write the rows that were live at its prepare, so keep them.
	now = s.oldestIntentSeq(now)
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

// erase removes one chunk of a user's data from a table.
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
