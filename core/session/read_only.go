package session

import "github.com/kalamdb/kalamdb-go/commons/fault"

// CheckWrite returns a PERMISSION_DENIED error that names the operation if the identity is
// read-only, and nil otherwise.
func (id Identity) CheckWrite(operation string) error {
	if !id.ReadOnly {
		return nil
	}
	return fault.New(fault.PermissionDenied, "%s is not allowed with read-only access; use a "+
		"request and an account that are not read-only", operation)
}
