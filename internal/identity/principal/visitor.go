package principal

import (
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
)

// This file defines the caller of a procedure who has no account, and what such a caller may learn
// from errors. See docs/adr/0084-visitors.md.

// Visitor is the caller of all visitors' requests, with the role user. So they share one user's
// part of the slots, the processors and the memory. No account or owner can have this id, because
// ident.ParseUserID refuses a leading space.
const Visitor ident.UserID = " (visitor)"

// VisitorGrantee is the grantee of EXECUTE that lets anyone call a procedure.
const VisitorGrantee = "visitor"

// ErrVisitorHasNoRows is the error for a table name that means the caller's rows.
var ErrVisitorHasNoRows = fault.New(fault.UserRequired,
	"a visitor has no rows and no groups; in the procedure, name the owner of a USER table, "+
		"as in ns.@user(value).t or ns.@group(value).t")

// ConcealFromVisitor returns the error of a call as a visitor may see it. Messages remain only for
// RAISE, the arguments and the limits of the request. The call has already removed the values from
// those of its steps that have the same codes; see privacy.ConcealValues.
func ConcealFromVisitor(err error, procedure string) error {
	switch code := fault.CodeOf(err); code {
	case fault.Raised, fault.UserRequired, fault.MalformedRequest, fault.InvalidParameter,
		fault.TypeMismatch, fault.ValueOutOfRange, fault.RateLimitExceeded:
		return err
	case fault.NotFound, fault.PermissionDenied:
		return fault.New(fault.PermissionDenied, "procedure %s does not exist, or visitors can't call "+
			"it; log in, or have a service or dba run GRANT EXECUTE ON PROCEDURE %[1]s TO visitor",
			procedure)
	default:
		advice := "a service or dba sees them by making the same call"
		if code.Info().Retryable {
			advice = "try again"
		}
		return fault.New(code, "the call of procedure %s failed, and the details are hidden from "+
			"visitors; %s", procedure, advice)
	}
}
