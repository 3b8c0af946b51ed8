package mysqlwire_test

import (
	"testing"

	"github.com/kalamdb/kalamdb-go/internal/passwordcost"
)

func TestMain(m *testing.M) {
	passwordcost.LowerForTests()
	m.Run()
}
