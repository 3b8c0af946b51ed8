package schema_test

import (
	"os"
	"testing"

	"github.com/kalamdb/kalamdb-go/internal/testhook"
)

func TestMain(m *testing.M) {
	testhook.LowerPasswordCost()
	os.Exit(m.Run())
}
