package result

import (
	"context"
	"time"
)

// MySQLVersion is the version that sessions in MySQL mode see. Clients choose their SQL by it.
const MySQLVersion = "8.4.0-KalamDB"

// NamedLocks implements GET_LOCK and the related functions for one session and owner.
type NamedLocks interface {
	// Acquire reports whether it got the lock within the timeout. A negative timeout never ends.
	Acquire(ctx context.Context, name string, timeout time.Duration) (bool, error)
	// Release undoes one Acquire, and reports whether the session held the lock.
	Release(name string) bool
	// ReleaseAll undoes all calls of Acquire, and returns their number.
	ReleaseAll() int
	// Holder returns the id of the connection that holds the lock.
	Holder(name string) (connection uint32, held bool)
}

// Zone returns the session's time zone, or nil if that is UTC. env may be nil.
func (env *Env) Zone() *time.Location {
	if env == nil || env.MySQL == nil {
		return nil
	}
	return env.MySQL.Zone
}

// ToLocal converts an instant to the wall-clock time in the session's time zone. Both are in
// microseconds since 1970.
func (env *Env) ToLocal(micros int64) int64 {
	zone := env.Zone()
	if zone == nil {
		return micros
	}
	_, offset := time.UnixMicro(micros).In(zone).Zone()
	return micros + int64(offset)*time.Second.Microseconds()
}

// FromLocal is the inverse of ToLocal.
func (env *Env) FromLocal(micros int64) int64 {
	zone := env.Zone()
	if zone == nil {
		return micros
	}
	t := time.UnixMicro(micros).UTC()
	return time.Date(t.Year(), t.Month(), t.Day(), t.Hour(), t.Minute(), t.Second(), t.Nanosecond(),
		zone).UnixMicro()
}
