package commit

import (
	"context"
	"encoding/json"
	"hash/fnv"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/apply"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/core/internal/shards/remoteshard"
	"github.com/kalamdb/kalamdb-go/core/replica"
	"github.com/kalamdb/kalamdb-go/internal/detail"
	"github.com/kalamdb/kalamdb-go/store"
)

// Request identifies a statement or transaction that its client may retry. The shard stores a
// record of it with the writes, and answers a retry from that record instead of applying it.
type Request struct {
	id    string
	hash  uint64
	cause cause
	// Depth is the length of the chain of flows that led to the request; 0 if a client sent it.
	Depth int
	// Numbered is set if the id ends in a number that increases with each request
	// of its client; see [command.Request].
	Numbered bool
}

// NewRequest returns a Request. A retry must have the same id and text, or it is refused.
func NewRequest(id string, text []byte) *Request {
	h := fnv.New64a()
	h.Write(text)
	return &Request{id: id, hash: h.Sum64()}
}

// Command returns the request without a result, for callers that build their own commands.
func (r *Request) Command() *command.Request { return r.withResult(nil) }

// withResult returns the request for a command, with the result to return to retries.
func (r *Request) withResult(result []byte) *command.Request {
	return &command.Request{ID: r.id, Hash: r.hash, Result: result, Numbered: r.Numbered}
}

// Earlier is the record of an earlier, committed attempt of a request.
type Earlier struct {
	shard  ident.ShardID
	seq    clock.Seq
	result []byte
}

// Seq returns the position of the earlier attempt's commit as "shard:seq".
func (e *Earlier) Seq() string { return e.shard.String() + ":" + e.seq.String() }

func earlier(shard ident.ShardID, out apply.Outcome) *Earlier {
	return &Earlier{shard, out.Seq, out.Result}
}

// Two attempts of a request can be in flight at once. The retry can fail while the first attempt
// is delayed, on a stalled node or in a queue, and is then applied after the client saw the error.
// To prevent that, Conclude records the retry's error as the request's result on the shards where
// the first attempt would write. That attempt then finds the record, and is not applied.

// savedError is the error of a failed request, as it is stored in the request record.
type savedError struct {
	Code     fault.Code   `json:"code"`
	Message  string       `json:"message"`
	Position int          `json:"position,omitempty"`
	Marks    detail.Marks `json:"marks,omitempty"` // where user ids are in Message, for erasure
}

// savedFailure is the stored result of a failed request. Any other result decodes to a nil Error.
type savedFailure struct {
	Error *savedError `json:"error,omitempty"`
}

// errorOf returns the error in a request's stored result, or nil if the request succeeded.
func errorOf(recorded []byte) error {
	var e savedFailure
	if err := json.Unmarshal(recorded, &e); err != nil {
		return fault.Wrap(fault.Corruption, err, "read the recorded result of a request")
	}
	if e.Error == nil {
		return nil
	}
	return fault.New(e.Error.Code, "%s (this is the saved result of an earlier request with this "+
		"request_id; to run the statement again, use a new id)",
		e.Error.Message).At(0, e.Error.Position)
}

// Recall returns the record of an earlier attempt of a request, the saved error if that attempt
// failed, or nil and no error if there was none. It searches all shards of the view, because the
// shard is known only after planning, and planning an INSERT again would collide with its own rows.
func (w *Writer) Recall(v *store.View, request *Request) (*Earlier, error) {
	var failed error
	asked := request.withResult(nil)
	shards := append(w.Machine.ShardsToRecall(request.id), remoteshard.ShardsInView(v)...)
	slices.Sort(shards)
	for _, s := range slices.Compact(shards) {
		if s > w.DB.Layout().Last() || !w.Log.Holds(s) && !remoteshard.InView(v, s) {
			continue
		}
		part, err := w.Machine.Partition(s)
		if err != nil {
			return nil, err
		}
		out, found, err := apply.Recall(v, part, asked, w.Clock.Now())
		switch {
		case err != nil:
			return nil, err
		case !found:
			continue
		case out.Err != nil:
			return nil, out.Err
		}
		if failed = errorOf(out.Result); failed == nil {
			return earlier(s, out), nil
		}
		// This shard recorded a failure, but another attempt may have committed on another shard.
	}
	return nil, failed
}

// Conclude records failure as the final result of a request on the shards that a delayed attempt
// could write for owner. It returns the record of an attempt that was committed first, or else nil.
func (w *Writer) Conclude(
	ctx context.Context, request *Request, owner ident.UserID, failure error,
) (*Earlier, error) {
	f := fault.From(failure)
	marks := detail.MarksOf(f.Message, f)
	recorded, err := json.Marshal(savedFailure{&savedError{f.Code, f.Message, f.Position, marks}})
	if err != nil {
		return nil, fault.Wrap(fault.Internal, err, "record the error of a request")
	}
	layout := w.DB.Layout()
	for _, s := range []ident.ShardID{
		layout.Of(owner), layout.Shared(),
		ident.SystemShard, // where a transaction with RUN FLOW records its request
	} {
		c := &command.Command{Shard: s, Clock: w.Clock.Now(), Request: request.withResult(recorded)}
		var out apply.Outcome
		switch {
		case w.Log.Holds(s):
			out, err = replica.Propose(ctx, w.Log, c)
		case w.Remote.Enabled():
			out, err = replica.Propose(ctx, w.Remote.AnyLog(), c)
		}
		switch {
		case err != nil:
			return nil, err
		case out.Err != nil:
			return nil, out.Err
		case out.Repeat && errorOf(out.Result) == nil:
			return earlier(s, out), nil
		}
	}
	return nil, nil
}
