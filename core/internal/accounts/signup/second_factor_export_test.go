package signup

import (
	"context"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
)

// UpdateAccount lets tests set members of an account that no statement sets.
func (s *Service) UpdateAccount(ctx context.Context, id ident.UserID, edit func(*ddl.User)) (*ddl.User, error) {
	return s.updateAccount(ctx, id, func(u *ddl.User) error {
		edit(u)
		return nil
	})
}
