package backup

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/internal/detail"
	"github.com/kalamdb/kalamdb-go/internal/privacy/phrase"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/writeset"
	"github.com/kalamdb/kalamdb-go/store/row"
)

// Runs return under new ids, since those contain the numbers of the flow and the shard. New ids
// also keep the request records of this server, which may be from after the backup, from answering
// for steps whose writes were not restored. The documents are written before the definitions, so a
// flow appears with all its runs or not at all.

const (
	pageInfix = "/page/" // between the id of a run and the position of a page of its loop
	// markSlack is how much older than a run's document a write mark may be and still be kept. The
	// document accounts for earlier writes, but the clocks of two shards can differ.
	markSlack = 5 * time.Second
	// hashDigits is the length of the hash that ends the id of a child or a restored run.
	hashDigits = 16
)

// runHeader has the fields of a run's document that a restore reads.
type runHeader struct {
	ID      string
	Flow    int
	Version int
	State   string
	Parent  string
	After   string
	Tool    *struct{}
	Event   struct {
		Seq     clock.Seq
		Owner   ident.UserID
		Adopted clock.Seq
	}
	Steps          []struct{ Name string }
	Step, Attempts int
	Since          time.Time
	Restored       struct {
		ID      string
		Written []string
		Pending bool
		Labels  bool
	}
}

// untried reports whether a restore made the run from a pending change, and it has not begun since.
func (r *runHeader) untried() bool {
	return r.Restored.Pending && r.State == "queued" && r.Step == 0 && r.Attempts == 0 &&
		r.Since.IsZero()
}

// storedRun is the document of a run or of a page in a backup.
type storedRun struct {
	runHeader
	rec     row.Record
	creator ident.UserID
	built   json.RawMessage // replaces the payload of rec for the run of a pending change
}

// runSet holds the runs of one restore.
type runSet struct {
	*flowSet
	byOldID map[int]jsonObject // the definitions, which have their new numbers
	runs    map[string]*storedRun
	pages   []*storedRun
	used    map[int]map[int]jsonObject // the versions that runs need, by the flow's old number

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
func (f *flowSet) restoreRuns(ctx context.Context, byOldID map[int]jsonObject) (err error) {
	s := &runSet{flowSet: f, byOldID: byOldID, runs: make(map[string]*storedRun),
		used: make(map[int]map[int]jsonObject), marks: make(map[string][]stepMark),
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
		past := slices.DeleteFunc(flow.objects("past"), func(v jsonObject) bool {
			return s.used[id][v.number("version")] == nil
		})
		delete(flow, "past")
		if delete(flow, "restored_runs"); s.used[id] != nil {
			flow["past"], flow["restored_runs"] = past, true
		}
	}
	return s.resumeSchedules()
}

// resumeSchedules has the schedules continue from their last times. With UNTIL they start now,
// since the later times have had their runs.
func (s *runSet) resumeSchedules() error {
	const prefix = "schedule/"
	docs, err := s.docs(catalog.KeptCursors)
	if err != nil {
		return err
	}
	for id, flow := range s.byOldID {
		if cron, _ := flow["Cron"].(string); cron == "" || s.oldPositions == nil || !s.Until.IsZero() {
			flow["scheduled"] = s.Now().UTC()
			continue
		}
		last := jsonObject{"restored_from": id}
		old := catalog.KeptCursors.Delete(fmt.Sprint(prefix, id), 0)
		if rec, ok := docs[docKey{pk: string(old.PK)}]; ok {
			if err := catalog.KeptCursors.Decode(rec, &last); err != nil {
				return err
			}
		}
		run, _ := last["run"].(string)
		last["run"], _ = s.newID(run, "")
		w, err := catalog.KeptCursors.Put(fmt.Sprint(prefix, flow["id"]), last, 0)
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
		r := &storedRun{rec: rec}
		if err := catalog.KeptOpenRuns.Decode(rec, &r.runHeader); err != nil {
			return err
		}
		switch {
		case s.byOldID[r.Flow] == nil:
		case r.Tool != nil: // the call may have been made since; its parent reports that to the model
		case strings.Contains(r.ID, pageInfix):
			s.pages = append(s.pages, r)
		case s.admit(r):
			s.runs[r.ID] = r
		}
	}
	return nil
}

// admit reports whether a run is restored, and notes the version that it needs. A run holds the
// data of its owner, of its version's creator and of the user that it runs as.
func (s *runSet) admit(r *storedRun) bool {
	flow := s.byOldID[r.Flow]
	versions := append(flow.objects("past"), flow)
	i := slices.IndexFunc(versions,
		func(v jsonObject) bool { return v.number("version") == r.Version })
	gone := s.gone.at(r.Event.Seq)
	if gone(r.Event.Owner) {
		return false
	}
	if s.used[r.Flow] == nil {
		s.used[r.Flow] = make(map[int]jsonObject)
	}
	if i < 0 { // the version was forgotten before the backup
		return true
	}
	as, _ := versions[i]["as"].(string)
	by, _ := versions[i]["by"].(string) // flowSet.read has removed an erased creator
	if by == "" || gone(ident.UserID(as)) {
		return false
	}
	r.creator, s.used[r.Flow][r.Version] = ident.UserID(by), versions[i]
	return true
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
		child := &storedRun{rec: rec}
		err := catalog.KeptRuns.Decode(rec, &child.runHeader)
		last := s.children[child.Parent]
		if child.Tool == nil && unfinished(child.Parent) && (last == nil || last.rec.Seq < rec.Seq) {
			s.children[child.Parent] = child
		}
		return err
	}
	_, step, _ := strings.Cut(strings.Clone(name), "/")
	id, key, _ := strings.Cut(step, "/")
	r := s.runs[id]
	if !unfinished(id) || r != nil && r.rec.Seq.Time().Sub(rec.Seq.Time()) > markSlack {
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
func (s *runSet) applyMarks(doc jsonObject, r *storedRun) {
	for _, m := range s.marks[r.ID] {
		if m.Caller != r.creator {
			continue
		}
		r.Restored.Written = append(r.Restored.Written, m.key)
		erased := func(text string) bool { return s.gone.at(m.seq)(ident.UserID(text)) }
		if m.Result != "" && !slices.ContainsFunc(strings.Split(m.Result, `"`), erased) {
			doc.setOutput("RESULT/"+m.key, map[string]any{
				"v1":  jsonObject{"k": int(value.JSON), "t": m.Result},
				"seq": jsonObject{"k": textKind, "t": m.seq.String()}})
		}
	}
	slices.Sort(r.Restored.Written)
}

func (o jsonObject) setOutput(name string, values map[string]any) {
	if o.object("outputs") == nil {
		o["outputs"] = map[string]any{}
	}
	o.object("outputs")[name] = values
}

// newID returns the id and the shard that a run gets. Runs of different shards may come together
// with the same seq, so the id ends with a hash. A child keeps its hash, by which its parent finds
// it. The id of a run whose flow is not restored is returned unchanged.
func (s *runSet) newID(old string, owner ident.UserID) (string, ident.ShardID) {
	id, _ := parseRunID(old)
	flow := s.byOldID[id.flow]
	if flow == nil {
		return old, id.shard
	}
	switch layout := s.DB.Layout(); {
	case id.shard == ident.SystemShard:
	case id.shard == s.links[0].sharedShard():
		id.shard = layout.Shared()
	case owner != "":
		id.shard = layout.Of(owner)
	default:
		id.shard = 1 + (id.shard-1)%ident.ShardID(layout.Initial)
	}
	if len(id.suffix) != hashDigits {
		id.suffix = fmt.Sprintf("%x", sha256.Sum256([]byte(old)))[:hashDigits]
	}
	return fmt.Sprintf("%d-%d-%d-%s", flow["id"], id.shard, id.seq, id.suffix), id.shard
}

func (r *storedRun) object() (jsonObject, error) {
	if r.built != nil {
		return parseObject(r.built)
	}
	var text json.RawMessage
	if err := catalog.KeptOpenRuns.Decode(r.rec, &text); err != nil {
		return nil, err
	}
	return parseObject(text)
}

// document returns the write that restores a run or one of its pages.
func (s *runSet) document(ctx context.Context, r, of *storedRun) (
	w writeset.Write, shard ident.ShardID, err error,
) {
	doc, err := r.object()
	if err != nil {
		return w, 0, err
	}
	id, shard := s.newID(of.ID, of.Event.Owner)
	id += strings.TrimPrefix(r.ID, of.ID)
	doc["id"], doc["flow"] = id, s.byOldID[r.Flow]["id"]
	if event := doc.object("event"); event != nil {
		event["shard"] = shard
		if seq, err := s.adoption(ctx, of); err != nil {
			return w, 0, err
		} else if seq != 0 {
			event["adopted"] = seq
		}
	}
	if r.Parent != "" {
		doc["parent"], _ = s.newID(r.Parent, r.Event.Owner)
	}
	if r.After != "" {
		doc["after"], _ = s.newID(r.After, r.Event.Owner)
	}
	held := r.untried() && !s.Until.IsZero()
	if held || r.built != nil {
		s.pending, s.pendingIn[fmt.Sprint(doc["name"])] = s.pending+1, true
	}
	if held {
		// It ends before the restore, or ON ACTION 'flow' would report a failure.
		doc["state"], doc["error"], doc["ended"] = "failed", heldError, s.Now().UTC().Add(-time.Second)
	}
	if doc["round"] != nil && r.State != "failed" {
		s.notef("warning: a round of flow %s was under way, and becomes a dead letter", doc["name"])
	}
	s.applyMarks(doc, r)
	doc["restored"] = jsonObject{"id": cmp.Or(of.Restored.ID, of.ID), "at": s.Now().UTC(),
		"written": slices.Compact(r.Restored.Written), "pending": r.Restored.Pending,
		"labels": s.filled.history != nil && (r.Restored.ID == "" || r.Restored.Labels)}
	if child := s.children[r.ID]; child != nil {
		if err := addChildResult(doc, child); err != nil {
			return w, 0, err
		}
	}
	s.redactRun(doc, r)
	w, err = catalog.KeptOpenRuns.Put(id, doc, 0)
	return w, shard, err
}

// addChildResult stores the result of an ended child among the outputs of its parent.
func addChildResult(parent jsonObject, child *storedRun) error {
	doc, err := child.object()
	if err != nil {
		return err
	}
	result := map[string]any{}
	if n := len(child.Steps); n > 0 {
		maps.Copy(result, doc.object("outputs").object(child.Steps[n-1].Name))
	}
	hash := child.ID[strings.LastIndexByte(child.ID, '-')+1:]
	parent.setOutput(child.State+"/"+hash, result)
	return nil
}

// runBytesAtOnce is the size at which a command with runs ends.
const runBytesAtOnce = 1 << 20

// write stores the runs, and then their pages: a page without its run would be removed.
func (s *runSet) write(ctx context.Context) error {
	for _, r := range append(slices.Collect(maps.Values(s.runs)), s.pages...) {
		if id, _, _ := strings.Cut(r.ID, pageInfix); s.runs[id] != nil {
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

// redactRun replaces the ids of users who were erased after a run was stored, as ERASE USER does:
// in values that are exactly the id. A displayed text that contains one is removed as a whole.
// A row can name another user as its author only in a group.
func (s *runSet) redactRun(doc jsonObject, r *storedRun) {
	if s.gone.none() {
		return
	}
	alias := func(text string) string {
		if e := s.gone.last(ident.UserID(text)); e != nil && r.rec.Seq <= e.UpTo() {
			return e.Author()
		}
		return text
	}
	event := doc.object("event")
	rows := []jsonObject{event.object("about")}
	if _, ofGroup := r.Event.Owner.Group(); ofGroup {
		rows = append(rows, event.object("new"), event.object("old"))
	}
	for name := range doc.object("outputs") {
		rows = append(rows, doc.object("outputs").object(name))
	}
	for _, l := range doc.objects("loops") {
		rows = append(rows, l.objects("rows")...)
	}
	held := make(map[string]bool) // the run's values, from which it has built its texts
	for _, values := range rows {
		for column := range values {
			cell := values.object(column)
			if text, ok := cell["t"].(string); ok && cell.number("k") == textKind {
				cell["t"], held[text] = alias(text), true
			}
		}
	}
	if text, ok := doc["error"].(string); ok {
		marks, _ := doc["error_marks"].(string)
		if doc["error"] = redactText(text, detail.Marks(marks), alias, held); doc["error"] != text {
			delete(doc, "error_marks")
		}
	}
	for _, step := range doc.objects("steps") {
		input, _ := step["input"].([]any)
		kinds, _ := step["kinds"].([]any)
		for i := range input {
			if text, ok := input[i].(string); ok && (i >= len(kinds) || kinds[i] != "other") {
				input[i] = redactText(text, "", alias, held)
			}
		}
	}
}

// textKind is the kind of a run's values of type TEXT.
const textKind = int(value.Text)

// redactText returns the alias of a text that is an erased id. It removes a text that has one as a
// word that is held, or where the server's messages name a user.
func redactText(
	text string, marks detail.Marks, alias func(string) string, held map[string]bool,
) string {
	if name := alias(text); name != text {
		return name
	}
	for _, word := range strings.FieldsFunc(text, func(c rune) bool {
		return strings.ContainsRune(" \t\n\"'`,;()[]{}=", c)
	}) {
		for _, id := range []string{word, strings.TrimRight(word, ".:!?")} {
			if alias(id) != id && (held[id] || marks.Names(text, ident.UserID(id))) {
				return phrase.Removed
			}
		}
	}
	return text
}

// object returns a member that is an object, or nil.
func (o jsonObject) object(name string) jsonObject {
	member, _ := o[name].(map[string]any)
	return member
}

// objects returns the objects in a member that is a list.
func (o jsonObject) objects(name string) (list []jsonObject) {
	all, _ := o[name].([]any)
	for _, member := range all {
		if member, ok := member.(map[string]any); ok {
			list = append(list, member)
		}
	}
	return list
}

// number returns a member that was read as an integer, or 0.
func (o jsonObject) number(name string) int {
	text, _ := o[name].(json.Number)
	n, _ := text.Int64() // 0 for anything else
	return int(n)
}
