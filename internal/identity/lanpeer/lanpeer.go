// Package lanpeer marks the requests that reach a development server over the network that
// server.lan_host has opened, and refuses dbas there. It has no state.
package lanpeer

import (
	"context"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
)

type markKey struct{}

// Mark returns the context for a request from the network.
func Mark(ctx context.Context) context.Context { return context.WithValue(ctx, markKey{}, true) }

// IsMarked reports whether a context comes from Mark.
func IsMarked(ctx context.Context) bool { return ctx.Value(markKey{}) != nil }

// CheckRole refuses a dba in a marked context. Call it before checking a password, so that the
// response does not reveal whether the password is right.
func CheckRole(ctx context.Context, role ident.Role) error {
	if role == ident.RoleDBA && IsMarked(ctx) {
		return fault.New(fault.PermissionDenied, "this development server accepts a dba only at "+
			"localhost; sign in as an ordinary user, or work on the server's machine")
	}
	return nil
}
