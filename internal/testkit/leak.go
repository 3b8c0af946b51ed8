// Package testkit holds what tests of several modules need: a goroutine-leak
// check, waiting for a state, and a real server to talk to.
//
// It knows the upper modules as processes only, through package blackbox. Its
// functions fail the test themselves and clean up through it.
package testkit

import (
	"fmt"
	"os"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/kalamdb/kalamdb-go/internal/testkit/timelimit"
)

// Main runs the tests of a package that starts goroutines and fails when some
// are left at the end. It is the body of a package's TestMain. A server binary
// that tests built is removed, and after that cleanup is called.
func Main(m *testing.M, cleanup ...func()) {
	code := m.Run()
	removeBinary()
	closeIdle()
	if code == 0 {
		if err := leaked(); err != nil {
			fmt.Fprintln(os.Stderr, "goroutines are left after the tests:", err)
			code = 1
		}
	}
	for _, clean := range cleanup {
		clean()
	}
	os.Exit(code)
}

// leaked gives goroutines longer to end than goleak does. For example, net/http keeps a connection
// for half a second after it has answered a request that it did not read completely.
func leaked() error {
	for until := time.Now().Add(timelimit.Patience); ; {
		if err := goleak.Find(); err == nil || time.Now().After(until) {
			return err
		}
	}
}
