// Package verifyhook lets the system test steer cli/verify without adding to that package's API.
// The hooks travel in a context, like those of net/http/httptrace. It starts no goroutines.
package verifyhook

import "context"

// Hooks are called concurrently. Either may be nil.
type Hooks struct {
	// Address returns the host and port for a new connection.
	Address func() string
	// Enough is called after each statement with the number so far. True ends the calling writer.
	Enough func(statements int64) bool
}

type key struct{}

// With returns a context that carries the hooks.
func With(ctx context.Context, h Hooks) context.Context { return context.WithValue(ctx, key{}, h) }

// From returns the context's hooks, or the zero value.
func From(ctx context.Context) Hooks {
	h, _ := ctx.Value(key{}).(Hooks)
	return h
}
