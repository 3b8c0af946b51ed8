package testhook

import "sync/atomic"

// This file holds the memory cost of new password hashes, so that tests can lower it. At the real
// cost, hashing dominates the processor time of tests that open many databases. It is not a
// setting: servers always use the real cost.

const (
	realKiB    = 19 << 10 // as OWASP recommends for argon2id with two passes
	loweredKiB = 8        // the minimum of argon2id
)

var lowered atomic.Bool

// PasswordMemoryKiB returns the argon2id memory parameter for a new hash. A stored hash includes
// its own parameters, so it can be verified at either cost.
func PasswordMemoryKiB() uint32 {
	if lowered.Load() {
		return loweredKiB
	}
	return realKiB
}

// LowerPasswordCost makes all later hashes in this process cheap and insecure. Call it only from
// TestMain.
func LowerPasswordCost() { lowered.Store(true) }
