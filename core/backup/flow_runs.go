package backup

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/system"
	"github.com/kalamdb/kalamdb-go/core/apply"
	"github.com/kalamdb/kalamdb-go/core/feed"
	"github.com/kalamdb/kalamdb-go/internal/records/flowrun"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/store/row"
	"github.com/kalamdb/kalamdb-go/store/table"
)

// A backup of a database or namespace has the documents of unfinished runs and dead letters. These
// alone would repeat effects, because a run is not stored after each write: a server finds out from
// its request records which writes were made. So a backup also has marks, which are
// documents filed under catalog.KeptRuns. A mark has the seq of the write that it describes, so a
// restore to any moment finds exactly the marks of the writes that it restores.
//
// Storing the run with each write was rejected: it would double the cost of every step, and the two
// are often in different shards.

// The names of marks, besides those of positions and ended runs; see docs/format/flows.md.
const (
	// The id of the run, "/" and the step's key follow. The document is the id of the caller, since
	// a client can send any request id.
	markPrefix   = "write/"
	resultPrefix = "result/" // likewise, with a stepResult
	originMark   = "origin"  // with a changeOrigin
	actionPrefix = "action/" // the name of a system table follows; with a feed.Change
)

// stepResult is the recorded result of a write that has returned rows.
type stepResult struct {
	Caller ident.UserID `json:"caller"`
	Result string       `json:"result"`
}

// changeOrigin is the part of a request record that describes its changes to flows.
type changeOrigin struct {
	Shard   ident.ShardID `json:"shard"`
	Changes int           `json:"changes"`
	Depth   int           `json:"depth,omitempty"`
	Writer  ident.UserID  `json:"writer,omitempty"`
	Payer   ident.UserID  `json:"payer,omitempty"`
	last    clock.Seq
}

// endedRun returns the id in the name of an ended run's document. ok is false for a mark.
func endedRun(name string) (id string, ok bool) {
	_, id, ok = strings.Cut(name, "-")
	return id, ok && !strings.Contains(name, "/")
}

// includesRun reports whether a version of a run belongs in the backup. It also notes the
// unfinished runs that the backup has.
func (t *taking) includesRun(table *catalog.Kept, name string, rec *row.Record) (bool, error) {
	open := table == catalog.KeptOpenRuns
	if rec.Deleted && !open {
		return false, nil
	}
	var r flowrun.Run
	if (t.Namespace != "" || !open) && len(rec.Payload) > 0 { // a tombstone keeps the document
		if err := table.Decode(*rec, &r); err != nil {
			return false, err
		}
	}
	switch {
	case !t.hasName(r.Name):
		return false, nil
	case !open && r.Parent == "":
		w, err := table.Put(name, struct{}{}, 0) // only a parent needs more than the name
		rec.Payload = w.Payload
		return t.FlowPositions, err
	case open && !rec.Deleted:
		t.mu.Lock()
		defer t.mu.Unlock()
		if t.storedRuns == nil {
			t.storedRuns = make(map[string]bool)
		}
		t.storedRuns[strings.Clone(name)] = true
	}
	return true, nil
}

// stepOfRequest splits the id of a request record that a step of a flow may have written.
func stepOfRequest(id []byte) (caller, run, key []byte, ok bool) {
	head, rest, ok := bytes.Cut(id, []byte("\x00"+flowrun.RequestPrefix))
	if !ok {
		return nil, nil, nil, false
	}
	caller, _, _ = bytes.Cut(head, []byte{0})
	run, key, ok = bytes.Cut(rest, []byte("/"))
	return caller, run, key, ok
}

// mayResume reports whether a run may be unfinished at a moment that the backup covers.
func (t *taking) mayResume(id string) bool {
	r, _ := flowrun.ParseID(id)
	f := t.followers.flows[r.Flow]
	return t.storedRuns[id] ||
		f != nil && (t.From != nil || t.FlowPositions && t.positions.precede(f, r))
}

// writeMarks adds the marks. The documents of runs must have been added.
func (t *taking) writeMarks() error {
	if !t.FlowRuns || len(t.followers.flows)+len(t.followers.topics) == 0 {
		return nil
	}
	f := &changeFrame{taking: t, table: catalog.KeptRuns.Table().ID}
	for _, s := range t.view.Layout().All() {
		err := f.addWrites(s)
		if err == nil && t.FlowPositions {
			err = errors.Join(f.addPositions(s), f.addOrigins(s), f.addActions(s))
		}
		if err != nil {
			return err
		}
	}
	return f.flush()
}

func (f *changeFrame) addMark(name string, seq clock.Seq, doc any) error {
	// Only a client's request id can make an invalid name.
	if w, err := catalog.KeptRuns.Put(name, doc, 0); err == nil {
		f.add(0, seq, w.PK,
			row.Record{Seq: seq, Schema: w.Table.Version, Codec: w.Table.Codec, Payload: w.Payload}, nil)
		f.rows.Add(-1) // a mark is not a row
	}
	return f.err
}

// requestsPerRest is how many request records a backup looks at before it may rest.
const requestsPerRest = 4096

// scanRequests is apply.EachRequest for the records that the base lacks, with rests.
func (f *changeFrame) scanRequests(s ident.ShardID, after clock.Seq, wanted func(id []byte) bool,
	do func(id []byte, seq clock.Seq, result []byte) error,
) error {
	part, err := f.Machine.Partition(s)
	if err != nil {
		return err
	}
	if f.From != nil {
		after = f.taking.from(s)
	}
	seen := 0
	err = apply.EachRequest(f.view, part, after, func(id []byte) bool {
		if seen++; seen%requestsPerRest == 0 {
			f.pace(f.ctx)
			f.err = cmp.Or(f.err, f.ctx.Err())
		}
		return f.err == nil && wanted(id)
	}, do)
	return cmp.Or(err, f.err)
}

// addWrites adds the marks of the writes that steps have made in a shard.
func (f *changeFrame) addWrites(s ident.ShardID) error {
	if len(f.followers.flows) == 0 {
		return nil
	}
	wanted := func(id []byte) bool {
		_, run, _, ok := stepOfRequest(id)
		return ok && f.mayResume(string(run))
	}
	return f.scanRequests(s, 0, wanted, func(id []byte, seq clock.Seq, result []byte) (err error) {
		if bytes.HasPrefix(result, []byte(`{"error":`)) {
			return nil
		}
		caller, run, key, _ := stepOfRequest(id)
		step := string(run) + "/" + string(key)
		if f.FlowPositions && bytes.Contains(result, []byte(`"returned":`)) {
			err = f.addMark(resultPrefix+step, seq, stepResult{ident.UserID(caller), string(result)})
		}
		return cmp.Or(err, f.addMark(markPrefix+step, seq, string(caller)))
	})
}

// addOrigins adds the depths and causes of the changes in a shard that may be pending.
func (f *changeFrame) addOrigins(s ident.ShardID) error {
	after := f.To[s]
	for _, flow := range f.followers.flows {
		after = min(after, f.positions.ofFlow(flow, s))
	}
	for _, topic := range f.followers.topics {
		after = min(after, f.positions.ofTopic(topic, s))
	}
	wanted := func(id []byte) bool { // root replaces authors by aliases
		_, _, _, ofStep := stepOfRequest(id)
		return ofStep || len(f.followers.flows) > 0 || bytes.HasPrefix(id, []byte(system.RootUser+"\x00"))
	}
	return f.scanRequests(s, after, wanted, func(_ []byte, seq clock.Seq, result []byte) error {
		var o changeOrigin
		if json.Unmarshal(result, &o) != nil || o.Changes == 0 { // not all results are objects
			return nil
		}
		if o.Shard = f.positions.origin(s, seq); f.leaving(o.Writer) {
			o.Writer = ""
		}
		if f.leaving(o.Payer) {
			o.Payer = ""
		}
		return f.addMark(originMark, seq, o)
	})
}

// addActions adds the changes of accounts or members in a shard that may be pending.
func (f *changeFrame) addActions(s ident.ShardID) error {
	def := catalog.KeptMembers.Table()
	if s == ident.SystemShard {
		def = catalog.KeptUsers.Table()
	}
	after, err := f.pendingFrom(def, s)
	if err != nil || after == clock.MaxSeq || f.Namespace != "" {
		return err
	}
	p, ok := f.view.Partition(def.Partition(s))
	add := func(owner ident.UserID) (err error) {
		changes := table.Table{Part: p}.Changes(f.ctx, f.view, owner, after)
		defer func() { err = errors.Join(err, changes.Close()) }()
		for err == nil && changes.Next() {
			e := changes.Entry()
			c := feed.Change{Owner: owner, Seq: e.Seq, Op: e.Op, PK: e.PK}
			c.Old, c.New, err = changes.Images()
			if fault.Is(err, fault.Corruption) { // an erasure has removed a version
				err = nil
			} else if err == nil && !f.leaving(ident.UserID(nameOf(string(e.PK)))) {
				err = f.addMark(actionPrefix+string(def.Name), e.Seq, c)
			}
		}
		return cmp.Or(err, changes.Err())
	}
	switch {
	case !ok:
		return nil
	case f.From == nil:
		return f.owners(p, add)
	}
	for key := range f.delta.parts {
		if key.Table == def.ID && key.shard == s && err == nil {
			err = add(key.Owner)
		}
	}
	return err
}
