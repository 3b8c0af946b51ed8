// Package fair shares limited resources between users, so that none of them can starve the
// others. [Slots] shares a fixed number of things, such as requests in flight. [Scheduler]
// shares processor time between statements that run for long.
//
// The package starts no goroutines, except for a timer that fires while tasks wait for a
// Scheduler. See docs/operate/fair-shares.md for the limits that use it.
package fair

import "github.com/kalamdb/kalamdb-go/commons/ident"

// Allows reports whether a user who holds some units of a shared limit may take another,
// when free units are left.
//
// A user may hold three times as many units as remain for everybody else. So a lone user
// gets three quarters of the limit, each of ten busy users gets 3/31, and some units always
// remain. The last one goes only to a user who has none.
func Allows(held, free int) bool {
	return free > 0 && (held == 0 || held < 3*(free-1))
}

// Displaces reports whether a user who holds some units of an exhausted limit may take one from the
// user who holds the most. The two then don't change places, so nobody takes it back.
func Displaces(held, most int) bool { return held+1 < most }

// Operator reports whether a role may use reserved capacity.
func Operator(r ident.Role) bool {
	return r == ident.RoleDBA || r == ident.RoleMonitor || r == ident.RoleSystem
}
