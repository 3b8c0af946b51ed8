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

// savedResult is a statement's result as JSON in its request record. A retry is answered from it.
type savedResult struct {
	flowOrigin // must be the first field: recordedOrigin looks only at the start of the JSON

	Affected int64         `json:"affected"`
	Shard    ident.ShardID `json:"shard"`
	Empty    bool          `json:"empty,omitempty"` // the statement wrote no rows
	Returned *savedRows    `json:"returned,omitempty"`
	InsertID *int64        `json:"insert_id,omitempty"` // the value of LAST_INSERT_ID()
	Warnings []string      `json:"warnings,omitempty"`

	Files *storedContents `json:"files,omitempty"`
}

// savedRows is the stored form of the rows of a RETURNING clause. They are
// encoded before the commit, so open fills in their seqs and times later.
// Written, Seq and Updated locate those values, as in result.Returned.
type savedRows struct {
	Columns []result.Column `json:"columns"`
	Rows    [][]savedValue  `json:"rows,omitempty"`
	Dropped bool            `json:"dropped,omitempty"` // the rows were too large to save
	Writes  int             `json:"writes,omitempty"`  // number of rows that the command changes
	Written []int           `json:"written,omitempty"`
	Seq     []int           `json:"seq,omitempty"`
	Updated []int           `json:"updated,omitempty"`
}

// savedValue is one value of savedRows. It has its own kind, which may differ from its column's.
type savedValue struct {
	Kind  value.Kind      `json:"k"`
	Value json.RawMessage `json:"v"`
}

// saveRows encodes the rows of a RETURNING clause, or returns nil if there is
// no such clause. If they exceed room bytes, it drops them all. writes is the
// number of rows that the command changes, or 0 if no seqs are to be filled in.
func saveRows(planned *result.Result, writes, room int) (*savedRows, error) {
	from := planned.Returned
	if from == nil {
		return nil, nil
	}
	r := &savedRows{Columns: planned.Columns}
	size := 0
	for _, vals := range from.Rows {
		row := make([]savedValue, len(vals))
		for i, v := range vals {
			text, err := value.AppendJSON(nil, v)
			if err != nil {
				return nil, err
			}
			row[i] = savedValue{v.Kind(), text}
			if v.Kind() == value.Enum {
				row[i].Kind = value.Text // decoding an enum value would need its type
			}
			size += len(text) + len(`{"k":12,"v":},`)
		}
		if size > room {
			return &savedRows{Columns: planned.Columns, Dropped: true}, nil
		}
		r.Rows = append(r.Rows, row)
	}
	if writes > 0 {
		r.Writes, r.Written, r.Seq, r.Updated = writes, from.Written, from.Seq, from.Updated
	}
	return r, nil
}

// encodeResult returns a savedResult as JSON, dropping RETURNING rows to fit command.MaxResult.
func encodeResult(planned *result.Result, shard ident.ShardID, writes int, from flowOrigin,
	insertID *int64, files ...NewFile,
) (b []byte, err error) {
	o := savedResult{flowOrigin: from, Affected: planned.Affected, Shard: shard, Empty: writes == 0,
		InsertID: insertID, Files: contentsOf(files), Warnings: planned.Undo.Warnings}
	if o.Returned, err = saveRows(planned, writes, command.MaxResult); err != nil {
		return nil, err
	}
	b, err = o.encode()
	tooLarge := func() bool { return err == nil && len(b) > command.MaxResult && o.Returned != nil }
	if from.Depth > 0 && o.Returned != nil && (o.Returned.Dropped || tooLarge()) {
		// A flow's RETURNING rows are too large to save. Keep the first, which its later steps use.
		if o.Returned, err = saveRows(firstRow(planned), writes, command.MaxResult); err != nil {
			return nil, err
		}
		o.Returned.Dropped = true
		b, err = o.encode()
	}
	if tooLarge() {
		o.Returned = &savedRows{Columns: planned.Columns, Dropped: true}
		b, err = o.encode()
	}
	if err != nil {
		return nil, fault.Wrap(fault.Internal, err, "record the result of a request")
	}
	return b, nil
}

func firstRow(planned *result.Result) *result.Result {
	first := *planned.Returned
	first.Rows = first.Rows[:min(len(first.Rows), 1)]
	first.Written = first.Written[:min(len(first.Written), 1)]
	return &result.Result{Columns: planned.Columns, Returned: &first}
}

// encode returns the result as JSON without escaping <, > and &, to keep the text of JSON values.
func (o *savedResult) encode() ([]byte, error) {
	if o.Returned == nil && o.Files == nil && o.flowOrigin == (flowOrigin{}) && !o.Empty &&
		o.Warnings == nil { // most results have only these numbers, so skip the JSON encoder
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

// open decodes the saved rows and fills in their seqs. last is the seq of the command's last write.
func (r *savedRows) open(last clock.Seq) (result.Rows, error) {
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

// Answer is the result of a write, as it is returned to the client.
type Answer struct {
	Affected int64
	Columns  []result.Column // Columns and Rows are nil without a RETURNING clause
	Rows     result.Rows
	// Dropped is set for a retry whose original RETURNING rows were too large to be saved.
	Dropped bool
	// Warnings explain why UNDO may not be able to revert the write. A retry gets them too.
	Warnings []string

	shard ident.ShardID
	seq   clock.Seq
	files *storedContents
	// repeats is the saved result of the earlier attempt if the request is a retry, or else nil.
	repeats *savedResult
}

// Seq returns the position of the write as "shard:seq", or "" if nothing was written.
func (a *Answer) Seq() string {
	if a.seq == 0 {
		return ""
	}
	return a.shard.String() + ":" + a.seq.String()
}

// answerOf returns the Answer for a planned statement. seq is 0 if no commit has assigned one.
func answerOf(planned *result.Result, shard ident.ShardID, seq clock.Seq) Answer {
	a := Answer{Affected: planned.Affected, Warnings: planned.Undo.Warnings, shard: shard, seq: seq}
	if planned.Returned != nil {
		a.Columns, a.Rows = planned.Columns, planned.Returned.Open()
	}
	return a
}

// Answer returns the earlier attempt's saved result or error. It must have been a single statement.
func (e *Earlier) Answer() (Answer, error) {
	if err := errorOf(e.result); err != nil {
		return Answer{}, err
	}
	var first savedResult
	if err := json.Unmarshal(e.result, &first); err != nil {
		return Answer{}, fault.Wrap(fault.Corruption, err, "read the recorded result of a request")
	}
	return first.answer(e.seq)
}

// RecordedAnswer decodes the saved result of a single statement, whose last write is at seq.
func RecordedAnswer(result []byte, seq clock.Seq) (Answer, error) {
	return (&Earlier{seq: seq, result: result}).Answer()
}

// answer converts the saved result to an Answer. seq is that of the command's last write.
func (o *savedResult) answer(seq clock.Seq) (Answer, error) {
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
