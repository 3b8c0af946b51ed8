package route

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"io"
	"runtime/debug"
	"sync"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/serde"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/exec"
	"github.com/kalamdb/kalamdb-go/core/internal/request/sessionwire"
	"github.com/kalamdb/kalamdb-go/core/remote"
	"github.com/kalamdb/kalamdb-go/core/replica"
	"github.com/kalamdb/kalamdb-go/internal/detail"
	"github.com/kalamdb/kalamdb-go/internal/fair"
	"github.com/kalamdb/kalamdb-go/internal/transport/fields"
	"github.com/kalamdb/kalamdb-go/sql/dialect"
	"github.com/kalamdb/kalamdb-go/sql/result"
)

// part is what a step of an answer tells beside its data, which are values of rows: the
// beginning of a result, or further rows of the last one.
type part struct {
	Result    *head `json:"result,omitempty"`
	Last      bool  `json:"last,omitempty"`      // the result has no further rows
	Untouched bool  `json:"untouched,omitempty"` // with an error: nothing was done

	// Elsewhere, with Untouched, is the place that the node has found the statement to need.
	Elsewhere *replica.Elsewhere `json:"elsewhere,omitempty"`

	MySQL        fault.MySQLNumber `json:"mysql,omitempty"` // of the error
	MySQLMessage string            `json:"mysql_message,omitempty"`

	Progress *sessionwire.Progress `json:"progress,omitempty"` // in the last step
	Session  *sessionReply         `json:"session,omitempty"`  // in the last step of funcRunInSession

	// Warnings, with Last, are those that arose after the head of the result.
	Warnings []string `json:"warnings,omitempty"`
}

// head is an exec.Result without its rows.
type head struct {
	Kind      string            `json:"kind"`
	Columns   []column          `json:"columns,omitempty"`
	Rows      bool              `json:"rows,omitempty"` // it has some, or none of a SELECT
	Affected  int64             `json:"affected,omitempty"`
	Message   string            `json:"message,omitempty"`
	AsUser    ident.UserID      `json:"as_user,omitempty"`
	Seq       string            `json:"seq,omitempty"`
	Namespace ident.NamespaceID `json:"namespace,omitempty"`
	Warnings  []string          `json:"warnings,omitempty"`
	InsertID  uint64            `json:"insert_id,omitempty"`
	Generated bool              `json:"generated,omitempty"`
	Unchanged int64             `json:"unchanged,omitempty"`

	RowsDropped bool `json:"rows_dropped,omitempty"`
}

// column is a result.Column.
type column struct {
	Name      string     `json:"name"`
	Kind      value.Kind `json:"kind"`
	Key       bool       `json:"key,omitempty"`
	NotNull   bool       `json:"not_null,omitempty"`
	HoldsID   bool       `json:"holds_id,omitempty"`
	Precision int        `json:"precision,omitempty"`
	Scale     int        `json:"scale,omitempty"`
	Length    int        `json:"length,omitempty"`

	Details *result.ColumnDetails `json:"details,omitempty"`
}

func headOf(res *exec.Result) *head {
	h := &head{
		Kind: res.Kind.String(), Rows: res.Rows != nil, Affected: res.Affected, Message: res.Message,
		AsUser: res.AsUser, Seq: res.Seq, Namespace: res.Namespace, Warnings: res.Warnings,
		InsertID: res.InsertID, Generated: res.Generated, Unchanged: res.Unchanged,
		RowsDropped: res.RowsDropped,
	}
	if len(res.Columns) > 0 {
		h.Columns = columnsOf(res.Columns)
	}
	return h
}

func columnsOf(list []result.Column) []column {
	columns := make([]column, len(list))
	for i, c := range list {
		columns[i] = column(c)
	}
	return columns
}

func resultColumns(list []column) []result.Column {
	columns := make([]result.Column, len(list))
	for i, c := range list {
		columns[i] = result.Column(c)
	}
	return columns
}

func (h *head) result() *exec.Result {
	res := &exec.Result{
		Kind: kinds()[h.Kind], Affected: h.Affected, Message: h.Message, AsUser: h.AsUser,
		Seq: h.Seq, Namespace: h.Namespace, Warnings: h.Warnings,
		InsertID: h.InsertID, Generated: h.Generated, Unchanged: h.Unchanged,
		RowsDropped: h.RowsDropped || detail.LegacyRowsDropped(h.Message),
	}
	if len(h.Columns) > 0 {
		res.Columns = resultColumns(h.Columns)
	}
	return res
}

// kinds are the kinds of statements by their names, since numbers may differ between releases.
var kinds = sync.OnceValue(func() map[string]dialect.Kind {
	all := make(map[string]dialect.Kind)
	for _, k := range dialect.Kinds() {
		all[k.Kind.String()] = k.Kind
	}
	return all
})

// pieceBytes is how much of the rows goes in one step.
const pieceBytes = 32 << 10

// sender sends results. The last step is kept until it is known what follows.
type sender struct {
	send   func(*remote.Step) error
	binary bool // the call is of funcRequest
	part   part
	data   []byte
	kept   bool   // part and data wait
	step   []byte // the data of a binary step
}

// senders has those whose buffers can be used again.
var senders = sync.Pool{New: func() any { return new(sender) }}

func (s *sender) release() {
	if cap(s.data) <= 2*pieceBytes && cap(s.step) <= 2*pieceBytes {
		*s = sender{data: s.data[:0], step: s.step[:0]}
		senders.Put(s)
	}
}

// flush sends what waits, as a part of end.
func (s *sender) flush(end *remote.Step) error {
	if err := s.encode(end); err != nil {
		return fault.Wrap(fault.Internal, err, "respond to another node")
	}
	err := s.send(end)
	s.part, s.data, s.kept = part{}, s.data[:0], false
	return err
}

func (s *sender) encode(step *remote.Step) (err error) {
	switch {
	case s.binary:
		w := fields.Writer(s.step[:0])
		s.lastPart().fields(w)
		s.step, err = w.Result()
		s.step = append(s.step, s.data...)
		step.Data = s.step
	case s.kept:
		step.Data = s.data
		step.Value, err = json.Marshal(&s.part)
	}
	return err
}

// noteMySQLNumber adds an error's MySQL number and message to the last step, unless they are the
// defaults.
func (s *sender) noteMySQLNumber(err error) {
	e := fault.From(err)
	if e == nil || e.MySQL() == e.Code.MySQL() && e.MySQLMessage() == e.Message {
		return
	}
	last := s.lastPart()
	last.MySQL, last.MySQLMessage = e.MySQL(), e.MySQLMessage()
}

// lastPart returns the part that the last step will have.
func (s *sender) lastPart() *part {
	if !s.kept {
		s.part, s.data, s.kept = part{}, s.data[:0], true
	}
	return &s.part
}

// result is an exec.Sink.
func (s *sender) result(ctx context.Context, res *exec.Result) error {
	if s.kept {
		if err := s.flush(&remote.Step{}); err != nil {
			return err
		}
	}
	s.kept, s.part.Result = true, headOf(res)
	inHead := len(res.Warnings)
	for res.Rows != nil {
		row, err := res.Rows.Next(ctx)
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return err
		}
		if len(s.data) >= pieceBytes {
			if err := s.flush(&remote.Step{}); err != nil {
				return err
			}
			s.kept = true
		}
		for _, v := range row {
			s.data = serde.AppendValue(s.data, v)
		}
	}
	s.part.Last, s.part.Warnings = true, res.Warnings[inHead:]
	return nil
}

const (
	// reservedSlots is the number of extra forwarded requests for operators.
	reservedSlots = 16
	// slotWait is how long a forwarded request waits for a slot. After that its sender tries the
	// other replicas, and then this node again.
	slotWait = time.Second
)

var errBusy = fault.New(fault.RateLimitExceeded, "the node that has the rows is running too many "+
	"forwarded requests (limits.requests_in_flight, shared between users); send fewer at once, or "+
	"try again")

// answer runs a request of another node, as far as this node can; it is a remote.Handler.
func (r *Router) answer(
	ctx context.Context, c *remote.Call, send func(*remote.Step) error,
) error {
	s := senders.Get().(*sender)
	defer s.release()
	s.send, s.binary = send, c.Func == funcRequest
	refuse := func(err error) error {
		e := elsewhere(err)
		if e != nil {
			err = fault.New(fault.NotLeader, "%v; send the request again", e)
		}
		s.part, s.data, s.kept = part{Untouched: true, Elsewhere: e}, s.data[:0], true
		return s.flush(&remote.Step{Error: detail.Encode(err)})
	}
	id, req, err := read(c)
	if err != nil {
		return err
	}
	slot, err := r.slots.Acquire(ctx, fair.Claim{User: id.Caller, Role: id.Role})
	if err != nil {
		return refuse(err)
	}
	defer slot.Release()
	first := nextStatement(&req)
	err = r.guarded(func() error {
		return r.opts.Here.Run(ctx, id, req, func(res *exec.Result) error { return s.result(ctx, res) })
	})
	if e := elsewhere(err); e != nil {
		if nextStatement(&req) == first {
			return refuse(e)
		}
		req.Progress.Elsewhere, err = e, nil
	}
	if fault.Is(err, fault.Internal) || fault.Is(err, fault.Corruption) {
		r.opts.Logger.Error("a forwarded request failed",
			"request_id", cmp.Or(req.Called, req.RequestID), "trace_id", req.Trace.ID(), "error", err)
	}
	if err != nil && s.kept && !s.part.Last {
		s.kept = false // what is left of a result that failed
	}
	if s.noteMySQLNumber(err); req.Progress != nil {
		s.lastPart().Progress = req.Progress
	}
	return s.flush(&remote.Step{Done: err == nil, Error: detail.Encode(err)})
}

// guarded runs f. A panic is an error like another.
func (r *Router) guarded(f func() error) (err error) {
	defer func() {
		if p := recover(); p != nil {
			r.opts.Logger.Error("a forwarded request panicked", "panic", p,
				"stack", string(debug.Stack()))
			err = fault.New(fault.Internal, "internal error; see the server log for details")
		}
	}()
	return f()
}
