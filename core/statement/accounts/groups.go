package accounts

import (
	"context"
	"fmt"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/ident"
)

// successionTimeout keeps a shard without a leader from holding up DROP USER.
const successionTimeout = 10 * time.Second

// keepAdmins replaces dropped admins in a user's groups. The account has changed already, and a
// periodic task repeats this step, so a failure is returned as a note for the statement's message.
func (a *accounts) keepAdmins(ctx context.Context, user ident.UserID) string {
	ctx, cancel := context.WithTimeout(ctx, successionTimeout)
	defer cancel()
	if err := a.Groups.KeepAdmins(ctx, user); err != nil {
		return fmt.Sprintf("; groups that have lost their last admin will get a new one later (%v)",
			err)
	}
	return ""
}
