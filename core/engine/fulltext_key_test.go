package engine_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/engine"
)

// A full-text index stores the primary key with every word, so a small row can need a huge write.
func TestFullTextWithLongKeys(t *testing.T) {
	b := &searchBench{bench: open(t, t.TempDir(), engine.Options{MemoryLimits: engine.MemoryLimits{User: 128 << 20}})}
	b.Run(root, "CREATE NAMESPACE chat")
	b.Run(root, "CREATE TABLE chat.pages (url TEXT PRIMARY KEY, body TEXT)")
	const insert = "INSERT INTO chat.pages VALUES (?, ?)"
	const appendText = "UPDATE chat.pages SET body = CONCAT(body, ?) WHERE url = ?"
	const create = "CREATE FULLTEXT INDEX words ON chat.pages (body)"
	const count = "SELECT COUNT(*) FROM chat.pages WHERE MATCH (body) AGAINST (?)"
	longest := strings.Repeat("k", 1024)

	b.Run(alice, insert, longest+"k", "first")
	b.Fails(root, fault.ValueOutOfRange, create)
	b.Run(alice, "DELETE FROM chat.pages")
	b.Run(root, create)
	b.Fails(alice, fault.ValueOutOfRange, insert, longest+"k", "first")

	b.Run(alice, insert, longest, "first sec")
	b.Run(alice, appendText, "ond", longest)
	b.Want(alice, "1", count, "second")
	b.Want(alice, "0", count, "sec")

	var words strings.Builder
	for i := range 100_000 {
		fmt.Fprint(&words, " ", i)
	}
	b.Fails(alice, fault.RateLimitExceeded, insert, longest[1:], words.String())
	b.Fails(alice, fault.RateLimitExceeded, appendText, words.String(), longest)
	b.Want(alice, "0", count, "7")
	b.wantSound("chat.pages")
}
