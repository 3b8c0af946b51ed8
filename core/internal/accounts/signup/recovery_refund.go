package signup

import (
	"context"
	"errors"
	"slices"

	"github.com/kalamdb/kalamdb-go/core/internal/accounts/totp"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
)

var errCodesChanged = errors.New("the account's recovery codes have changed meanwhile")

// refundOnFailure puts a recovery code back if its sign-in has failed. Using it up only at the end
// would instead let concurrent requests with one code all run the app's procedure.
func (s *Service) refundOnFailure(ctx context.Context, spent *totp.Spent, failure *error) {
	if *failure == nil || spent.User == "" {
		return
	}
	_, err := s.updateAccount(ctx, spent.User, func(u *ddl.User) error {
		if !u.HasSecondFactor() || !slices.Equal(u.TOTP.Recovery, spent.After) {
			return errCodesChanged
		}
		u.TOTP = new(*u.TOTP)
		u.TOTP.Recovery = spent.Before
		return nil
	})
	if err != nil {
		s.parts.Logger.Warn("a failed sign-in has used up a recovery code", "error", err)
	}
}
