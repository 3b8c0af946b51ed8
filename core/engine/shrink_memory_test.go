package engine_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/internal/enginetest"
)

// A commit holds the old version of each row, however small the new one is.
func TestWrites_payForTheRowsThatTheyReplace(t *testing.T) {
	const rows, size = 20, 500_000
	f := sessionMemoryFixture(t, engine.Options{MemoryLimits: engine.MemoryLimits{User: 4 << 20}})
	var emptyRows, oneByOne, inTwoSteps []string
	for id := 1; id <= rows; id++ {
		f.Run(enginetest.Alice, "INSERT INTO app.notes VALUES (?, REPEAT('x', ?))", id, size)
		emptyRows = append(emptyRows, fmt.Sprintf("(%d, '')", id))
		empty := fmt.Sprint("UPDATE app.notes SET body = '' WHERE id = ", id)
		oneByOne = append(oneByOne, empty)
		inTwoSteps = append(inTwoSteps,
			fmt.Sprintf("UPDATE app.notes SET body = REVERSE(body) WHERE id = %d; %s", id, empty))
	}
	values := strings.Join(emptyRows, ", ")
	for name, sql := range map[string]string{
		"UPDATE":       "UPDATE app.notes SET body = ''",
		"REPLACE":      "REPLACE INTO app.notes VALUES " + values,
		"upsert":       "INSERT INTO app.notes VALUES " + values + " ON DUPLICATE KEY UPDATE body = ''",
		"transaction":  "BEGIN; " + strings.Join(oneByOne, "; ") + "; COMMIT",
		"second write": "BEGIN; " + strings.Join(inTwoSteps, "; ") + "; COMMIT",
	} {
		c := connectPlain(t, f.DB)
		if _, err := c.send(sql); !fault.Is(err, fault.RateLimitExceeded) {
			t.Errorf("%s: got %v, want a refusal for limits.user.memory", name, err)
		}
		c.Close()
	}
	c := connectPlain(t, f.DB)
	c.ok(fmt.Sprint(rows), "SELECT COUNT(*) FROM app.notes WHERE body <> ''")
	for range rows / 2 {
		c.ok("", "UPDATE app.notes SET body = '' WHERE body <> '' LIMIT 2")
	}
	c.ok("0", "SELECT COUNT(*) FROM app.notes WHERE body <> ''")
}

func TestWrites_canEmptyARowThatExceedsTheUsersMemory(t *testing.T) {
	f := sessionMemoryFixture(t, engine.Options{MemoryLimits: engine.MemoryLimits{User: 4 << 20}})
	c := connectPlain(t, f.DB)
	c.ok("", "INSERT INTO app.notes VALUES (1, '')")
	for range 12 {
		c.ok("", "UPDATE app.notes SET body = CONCAT(body, ?) WHERE id = 1",
			strings.Repeat("x", 500_000))
	}
	c.ok("", "UPDATE app.notes SET body = '' WHERE id = 1")
	c.ok("0", "SELECT LENGTH(body) FROM app.notes")
}
