package engine_test

import (
	"testing"

	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/internal/enginetest"
	"github.com/kalamdb/kalamdb-go/internal/testhook"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
)

func TestMain(m *testing.M) {
	testhook.LowerPasswordCost()
	testkit.Main(m)
}

var (
	root    = enginetest.Root
	service = enginetest.Service
	alice   = enginetest.Alice
	bob     = enginetest.Bob
)

// bench adds the helper methods of this package's tests to an open engine.
type bench struct{ *enginetest.Fixture }

func open(t *testing.T, dir string, o engine.Options) *bench {
	t.Helper()
	return &bench{enginetest.New(t, dir, o)}
}

func inMemory(t *testing.T) *bench {
	t.Helper()
	return open(t, "", engine.Options{Storage: engine.Memory})
}
