package testhook

import "context"

// This file lets the system test steer cli/verify without adding to that package's API. The hooks
// travel in a context, like those of net/http/httptrace.

// Verify has hooks that are called concurrently. Either may be nil.
type Verify struct {
	// Address returns the host and port for a new connection.
	Address func() string
	// Enough is called after each statement with the number so far. True ends the calling writer.
	Enough func(statements int64) bool
}

type key struct{}

// WithVerify returns a context that carries the hooks.
func WithVerify(ctx context.Context, h Verify) context.Context {
	return context.WithValue(ctx, key{}, h)
}

// VerifyFrom returns the context's hooks, or the zero value.
func VerifyFrom(ctx context.Context) Verify {
	h, _ := ctx.Value(key{}).(Verify)
	return h
}
