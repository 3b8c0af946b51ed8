package mcpserver_test

import (
	"testing"

	"github.com/kalamdb/kalamdb-go/internal/testhook"
)

func TestMain(m *testing.M) {
	testhook.LowerPasswordCost()
	m.Run()
}
