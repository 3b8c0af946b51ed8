// Package migrationlock defines the namespace option with which a migration holds the app's writes
// to some tables:
//
//	ALTER NAMESPACE app SET (kalam_locked = 'people,orders')
//
// The names need not exist. The statement first waits for the running writes for all owners of the
// tables. It then raises their schema versions in the same write as the option, and fences their
// shards. Once it has answered, no write that was planned earlier can commit. These versions don't
// change a table's definition, so live queries continue; see ddl.Table.Locks.
//
// A write that names or changes a locked table waits for up to [Wait], and is then planned again.
// So does one that fails on a half-made definition, such as a procedure between its REVOKE and its
// GRANT. If the lock remains, or is older than [MaxAge], the error is retryable. An open
// transaction is rolled back before the wait, and always fails, because its snapshot is too old.
// Flows wait without a limit, and spend no attempts.
//
// These pass the lock:
//
//   - a dba's statements, unless they act for a user or call a procedure or are part of a flow
//   - all statements of a dba's request whose id starts with [RequestPrefix]
//   - the server's own removals, such as erasures and bound rows, and the vectors of EMBED
//
// RETAIN skips a locked table until its next job. The package starts no goroutines.
package migrationlock

import (
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/internal/detail"
	"github.com/kalamdb/kalamdb-go/internal/storedsql/sqlsummary"
)

const (
	// Option holds the names of the locked tables, separated by commas.
	Option = "kalam_locked"
	// RequestPrefix begins the ids of a migration's requests.
	RequestPrefix = "migrate-"
	// MaxAge is the time after which a lock counts as left behind, unless Option is set again.
	MaxAge = time.Minute
	// MissedFill ends the warning about rows that return from before a table's last lock.
	MissedFill = "if the migration has filled in or converted values, these rows lack them"

	defaultWait = 10 * time.Second
)

var testWait atomic.Pointer[time.Duration]

// Wait returns how long a write waits for a lock.
func Wait() time.Duration {
	if d := testWait.Load(); d != nil {
		return *d
	}
	return defaultWait
}

// SetWaitForTests changes Wait for the whole process, until restore is called.
func SetWaitForTests(d time.Duration) (restore func()) {
	previous := testWait.Swap(&d)
	return func() { testWait.Store(previous) }
}

// Tables returns the names that a namespace's options lock, in lower case.
func Tables(options map[string]string) []string {
	return strings.FieldsFunc(strings.ToLower(options[Option]),
		func(r rune) bool { return r == ',' || r == ' ' })
}

// Lock is the lock of one namespace.
type Lock struct {
	Namespace ident.NamespaceID
	Tables    []string
	Since     time.Time // zero if release 0.5 has stored the namespace
}

// SameTables reports whether two locks differ at most in their age.
func (l Lock) SameTables(other Lock) bool {
	return l.Namespace == other.Namespace && slices.Equal(l.Tables, other.Tables)
}

// LeftBehind reports whether the lock is too old to wait for, or dated as far ahead.
func (l Lock) LeftBehind(now time.Time) bool { return now.Sub(l.Since).Abs() > MaxAge }

// Err returns the retryable error of a write that met the lock. It names no table, since the caller
// of a procedure may not know of it.
func (l Lock) Err() *fault.Error {
	return detail.WithReason(fault.New(fault.TransactionConflict, "a migration of namespace %s is "+
		"holding writes (option %s), so nothing was written; try again, and if it was interrupted, "+
		"run kalam migrate", l.Namespace, Option), detail.MigrationLock)
}

// Refused reports whether err comes from [Lock.Err].
func Refused(err error) bool { return detail.ReasonOf(err) == detail.MigrationLock }

// Set has the locks of all namespaces. It is empty unless a migration is unfinished.
type Set []Lock

// Of returns the lock of a namespace, or nil.
func (s Set) Of(ns ident.NamespaceID) *Lock {
	if i := slices.IndexFunc(s, func(l Lock) bool { return l.Namespace == ns }); i >= 0 {
		return &s[i]
	}
	return nil
}

// On returns the lock on a table, or nil.
func (s Set) On(ns ident.NamespaceID, table string) *Lock {
	if l := s.Of(ns); l != nil && slices.Contains(l.Tables, table) {
		return l
	}
	return nil
}

// OnAny returns the lock on any table that a statement reads or writes, or nil.
func (s Set) OnAny(uses *sqlsummary.Uses, current ident.NamespaceID) *Lock {
	for _, t := range uses.Tables {
		if l := s.On(t.In(current)); l != nil {
			return l
		}
	}
	return s.On(uses.Target.In(current))
}
