package commit

import (
	"bytes"
	"encoding/json"
	"strconv"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/sql/result"
)

// outcome is what a repeated request is answered with.
type outcome struct {
	origin // comes first, which DepthAt relies on

	Affected int64         `json:"affected"`
	Shard    ident.ShardID `json:"shard"`
	Empty    bool          `json:"empty,omitempty"` // nothing was written
	Returned *returned     `json:"returned,omitempty"`
	InsertID *int64        `json:"insert_id,omitempty"` // see insertIDOf
	Warnings []string      `json:"warnings,omitempty"`

	Files *storedContents `json:"files,omitempty"`
}

// returned is the result of a RETURNING clause as it is recorded: before the
// commit, so without what the commit gives.
type returned struct {
	Columns []result.Column `json:"columns"`
	Rows    [][]cell        `json:"rows,omitempty"`
	Dropped bool            `json:"dropped,omitempty"` // the rows were too large; see record
	Writes  int             `json:"writes,omitempty"`  // of the command
	Written []int           `json:"written,omitempty"`
	Seq     []int           `json:"seq,omitempty"`
	Updated []int           `json:"updated,omitempty"`
}

// cell is a value with its kind, which may differ from its column's.
type cell struct {
	Kind  value.Kind      `json:"k"`
	Value json.RawMessage `json:"v"`
}

// recordRows returns what is recorded of a RETURNING clause, nil without one.
// Rows that take more than room bytes are left out, all of them. writes is the
// number of writes in the command, 0 when the rows have nothing to be filled.
func recordRows(planned *result.Result, writes, room int) (*returned, error) {
	from := planned.Returned
	if from == nil {
		return nil, nil
	}
	r := &returned{Columns: planned.Columns}
	size := 0
	for _, vals := range from.Rows {
		row := make([]cell, len(vals))
		for i, v := range vals {
			text, err := value.AppendJSON(nil, v)
			if err != nil {
				return nil, err
			}
			row[i] = cell{v.Kind(), text}
			if v.Kind() == value.Enum {
				row[i].Kind = value.Text // a label is read without its type
			}
			size += len(text) + len(`{"k":12,"v":},`)
		}
		if size > room {
			return &returned{Columns: planned.Columns, Dropped: true}, nil
		}
		r.Rows = append(r.Rows, row)
	}
	if writes > 0 {
		r.Writes, r.Written, r.Seq, r.Updated = writes, from.Written, from.Seq, from.Updated
	}
	return r, nil
}

// record returns the outcome of one statement in at most command.MaxResult
// bytes.
func record(planned *result.Result, shard ident.ShardID, writes int, from origin, insertID *int64,
	files ...NewFile,
) (b []byte, err error) {
	o := outcome{origin: from, Affected: planned.Affected, Shard: shard, Empty: writes == 0,
		InsertID: insertID, Files: contentsOf(files), Warnings: planned.Undo.Warnings}
	if o.Returned, err = recordRows(planned, writes, command.MaxResult); err != nil {
		return nil, err
	}
	b, err = o.encode()
	tooLarge := func() bool { return err == nil && len(b) > command.MaxResult && o.Returned != nil }
	if from.Depth > 0 && o.Returned != nil && (o.Returned.Dropped || tooLarge()) {
		// The later steps of a flow use only the first row.
		if o.Returned, err = recordRows(firstRow(planned), writes, command.MaxResult); err != nil {
			return nil, err
		}
		o.Returned.Dropped = true
		b, err = o.encode()
	}
	if tooLarge() {
		o.Returned = &returned{Columns: planned.Columns, Dropped: true}
		b, err = o.encode()
	}
	if err != nil {
		return nil, fault.Wrap(fault.Internal, err, "record the result of a request")
	}
	return b, nil
}

// firstRow returns a result with only the first row of its RETURNING clause.
func firstRow(planned *result.Result) *result.Result {
	first := *planned.Returned
	first.Rows = first.Rows[:min(len(first.Rows), 1)]
	first.Written = first.Written[:min(len(first.Written), 1)]
	return &result.Result{Columns: planned.Columns, Returned: &first}
}

// encode returns the outcome as JSON. Unlike json.Marshal, it keeps the text of JSON values.
func (o *outcome) encode() ([]byte, error) {
	if o.Returned == nil && o.Files == nil && o.origin == (origin{}) && !o.Empty &&
		o.Warnings == nil { // most writes
		b := strconv.AppendInt(append(make([]byte, 0, 32), `{"affected":`...), o.Affected, 10)
		b = strconv.AppendUint(append(b, `,"shard":`...), uint64(o.Shard), 10)
		if o.InsertID != nil {
			b = strconv.AppendInt(append(b, `,"insert_id":`...), *o.InsertID, 10)
		}
		return append(b, '}'), nil
	}
	var b bytes.Buffer
	encoder := json.NewEncoder(&b)
	encoder.SetEscapeHTML(false)
	err := encoder.Encode(o)
	return bytes.TrimSuffix(b.Bytes(), []byte("\n")), err
}

// open returns the recorded rows. last is the seq of the command's last write.
func (r *returned) open(last clock.Seq) (result.Rows, error) {
	out := &result.Returned{Written: r.Written, Seq: r.Seq, Updated: r.Updated}
	for _, row := range r.Rows {
		vals := make([]value.Value, len(row))
		for i, c := range row {
			if c.Kind == value.Null {
				continue
			}
			if c.Kind == value.JSON { // FromJSON would turn JSON's null into NULL
				vals[i] = value.NewString(value.JSON, string(c.Value))
				continue
			}
			var err error
			if vals[i], err = value.FromJSON(c.Kind, c.Value); err != nil {
				return nil, fault.Wrap(fault.Corruption, err, "read the recorded rows of a request")
			}
		}
		out.Rows = append(out.Rows, vals)
	}
	if r.Writes > 0 {
		out.Fill(last - clock.Seq(r.Writes-1))
	}
	return out.Open(), nil
}

// Answer is what a write is answered with.
type Answer struct {
	Affected int64
	Columns  []result.Column // of a RETURNING clause, as are the rows
	Rows     result.Rows
	// Dropped says that the rows were too large to be kept for a repeated request.
	Dropped bool
	// Warnings are about undoing the write. A repeated request gets them too.
	Warnings []string

	shard ident.ShardID
	seq   clock.Seq
	files *storedContents
	// repeats is the outcome of the earlier copy of a repeated request, or nil.
	repeats *outcome
}

// Seq returns "shard:seq" of the write, "" where nothing was written.
func (a *Answer) Seq() string {
	if a.seq == 0 {
		return ""
	}
	return a.shard.String() + ":" + a.seq.String()
}

// answerOf returns the answer of a write that is done.
func answerOf(planned *result.Result, shard ident.ShardID, seq clock.Seq) Answer {
	a := Answer{Affected: planned.Affected, Warnings: planned.Undo.Warnings, shard: shard, seq: seq}
	if planned.Returned != nil {
		a.Columns, a.Rows = planned.Columns, planned.Returned.Open()
	}
	return a
}

// Answer returns what the request was answered with, a single statement.
func (e *Earlier) Answer() (Answer, error) {
	if err := errorOf(e.result); err != nil {
		return Answer{}, err
	}
	var first outcome
	if err := json.Unmarshal(e.result, &first); err != nil {
		return Answer{}, fault.Wrap(fault.Corruption, err, "read the recorded result of a request")
	}
	return first.answer(e.seq)
}

// RecordedAnswer returns the answer in the record of a single statement, which has that seq.
func RecordedAnswer(result []byte, seq clock.Seq) (Answer, error) {
	return (&Earlier{seq: seq, result: result}).Answer()
}

// answer returns the answer that was recorded. seq is that of the command's last write.
func (o *outcome) answer(seq clock.Seq) (Answer, error) {
	if o.Empty {
		seq = 0
	}
	a := Answer{Affected: o.Affected, shard: o.Shard, seq: seq, files: o.Files, repeats: o,
		Warnings: o.Warnings}
	if o.Returned == nil {
		return a, nil
	}
	rows, err := o.Returned.open(seq)
	if err != nil {
		return Answer{}, err
	}
	a.Columns, a.Rows, a.Dropped = o.Returned.Columns, rows, o.Returned.Dropped
	return a, nil
}
