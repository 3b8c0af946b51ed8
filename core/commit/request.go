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

// Request identifies what its sender may repeat.
type Request struct {
	id    string
	hash  uint64
	cause cause
	// Depth is how many flows led to the request; 0 for a client's. See DepthAt.
	Depth int
	// Numbered is [command.Request.Numbered].
	Numbered bool
}

// NewRequest returns the request of an id, which is to mean the same text each time.
func NewRequest(id string, text []byte) *Request {
	h := fnv.New64a()
	h.Write(text) // a hash never returns an error
	return &Request{id: id, hash: h.Sum64()}
}

// Command returns the request as a command has it that is not of a Writer.
func (r *Request) Command() *command.Request { return r.with(nil) }

// with returns the request as a command has it, with what it is answered with.
func (r *Request) with(result []byte) *command.Request {
	return &command.Request{ID: r.id, Hash: r.hash, Result: result, Numbered: r.Numbered}
}

// Earlier is what an earlier copy of a request has done.
type Earlier struct {
	shard  ident.ShardID
	seq    clock.Seq
	result []byte
}

// Seq returns "shard:seq" of what it has written.
func (e *Earlier) Seq() string { return e.shard.String() + ":" + e.seq.String() }

func earlier(shard ident.ShardID, out apply.Outcome) *Earlier {
	return &Earlier{shard, out.Seq, out.Result}
}

// A request that was sent again may be on its way twice. Its second copy can fail while the
// first one is held up, on a node that stands still or in a queue, and would be applied after
// the client was told of the failure. So the error that ends a second copy is recorded as the
// outcome of the request where the first one would write, which then finds it.

// final is the error that a request ended with, as it is recorded.
type final struct {
	Code     fault.Code   `json:"code"`
	Message  string       `json:"message"`
	Position int          `json:"position,omitempty"`
	Marks    detail.Marks `json:"marks,omitempty"` // of Message
}

// ended is what an outcome and a txOutcome have in common.
type ended struct {
	Error *final `json:"error,omitempty"`
}

// errorOf returns the error that a repeated request ended with, nil if with none.
func errorOf(recorded []byte) error {
	var e ended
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

// Recall looks for what an earlier copy of a request has written, on all shards of the view:
// which one it wrote to is known only after planning, and planning an INSERT again would find
// its own rows. It returns nil when there is none.
func (w *Writer) Recall(v *store.View, request *Request) (*Earlier, error) {
	var failed error
	asked := request.with(nil)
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
		// A copy that did write may have done so to another shard.
	}
	return nil, failed
}

// Conclude records the error that a request ended with, where an earlier copy of it would
// write for an owner. It returns what that copy has done if it was faster, else nil.
func (w *Writer) Conclude(
	ctx context.Context, request *Request, owner ident.UserID, told error,
) (*Earlier, error) {
	f := fault.From(told)
	marks := detail.MarksOf(f.Message, f)
	recorded, err := json.Marshal(ended{&final{f.Code, f.Message, f.Position, marks}})
	if err != nil {
		return nil, fault.Wrap(fault.Internal, err, "record the error of a request")
	}
	layout := w.DB.Layout()
	for _, s := range []ident.ShardID{
		layout.Of(owner), layout.Shared(),
		ident.SystemShard, // where a transaction with RUN FLOW records its request
	} {
		c := &command.Command{Shard: s, Clock: w.Clock.Now(), Request: request.with(recorded)}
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
