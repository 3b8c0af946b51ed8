package exec

import (
	"context"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/internal/request/procedure"
	"github.com/kalamdb/kalamdb-go/core/internal/webhook"
)

// signingIn returns the user for whom auth.on_sign_in is called, or "" for other calls.
func (c *invocation) signingIn() ident.UserID {
	if call, ok := c.caller.st.Node.(*webhook.Call); ok {
		return call.SigningIn
	}
	return ""
}

// addJointWrites adds the new account of a sign-up to the call's transaction, so that it commits
// together with the writes of auth.on_sign_in.
func (c *invocation) addJointWrites(ctx context.Context) error {
	call, ok := c.caller.st.Node.(*webhook.Call)
	if !ok || call.Joint == nil {
		return nil
	}
	joint := call.Joint
	if joint.Included = len(c.tx.Pending().Writes()) > 0; !joint.Included {
		return nil
	}
	writes, err := joint.Plan(ctx)
	if joint.Err = err; err == nil {
		c.tx.AddSystemWrites(writes)
	}
	return err
}

// checkNotSignInProcedure keeps users from calling auth.on_sign_in with somebody else's ids.
func (r *run) checkNotSignInProcedure(p *procedure.Procedure) error {
	if !strings.EqualFold(p.FullName(), r.x.Wiring.Accounts.OnSignIn) ||
		r.id.Role != ident.RoleUser && r.id.As == "" {
		return nil
	}
	return fault.New(fault.PermissionDenied, "procedure %s is auth.on_sign_in, which users can't "+
		"call even with a grant; define another procedure for them", p.FullName())
}
