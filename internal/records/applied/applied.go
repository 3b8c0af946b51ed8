// Package applied keeps a repeated request from changing a definition or an account twice.
//
// Such a statement takes several commands, and its result is recorded after the last one. One of
// them is decisive: recovery undoes the change before it, and completes the change after it. The
// statement makes that write with the context from [Mark], and the same command then stores a mark
// for the request. A retry that finds the mark does not run the statement.
//
// The result can't serve as the mark, because it is not known yet, and would report a change that
// is still unfinished. The package only passes values in contexts, and has no goroutines.
package applied

import (
	"context"
	"crypto/sha256"
	"fmt"
	"strings"
	"sync/atomic"

	"github.com/kalamdb/kalamdb-go/commons/fault"
)

// ErrRepeated refuses a change because another copy of its request was faster.
var ErrRepeated = fault.New(fault.TransactionConflict,
	"another copy of this request was applied; send the request again to get its result")

// Request is one run of a statement that has a request id.
type Request struct {
	// ID and Hash are those of the record with the statement's result.
	ID   string
	Hash uint64
	// Check returns ErrRepeated if this node has a mark or a result. Only [Mark] needs it.
	Check func() error
	// Marked is set once this run has stored the mark.
	Marked atomic.Bool
}

// PartID returns the id of an additional record. It starts with the caller and the acting user, by
// which an erasure finds it.
func (r *Request) PartID(part string) string {
	caller, rest, _ := strings.Cut(r.ID, "\x00")
	as, _, _ := strings.Cut(rest, "\x00")
	return fmt.Sprintf("%s\x00%s\x00%s\x00%.16x", caller, as, part, sha256.Sum256([]byte(r.ID)))
}

// MarkID returns the id of the mark.
func (r *Request) MarkID() string { return r.PartID("applied") }

type (
	requestKey struct{}
	markKey    struct{}
)

// WithRequest returns the context of a statement. r is nil if it has no request id.
func WithRequest(ctx context.Context, r *Request) context.Context {
	return context.WithValue(ctx, requestKey{}, r)
}

// RequestOf returns the request of a context, or nil.
func RequestOf(ctx context.Context) *Request {
	r, _ := ctx.Value(requestKey{}).(*Request)
	return r
}

// Mark returns a context whose first write to the system shard's tables stores the request's mark.
func Mark(ctx context.Context) context.Context { return MarkWith(ctx, "") }

// MarkWith is like Mark, and stores the name of the job or erasure that does the remaining work.
func MarkWith(ctx context.Context, work string) context.Context {
	return context.WithValue(ctx, markKey{}, work)
}

// Pending returns the request whose mark a write must store, or nil.
func Pending(ctx context.Context) (r *Request, work string) {
	work, ok := ctx.Value(markKey{}).(string)
	if r = RequestOf(ctx); !ok || r == nil || r.Marked.Load() {
		return nil, ""
	}
	return r, work
}
