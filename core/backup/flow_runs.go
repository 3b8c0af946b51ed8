package backup

import (
	"bytes"
	"cmp"
	"encoding/json"
	"strconv"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/apply"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/store/row"
)

// A backup of a database or namespace has the documents of unfinished runs and dead letters. These
// alone would repeat effects, because a run is not stored after each write: a server finds out from
// its request records which writes were made. So a backup has two more kinds of documents, both
// filed under catalog.KeptRuns:
//
//   - A write mark for each request record of a stored run. It has the seq of the write, so a
//     restore to any moment finds exactly the marks of the writes that it restores.
//   - The ended runs that have a parent, which may not have seen their result yet.
//
// Storing the run with each write was rejected: it would double the cost of every step, and the two
// are often in different shards.

// markPrefix begins the name of a write mark. The id of the run, "/" and the step's key follow. The
// document is the id of the caller, since a client can send any request id.
const markPrefix = "write/"

// runNamePrefix returns how the name of a flow of a namespace starts in the JSON of a run.
func runNamePrefix(ns ident.NamespaceID) []byte {
	quoted, _ := json.Marshal(ns + ".") // a string always has an encoding
	return append([]byte(`"name":`), quoted[:len(quoted)-1]...)
}

// includesRun reports whether a version of a run belongs in the backup. It also notes the
// unfinished runs that the backup has.
func (t *taking) includesRun(table *catalog.Kept, name string, rec *row.Record) bool {
	open := table == catalog.KeptOpenRuns
	switch {
	case t.Namespace != "" && !bytes.Contains(rec.Payload, runNamePrefix(t.Namespace)):
		return false // also a tombstone, which keeps the document
	case rec.Deleted:
		return open
	case !open && !bytes.Contains(rec.Payload, []byte(`"parent":"`)):
		return false
	case open:
		if t.storedRuns == nil {
			t.storedRuns = make(map[string]bool)
		}
		t.storedRuns[strings.Clone(name)] = true
	}
	return true
}

// stepOfRequest splits the id of a request record that a step of a flow may have written.
func stepOfRequest(id []byte) (caller, run, key []byte, ok bool) {
	head, rest, ok := bytes.Cut(id, []byte("\x00flow/"))
	if !ok {
		return nil, nil, nil, false
	}
	caller, _, _ = bytes.Cut(head, []byte{0})
	run, key, ok = bytes.Cut(rest, []byte("/"))
	return caller, run, key, ok
}

// runID is the id of a run, in its parts.
type runID struct {
	flow   int
	shard  ident.ShardID
	seq    string
	suffix string
}

func parseRunID(id string) (r runID, ok bool) {
	parts := append(strings.SplitN(id, "-", 4), "")
	if len(parts) < 4 {
		return r, false
	}
	flow, ofFlow := strconv.Atoi(parts[0])
	shard, ofShard := strconv.ParseUint(parts[1], 10, 16)
	return runID{flow, ident.ShardID(shard), parts[2], parts[3]}, cmp.Or(ofFlow, ofShard) == nil
}

// wasStored reports whether a run had a document at a moment that the backup covers.
func (t *taking) wasStored(id string) (bool, error) {
	if t.storedRuns[id] || t.From == nil {
		return t.storedRuns[id], nil
	}
	r, ok := parseRunID(id)
	if !ok || int(r.shard) >= len(t.To) {
		return false, nil
	}
	if t.runShards == nil {
		t.runShards = make([][]ident.ShardID, len(t.To))
	}
	if t.runShards[r.shard] == nil { // a run moves with its owner
		t.runShards[r.shard] = withDescendants(t.view.Layout(), r.shard)
	}
	for _, s := range t.runShards[r.shard] {
		if seq, err := catalog.KeptOpenRuns.On(s).Seq(t.DB, t.view, id); seq > 0 || err != nil {
			return seq > 0, err
		}
	}
	return false, nil
}

// writeMarks adds the write marks. The documents of runs must have been added.
func (t *taking) writeMarks() error {
	if !t.FlowRuns || t.From == nil && len(t.storedRuns) == 0 {
		return nil
	}
	f := &changeFrame{taking: t, table: catalog.KeptRuns.Table().ID}
	for s := range t.To {
		var after clock.Seq
		if t.From != nil {
			after = t.from(ident.ShardID(s))
		}
		if err := f.addMarks(ident.ShardID(s), after); err != nil {
			return err
		}
	}
	return f.flush()
}

// requestsPerRest is how many request records a backup looks at before it may rest.
const requestsPerRest = 4096

func (f *changeFrame) addMarks(s ident.ShardID, after clock.Seq) error {
	part, err := f.Machine.Partition(s)
	if err != nil {
		return err
	}
	seen := 0
	wanted := func(id []byte) (stored bool) {
		if seen++; seen%requestsPerRest == 0 {
			f.pace(f.ctx)
			f.err = cmp.Or(f.err, f.ctx.Err())
		}
		if _, run, _, ok := stepOfRequest(id); ok && f.err == nil {
			stored, f.err = f.wasStored(string(run))
		}
		return stored
	}
	err = apply.EachRequest(f.view, part, after, wanted, func(id []byte, seq clock.Seq, result []byte,
	) error {
		if bytes.HasPrefix(result, []byte(`{"error":`)) {
			return nil
		}
		caller, run, key, _ := stepOfRequest(id)
		w, err := catalog.KeptRuns.Put(markPrefix+string(run)+"/"+string(key), string(caller), 0)
		if err != nil {
			return nil // only a client's request id can be an invalid name
		}
		f.add(0, seq, w.PK,
			row.Record{Seq: seq, Schema: w.Table.Version, Codec: w.Table.Codec, Payload: w.Payload}, nil)
		return f.err
	})
	return cmp.Or(err, f.err)
}
