package engine_test

import (
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/internal/enginetest"
)

func TestMySQLSession_longTextsAreCharged(t *testing.T) {
	f, c, _ := twoSessions(t, engine.Options{MemoryLimits: engine.MemoryLimits{Total: 64 << 20, User: 16 << 20}})
	value := "SELECT LENGTH('" + strings.Repeat("x", 3<<20) + "')"
	if got, err := c.send(value + " AS n"); err != nil || got != "3145728" {
		t.Errorf("a long value: %q, %v", got, err)
	}
	// A syntax error would show that the text was parsed before it was charged.
	_, err := c.send("SELECT (" + strings.Repeat("1,", 1<<20))
	if err == nil || !strings.Contains(err.Error(), "limits.user.memory") {
		t.Errorf("too many tokens for the user's memory: %v", err)
	}
	if used := f.DB.MemoryBudget().Stats().Used; used != 0 {
		t.Errorf("%d bytes are still charged", used)
	}
	if _, err := f.Client(enginetest.Alice).Send(value); !fault.Is(err, fault.PayloadTooLarge) {
		t.Errorf("a long value over another protocol: %v", err)
	}
}
