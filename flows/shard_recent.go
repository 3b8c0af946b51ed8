package flows

import (
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/feed"
	"github.com/kalamdb/kalamdb-go/flows/internal/recent"
	"github.com/kalamdb/kalamdb-go/live"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/store/row"
)

// A shard that has caught up gets its commits in memory, and wakes only the flows for which a
// change may start a run. Invariants:
//
//   - Memory only rules runs out. A run is always made from the stored change, as after a restart,
//     and any doubt or error wakes the flow.
//   - The queue is registered before begin reads the applied seq, and a commit is published after
//     it is visible. So the queue has all later changes, or reports that it has dropped some.
//   - A snapshot brings changes that are not published, but only to a node that has lost the lead.
//     So the lease is checked after each take.
//   - A definition that the shard learns of late rewinds its flow; see catchUp.
//
// See docs/adr/0107-changes-that-start-no-run.md.

// committed is called by the log after each batch, and must not block.
func (s *Service) committed(id ident.ShardID, applied clock.Seq, changes []live.Change) {
	if q, ok := s.queues.Load(id); ok {
		q.(*recent.Queue).Add(applied, changes)
	}
}

// dispatch wakes the flows and topics that the shard's next changes concern.
func (sh *shard) dispatch(changes []recent.Change) error {
	cat := sh.Catalog.Snapshot()
	batch := recent.NewBatch(changes,
		func(id ident.TableID) *ddl.Table { return feed.Definition(cat, id) }, sh.readTable)
	woken := make(map[int]bool) // has the flows that were met
	for i := range changes {
		c := candidate{Change: &changes[i], catalog: cat}
		changed := batch.Tables[c.Table]
		if changed == nil {
			continue
		}
		c.table = changed.Definition
		sh.watches.noteChange(c.Table, c.Owner)
		offer := func(f *Flow) bool {
			is, met := woken[f.ID]
			if !is {
				woken[f.ID] = !met && sh.onHold(f) || sh.mayStart(f, &c)
			}
			return true
		}
		sh.known.following(source{changed.Name, ""})(offer)
		if c.Owner != "" {
			sh.known.following(source{changed.Name, c.Owner})(offer)
		}
	}
	for id, is := range woken {
		if is {
			t := sh.stream(id)
			t.batch.Store(batch)
			t.extend(batch.From, batch.UpTo)
			sh.wake(t)
		}
	}
	sh.busy = sh.feed.Committed(batch) || sh.busy
	sh.seen = batch.From
	return sh.advance(batch.UpTo, batch.Tables[openRuns.ID] != nil)
}

// readTable returns the next page of one table's changes.
func (sh *shard) readTable(id ident.TableID, from clock.Seq) (feed.Page, error) {
	return sh.Feed.Read(sh.ctx, sh.id, from, pageRuns, func(t *ddl.Table) bool { return t.ID == id })
}

// onHold reports whether a flow's changes may have to wait. Another version may handle them then,
// so none can be ruled out; see versionFor.
func (sh *shard) onHold(f *Flow) bool {
	intact, err := sh.rightsIntact(&f.Version)
	return f.Paused || f.Stopped != "" || !intact || err != nil
}

// mayStart returns false only if runOf would return no run for a change.
func (sh *shard) mayStart(f *Flow, c *candidate) bool {
	v := &f.Version
	switch {
	case f.at(c.Seq) != v || v.Action != "":
		return true
	case !v.follows(c.table, c.Owner) || !v.listensTo(c.Op):
		return false
	case v.When == "" || v.Own: // a user's condition is evaluated within that user's fair share
		return true
	}
	if sh.evaluations++; sh.evaluatedWith == nil {
		sh.evaluatedWith = c.catalog
	}
	when := sh.conditionOf(f, c.table)
	if when.table == nil || !c.decode() {
		return true
	}
	if when.usesEvent && !c.hasEvent {
		e := event{Seq: c.Seq, Owner: c.Owner, Action: recent.Action(c.Op), Time: c.Seq.Time().UTC()}
		if c.hasEvent = putEventValues(&e, c.values) == nil; !c.hasEvent {
			return true
		}
	}
	broken, err := sh.Checks.Violates(sh.ctx, when.table, c.values)
	return broken == nil || err != nil
}

// mustRecordEvaluations reports whether the positions must be stored because of the conditions that
// were evaluated since. A restart evaluates those again, which takes time if they are many, and may
// give another answer once a table has changed. Storing them every second would add a commit to
// every few pieces of a stream.
func (sh *shard) mustRecordEvaluations() bool {
	return sh.evaluations >= maxUnrecorded ||
		sh.evaluations > 0 && sh.evaluatedWith != sh.Catalog.Snapshot()
}

// cachedCondition is the WHEN of a flow's current version, for one definition of its source.
type cachedCondition struct {
	source    *ddl.Table
	table     *ddl.Table // see conditionTable; nil if the condition needs the stored change
	usesEvent bool
}

func (sh *shard) conditionOf(f *Flow, of *ddl.Table) cachedCondition {
	when := sh.conditions[f.ID]
	if when.source == of {
		return when
	}
	when = cachedCondition{source: of}
	if t, err := f.conditionTable(f.withCurrentNames(of), of); err == nil { // else runOf reports it
		text := strings.ToLower(t.Checks[0].Expr)
		uses := func(column string) bool { return strings.Contains(text, eventRow+"_"+column) }
		if !uses(undoColumn) && !uses(labelColumn) { // the log does not publish a change's origin
			when.table, when.usesEvent = t, uses("")
			sh.queue.KeepLargeRows(of.ID)
		}
	}
	sh.conditions[f.ID] = when
	return when
}

// candidate is a change whose rows are decoded at most once, for the conditions of all flows.
type candidate struct {
	*recent.Change
	catalog  *catalog.Snapshot
	table    *ddl.Table
	decoded  bool
	values   []value.Value // in the order of conditionTable
	hasEvent bool          // the values of EVENT are set
}

// decode sets the values of NEW and OLD, and reports whether they are those of the stored change.
func (c *candidate) decode() bool {
	if c.decoded || c.Old == nil && c.New == nil {
		return c.values != nil
	}
	c.decoded = true
	n := len(c.table.Columns)
	values := make([]value.Value, len(eventColumns)+2*n)
	rows := values[len(eventColumns):]
	for i, rec := range []*row.Record{c.New, c.Old} {
		if rec == nil {
			continue
		}
		reader, err := c.catalog.Reader(c.table, rec.Schema)
		if err != nil || reader.Read(*rec, rows[i*n:][:n]) != nil {
			return false
		}
	}
	if at := c.table.AuthorColumn(); at >= 0 && c.Op == row.Update && rows[at] != rows[n+at] {
		return false // the feed hides an author that an erasure has replaced
	}
	c.values = values
	return true
}
