package schema_test

import (
	"os"
	"testing"

	"github.com/kalamdb/kalamdb-go/internal/passwordcost"
)

func TestMain(m *testing.M) {
	passwordcost.LowerForTests()
	os.Exit(m.Run())
}
