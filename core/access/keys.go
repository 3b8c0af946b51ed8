package access

import "github.com/kalamdb/kalamdb-go/commons/ident"

// MaySkipForeignKeys reports whether foreign_key_checks = 0 has an effect for a role. It has for
// those who could drop the keys anyway.
func MaySkipForeignKeys(role ident.Role) bool { return atLeast(role, ident.RoleService) }
