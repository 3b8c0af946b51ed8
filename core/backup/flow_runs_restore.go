package backup

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/internal/owners/mention"
	"github.com/kalamdb/kalamdb-go/internal/records/flowrun"
	"github.com/kalamdb/kalamdb-go/internal/records/jsondoc"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/writeset"
	"github.com/kalamdb/kalamdb-go/store/row"
)

// Runs return under new ids, since those contain the numbers of the flow and the shard. New ids
// also keep the request records of this server, which may be from after the backup, from answering
// for steps whose writes were not restored. The documents are written before the definitions, so a
// flow appears with all its runs or not at all.

const (
	// markSlack is how much older than a run's document a write mark may be and still be kept. The
	// document accounts for earlier writes, but the clocks of two shards can differ.
	markSlack = 5 * time.Second
	// hashDigits is the length of the hash that ends the id of a child or a restored run.
	hashDigits = 16
)

// storedRun is the document of a run or of a page in a backup.
type storedRun struct {
	doc     jsondoc.Lossless[flowrun.Run]
	seq     clock.Seq // of the document, or of the pending change that it was made from
	creator ident.UserID
	table   string // that its version follows
}

// runSet holds the runs of one restore.
type runSet struct {
	*flowSet
	byOldID map[int]*storedFlow // the definitions, which have their new numbers
	runs    map[string]*storedRun
	pages   []*storedRun
	used    map[int]map[int]bool // the versions that runs need, by the flow's old number

	marks    map[string][]stepMark // by the id of the run
	children map[string]*storedRun // the latest that has ended, by the id of its parent

	oldPositions *positions
	following    map[int]*pendingFlow // by the old number
	ended        map[string]bool      // the ids of ended runs after the positions
	origins      []changeOrigin       // sorted
	pending      int                  // the number of changes that resume or are held
	pendingIn    map[string]bool      // the names of their flows

	oldGroups, newGroups map[ident.UserID]clock.Seq // when each was created; see adoption
	missingGroups        []string

	unwritten map[ident.ShardID][]writeset.Write
	sizes     map[ident.ShardID]int
}

// stepMark is a write mark, or the result of that write.
type stepMark struct {
	stepResult
	key string
	seq clock.Seq
}

// restoreRuns writes the runs of the flows, and keeps only the past versions that they need.
func (f *flowSet) restoreRuns(ctx context.Context, byOldID map[int]*storedFlow) (err error) {
	s := &runSet{flowSet: f, byOldID: byOldID, runs: make(map[string]*storedRun),
		used: make(map[int]map[int]bool), marks: make(map[string][]stepMark),
		children: make(map[string]*storedRun), following: make(map[int]*pendingFlow),
		pendingIn: make(map[string]bool),
		ended:     make(map[string]bool), newGroups: make(map[ident.UserID]clock.Seq),
		unwritten: make(map[ident.ShardID][]writeset.Write), sizes: make(map[ident.ShardID]int)}
	if !f.links[0].FlowRuns {
		f.notef("the full backup was made before release 0.3 or before CLUSTER UPGRADE, so it lacks " +
			"the unfinished runs and dead letters that flows had then")
	}
	if s.oldPositions, err = s.chain.positions(); err != nil {
		return err
	}
	if s.oldGroups, err = s.groupStarts(); err != nil {
		return err
	}
	if err := errors.Join(s.readOpen(), s.findPendingFlows(ctx), s.readEnded()); err != nil {
		return err
	}
	if err := s.eachMark(s.addProgress); err != nil {
		return err
	}
	if err := s.write(ctx); err != nil {
		return err
	}
	for id, flow := range byOldID {
		def := &flow.Value
		def.Past = slices.DeleteFunc(def.Past,
			func(v jsondoc.Lossless[flowrun.Version]) bool { return !s.used[id][v.Value.Number] })
		def.RestoredRuns = s.used[id] != nil
	}
	return s.resumeSchedules()
}

// resumeSchedules has the schedules continue from their last times. With UNTIL they start now,
// since the later times have had their runs.
func (s *runSet) resumeSchedules() error {
	docs, err := s.docs(catalog.KeptCursors)
	if err != nil {
		return err
	}
	for id, flow := range s.byOldID {
		if flow.Value.Cron == "" || s.oldPositions == nil || !s.Until.IsZero() {
			flow.Value.Scheduled = s.Now().UTC()
			continue
		}
		var last jsondoc.Lossless[flowrun.LastTime]
		old := catalog.KeptCursors.Delete(flowrun.LastTimeName(id), 0)
		if rec, ok := docs[docKey{pk: string(old.PK)}]; ok {
			if err := catalog.KeptCursors.Decode(rec, &last); err != nil {
				return err
			}
		}
		last.Value.RestoredFrom = cmp.Or(last.Value.RestoredFrom, id)
		last.Value.Run, _ = s.newID(last.Value.Run, "")
		w, err := catalog.KeptCursors.Put(flowrun.LastTimeName(flow.Value.ID), last, 0)
		if err != nil {
			return err
		}
		s.schedules = append(s.schedules, w)
	}
	return nil
}

// readOpen reads the runs and pages of the restored flows, except those of erased users.
func (s *runSet) readOpen() error {
	docs, err := s.docs(catalog.KeptOpenRuns)
	if err != nil {
		return err
	}
	for _, rec := range docs {
		r := &storedRun{seq: rec.Seq}
		if err := catalog.KeptOpenRuns.Decode(rec, &r.doc); err != nil {
			return err
		}
		run := &r.doc.Value
		switch _, isPage := flowrun.RunOfPage(run.ID); {
		case s.byOldID[run.Flow] == nil:
		case run.Tool != nil: // the call may have been made since; its parent reports that to the model
		case isPage:
			s.pages = append(s.pages, r)
		case s.admit(r):
			s.runs[run.ID] = r
		}
	}
	return nil
}

// admit reports whether a run is restored, and notes the version that it needs. A run holds the
// data of its owner, of its version's creator and of the user that it runs as.
func (s *runSet) admit(r *storedRun) bool {
	run := &r.doc.Value
	gone := s.gone.at(run.Event.Seq)
	if gone(run.Event.Owner) {
		return false
	}
	if s.used[run.Flow] == nil {
		s.used[run.Flow] = make(map[int]bool)
	}
	for _, v := range s.byOldID[run.Flow].Value.Versions() {
		if v.Number != run.Version {
			continue
		}
		if v.By == "" || gone(v.As) { // readDefinitions has removed an erased creator
			return false
		}
		r.creator, r.table, s.used[run.Flow][v.Number] = v.By, v.TableName(), true
	}
	return true // also if the version was forgotten before the backup
}

// eachMark calls do with the marks and ended runs up to the restored moment. It does not collect
// them, because a long chain has those of many runs that have ended since.
func (c *chain) eachMark(do func(name string, rec row.Record) error) error {
	return c.eachVersion(catalog.KeptRuns, do)
}

// eachVersion calls do with all versions of a table's documents up to the restored moment.
func (c *chain) eachVersion(k *catalog.Kept, do func(name string, rec row.Record) error) error {
	wanted := func(at *spot) bool {
		return at.table == k.Table().ID && (at.kind == framePairs || at.kind == frameChanges)
	}
	return c.eachFrame(0, wanted, func(b *backup, at *spot, body []byte) error {
		if at.kind == frameChanges {
			return b.eachChange(body, func(ch *changed) error {
				if ch.seq > c.until || ch.flags&changeErased != 0 {
					return nil
				}
				return do(nameOf(string(ch.pk)), ch.rec)
			})
		}
		return b.eachPair(body, func(key, val []byte) error {
			_, pk, err := row.SplitKey(key)
			if err != nil {
				return err
			}
			rec, err := row.ParseRecord(val)
			if err != nil {
				return err
			}
			return do(nameOf(string(pk)), rec)
		})
	})
}

// addProgress notes a write or an ended child, if its run is unfinished.
func (s *runSet) addProgress(name string, rec row.Record) error {
	unfinished := func(id string) bool {
		return s.runs[id] != nil || s.mayBePending(id) && !s.ended[id]
	}
	if _, ok := endedRun(name); ok {
		child := &storedRun{seq: rec.Seq}
		run := &child.doc.Value
		err := catalog.KeptRuns.Decode(rec, run)
		last := s.children[run.Parent]
		if run.Tool == nil && unfinished(run.Parent) && (last == nil || last.seq < rec.Seq) {
			s.children[run.Parent] = child
		}
		return err
	}
	_, step, _ := strings.Cut(strings.Clone(name), "/")
	id, key, _ := strings.Cut(step, "/")
	r := s.runs[id]
	if !unfinished(id) || r != nil && r.seq.Time().Sub(rec.Seq.Time()) > markSlack {
		return nil
	}
	mark := stepMark{key: key, seq: rec.Seq}
	var doc any = &mark.Caller
	if strings.HasPrefix(name, resultPrefix) {
		doc = &mark.stepResult
	}
	err := catalog.KeptRuns.Decode(rec, doc)
	s.marks[id] = append(s.marks[id], mark)
	return err
}

// applyMarks notes the steps whose writes are restored, and stores the rows that they returned,
// unless these name an erased user.
func (s *runSet) applyMarks(run *flowrun.Run, creator ident.UserID) {
	written := slices.Clone(run.Restored.Written)
	for _, m := range s.marks[run.ID] {
		if m.Caller != creator {
			continue
		}
		written = append(written, m.key)
		if m.Result != "" && (s.gone.none() || !mention.AnyInResult([]byte(m.Result), s.gone.at(m.seq))) {
			run.SetWriteResult(m.key, m.Result, m.seq)
		}
	}
	slices.Sort(written)
	run.Restored.Written = slices.Compact(written)
}

// redact applies to a run the erasures since it was stored.
func (s *runSet) redact(r *storedRun) {
	if s.gone.none() {
		return
	}
	run := &r.doc.Value
	how := flowrun.Redaction{Alias: func(u ident.UserID) string { return s.gone.alias(u, r.seq) }}
	if _, ofGroup := run.Event.Owner.Group(); ofGroup {
		if t := s.tables[r.table]; t != nil && t.AuthorColumn() >= 0 {
			how.AuthorColumn = t.Columns[t.AuthorColumn()].Name
		}
	}
	run.Redact(how)
}

// newID returns the id and the shard that a run gets. Runs of different shards may come together
// with the same seq, so the id ends with a hash. A child keeps its hash, by which its parent finds
// it. The id of a run whose flow is not restored is returned unchanged.
func (s *runSet) newID(old string, owner ident.UserID) (string, ident.ShardID) {
	id, _ := flowrun.ParseID(old)
	flow := s.byOldID[id.Flow]
	if flow == nil {
		return old, id.Shard
	}
	switch layout := s.DB.Layout(); {
	case id.Shard == ident.SystemShard:
	case id.Shard == s.links[0].sharedShard():
		id.Shard = layout.Shared()
	case owner != "":
		id.Shard = layout.Of(owner)
	default:
		id.Shard = 1 + (id.Shard-1)%ident.ShardID(layout.Initial)
	}
	if len(id.Suffix) != hashDigits {
		id.Suffix = fmt.Sprintf("%x", sha256.Sum256([]byte(old)))[:hashDigits]
	}
	id.Flow = flow.Value.ID
	return id.String(), id.Shard
}

// document returns the write that restores a run or one of its pages.
func (s *runSet) document(ctx context.Context, r, of *storedRun) (
	w writeset.Write, shard ident.ShardID, err error,
) {
	r = new(*r) // the pages of a run need its old id
	run, main := &r.doc.Value, &of.doc.Value
	before := cmp.Or(run.Restored, &flowrun.Restored{})
	run.Restored = &flowrun.Restored{ID: main.ID, At: s.Now().UTC(), Written: before.Written,
		Pending: before.Pending, Labels: s.filled.history != nil && (before.ID == "" || before.Labels)}
	if main.Restored != nil {
		run.Restored.ID = cmp.Or(main.Restored.ID, main.ID)
	}
	s.applyMarks(run, r.creator)
	s.redact(r)
	if child := s.children[run.ID]; child != nil {
		s.redact(child)
		ended, result := &child.doc.Value, flowrun.Record{}
		maps.Copy(result, ended.Outcome())
		run.SetOutput(flowrun.ChildOutput(ended.ID, ended.State), result)
		run.AddErased(ended.Erased...)
	}
	if run.Round != nil && run.State != flowrun.Failed {
		s.notef("warning: a round of flow %s was under way, and becomes a dead letter", run.Name)
	}
	held := run.Untried() && run.State == flowrun.Queued && !s.Until.IsZero()
	if isNew := before.Pending && before.ID == ""; held || isNew {
		s.pending, s.pendingIn[run.Name] = s.pending+1, true
	}
	if held {
		// It ends before the restore, or ON ACTION 'flow' would report a failure.
		run.State, run.Error, run.Ended = flowrun.Failed, heldError, s.Now().UTC().Add(-time.Second)
	}
	adopted, err := s.adoption(ctx, &main.Event)
	if err != nil {
		return w, 0, err
	}
	id, shard := s.newID(main.ID, main.Event.Owner)
	run.ID, run.Flow = id+strings.TrimPrefix(run.ID, main.ID), s.byOldID[run.Flow].Value.ID
	run.Event.Shard, run.Event.Adopted = shard, cmp.Or(adopted, run.Event.Adopted)
	run.Parent, _ = s.newID(run.Parent, run.Event.Owner)
	run.After, _ = s.newID(run.After, run.Event.Owner)
	w, err = catalog.KeptOpenRuns.Put(run.ID, r.doc, 0)
	return w, shard, err
}

// runBytesAtOnce is the size at which a command with runs ends.
const runBytesAtOnce = 1 << 20

// write stores the runs, and then their pages: a page without its run would be removed.
func (s *runSet) write(ctx context.Context) error {
	for _, r := range append(slices.Collect(maps.Values(s.runs)), s.pages...) {
		if id, _ := flowrun.RunOfPage(r.doc.Value.ID); s.runs[id] != nil {
			if err := s.put(ctx, r, s.runs[id]); err != nil {
				return err
			}
		}
	}
	if err := s.queuePending(ctx); err != nil {
		return err
	}
	for shard := range s.unwritten {
		if err := s.flush(ctx, shard); err != nil {
			return err
		}
	}
	s.notePending()
	s.added[catalog.KeptOpenRuns] = len(s.runs)
	s.noteNames("warning: the runs of these groups are discarded, because the groups don't exist (to "+
		"keep them, create the groups and restore again)", s.missingGroups)
	return nil
}

// put adds a run or one of its pages to the next command of its shard.
func (s *runSet) put(ctx context.Context, r, of *storedRun) error {
	w, shard, err := s.document(ctx, r, of)
	if err == nil && s.sizes[shard]+len(w.Payload) > runBytesAtOnce {
		err = s.flush(ctx, shard)
	}
	s.unwritten[shard] = append(s.unwritten[shard], w)
	s.sizes[shard] += len(w.Payload)
	return err
}

func (s *runSet) flush(ctx context.Context, shard ident.ShardID) error {
	writes := s.unwritten[shard]
	s.unwritten[shard], s.sizes[shard] = nil, 0
	err := s.writeDocuments(ctx, catalog.KeptOpenRuns, shard, writes)
	if fault.Is(err, fault.PayloadTooLarge) && len(writes) == 1 {
		s.notef("run %s is too large for this server and is not restored", nameOf(string(writes[0].PK)))
		return nil
	}
	return err
}
