package steps

import "github.com/kalamdb/kalamdb-go/commons/fault"

// ErrOwnerValue refuses an owner that is named by a value outside of a definer's procedure.
var ErrOwnerValue = fault.New(fault.Unsupported, "ns.@user(value).t and ns.@group(value).t work "+
	"only in a procedure with SQL SECURITY DEFINER; call one, or name the owner as in ns.\"id\".t "+
	"or with EXECUTE AS USER")
