// Package forwarded marks the HTTP requests that the deprecated former.Handler passes to the API.
// The server itself makes no such requests. It has no goroutines.
package forwarded

import (
	"context"
	"net/http"

	"github.com/kalamdb/kalamdb-go/core/session"
)

// HeaderUnrun in a response means that nothing was done, and another node should be asked.
const HeaderUnrun = "X-Kalamdb-Unrun"

// Origin is the caller of a forwarded request.
type Origin struct {
	Identity session.Identity
	Remote   string // the client's address
}

type originKey struct{}

// WithOrigin returns the context for a forwarded request.
func WithOrigin(ctx context.Context, o Origin) context.Context {
	return context.WithValue(ctx, originKey{}, o)
}

// OriginOf returns the origin of a request; ok is false if it came from a client.
func OriginOf(ctx context.Context) (o Origin, ok bool) {
	o, ok = ctx.Value(originKey{}).(Origin)
	return o, ok
}

// Unrun sets HeaderUnrun if the request was forwarded.
func Unrun(w http.ResponseWriter, r *http.Request) {
	if _, ok := OriginOf(r.Context()); ok {
		w.Header().Set(HeaderUnrun, "true")
	}
}
