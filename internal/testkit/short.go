package testkit

import "testing"

// SkipIfShort leaves a test with much data out of make race, where it would take minutes.
func SkipIfShort(t testing.TB) {
	t.Helper()
	if testing.Short() {
		t.Skip("too large for a short run")
	}
}
