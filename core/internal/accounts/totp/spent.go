package totp

import (
	"context"

	"github.com/kalamdb/kalamdb-go/commons/ident"
)

// Spent records the recovery code that a request has used, so that a sign-in which fails later can
// put it back. User is "" if none was used.
type Spent struct {
	User          ident.UserID
	Before, After []string // the account's recovery codes, hashed
}

type spentKey struct{}

// WithSpent returns a context in which Record fills the result.
func WithSpent(ctx context.Context) (context.Context, *Spent) {
	s := new(Spent)
	return context.WithValue(ctx, spentKey{}, s), s
}

// Record reports a used recovery code to the caller of WithSpent, if there is one.
func Record(ctx context.Context, s Spent) {
	if into, ok := ctx.Value(spentKey{}).(*Spent); ok {
		*into = s
	}
}
