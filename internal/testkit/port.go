package testkit

import (
	"strconv"
	"testing"

	"github.com/kalamdb/kalamdb-go/internal/testkit/blackbox"
)

// FreePort returns a port for a server that the test starts; see blackbox.FreePort.
func FreePort(t testing.TB) int {
	t.Helper()
	port, err := blackbox.FreePort()
	if err != nil {
		t.Fatal(err)
	}
	return port
}

// FreeAddress is FreePort as an address on loopback.
func FreeAddress(t testing.TB) string {
	t.Helper()
	return "127.0.0.1:" + strconv.Itoa(FreePort(t))
}
