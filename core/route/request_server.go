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

// stepHeader describes one step (chunk) of a response. The step's data holds row
// values: of a new result if Result is set, and otherwise of the previous one.
type stepHeader struct {
	Result    *resultHeader `json:"result,omitempty"`
	Last      bool          `json:"last,omitempty"`      // the result has no further rows
	Untouched bool          `json:"untouched,omitempty"` // the request failed before anything ran

	// Elsewhere names the shard or node that the request needs, if this node could not run it.
	Elsewhere *replica.Elsewhere `json:"elsewhere,omitempty"`

	MySQL        fault.MySQLNumber `json:"mysql,omitempty"` // the error's MySQL number
	MySQLMessage string            `json:"mysql_message,omitempty"`

	Progress *sessionwire.Progress `json:"progress,omitempty"` // next statement to run; sent last
	Session  *sessionReply         `json:"session,omitempty"`  // hosted session's state; sent last

	// Warnings arose while the result's rows were read. They are sent with its last rows.
	Warnings []string `json:"warnings,omitempty"`
}

// resultHeader is the wire form of an exec.Result, without its rows.
type resultHeader struct {
	Kind      string            `json:"kind"`
	Columns   []column          `json:"columns,omitempty"`
	Rows      bool              `json:"rows,omitempty"` // it is a row set, even if an empty one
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

// column is the wire form of a result.Column.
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

func headerOf(res *exec.Result) *resultHeader {
	h := &resultHeader{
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

func (h *resultHeader) result() *exec.Result {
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

// kinds maps names to statement kinds, whose numbers may differ between releases.
var kinds = sync.OnceValue(func() map[string]dialect.Kind {
	all := make(map[string]dialect.Kind)
	for _, k := range dialect.Kinds() {
		all[k.Kind.String()] = k.Kind
	}
	return all
})

// stepBytes is the amount of buffered row data at which a chunk of a response is sent.
const stepBytes = 32 << 10

// responseWriter encodes results as the steps (chunks) of a response. It delays sending the latest
// step, so that the request's final status can be sent in the same step.
type responseWriter struct {
	send    func(*remote.Step) error
	binary  bool // the call is funcRequest, not its JSON form
	header  stepHeader
	data    []byte
	pending bool   // header and data have not been sent yet
	step    []byte // buffer for encoding a chunk in the binary format
}

var responseWriters = sync.Pool{New: func() any { return new(responseWriter) }}

func (s *responseWriter) release() {
	if cap(s.data) <= 2*stepBytes && cap(s.step) <= 2*stepBytes {
		*s = responseWriter{data: s.data[:0], step: s.step[:0]}
		responseWriters.Put(s)
	}
}

// flush encodes the buffered header and row data into end, a chunk of the response, and sends it.
func (s *responseWriter) flush(end *remote.Step) error {
	if err := s.encode(end); err != nil {
		return fault.Wrap(fault.Internal, err, "respond to another node")
	}
	err := s.send(end)
	s.header, s.data, s.pending = stepHeader{}, s.data[:0], false
	return err
}

func (s *responseWriter) encode(step *remote.Step) (err error) {
	switch {
	case s.binary:
		w := fields.Writer(s.step[:0])
		s.lastHeader().fields(w)
		s.step, err = w.Result()
		s.step = append(s.step, s.data...)
		step.Data = s.step
	case s.pending:
		step.Data = s.data
		step.Value, err = json.Marshal(&s.header)
	}
	return err
}

// noteMySQLNumber adds err's MySQL error number and message to the response's final chunk, unless
// the receiver can derive them from the error itself.
func (s *responseWriter) noteMySQLNumber(err error) {
	e := fault.From(err)
	if e == nil || e.MySQL() == e.Code.MySQL() && e.MySQLMessage() == e.Message {
		return
	}
	last := s.lastHeader()
	last.MySQL, last.MySQLMessage = e.MySQL(), e.MySQLMessage()
}

// lastHeader returns the header of the response's unsent chunk, and starts one if there is none.
func (s *responseWriter) lastHeader() *stepHeader {
	if !s.pending {
		s.header, s.data, s.pending = stepHeader{}, s.data[:0], true
	}
	return &s.header
}

func (s *responseWriter) result(ctx context.Context, res *exec.Result) error {
	if s.pending {
		if err := s.flush(&remote.Step{}); err != nil {
			return err
		}
	}
	s.pending, s.header.Result = true, headerOf(res)
	inHead := len(res.Warnings)
	for res.Rows != nil {
		row, err := res.Rows.Next(ctx)
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return err
		}
		if len(s.data) >= stepBytes {
			if err := s.flush(&remote.Step{}); err != nil {
				return err
			}
			s.pending = true
		}
		for _, v := range row {
			s.data = serde.AppendValue(s.data, v)
		}
	}
	s.header.Last, s.header.Warnings = true, res.Warnings[inHead:]
	return nil
}

const (
	// reservedSlots is how many forwarded requests of administrators may exceed Options.AtOnce.
	reservedSlots = 16
	// slotWait is how long a forwarded request waits while Options.AtOnce others are running. After
	// that, its sender tries the other replicas, and then this node again.
	slotWait = time.Second
)

var errBusy = fault.New(fault.RateLimitExceeded, "the node that has the rows is running too many "+
	"forwarded requests (limits.requests_in_flight, shared between users); send fewer at once, or "+
	"try again")

// serveRequest runs a request that another node forwarded. If a statement needs a different node,
// it stops and tells the sender where to continue. It never forwards, so requests can't loop.
func (r *Router) serveRequest(
	ctx context.Context, c *remote.Call, send func(*remote.Step) error,
) error {
	s := responseWriters.Get().(*responseWriter)
	defer s.release()
	s.send, s.binary = send, c.Func == funcRequest
	refuse := func(err error) error {
		e := elsewhere(err)
		if e != nil {
			err = fault.New(fault.NotLeader, "%v; send the request again", e)
		}
		s.header, s.data, s.pending = stepHeader{Untouched: true, Elsewhere: e}, s.data[:0], true
		return s.flush(&remote.Step{Error: detail.Encode(err)})
	}
	id, req, err := decodeRequest(c)
	if err != nil {
		return err
	}
	slot, err := r.slots.Acquire(ctx, fair.Claim{User: id.Caller, Role: id.Role})
	if err != nil {
		return refuse(err)
	}
	defer slot.Release()
	first := nextStatement(&req)
	err = r.recoverPanic(func() error {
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
	if err != nil && s.pending && !s.header.Last {
		s.pending = false // drop the unsent rows of the result that failed
	}
	if s.noteMySQLNumber(err); req.Progress != nil {
		s.lastHeader().Progress = req.Progress
	}
	return s.flush(&remote.Step{Done: err == nil, Error: detail.Encode(err)})
}

func (r *Router) recoverPanic(f func() error) (err error) {
	defer func() {
		if p := recover(); p != nil {
			r.opts.Logger.Error("a forwarded request panicked", "panic", p,
				"stack", string(debug.Stack()))
			err = fault.New(fault.Internal, "internal error; see the server log for details")
		}
	}()
	return f()
}
