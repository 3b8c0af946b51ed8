package engine_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/internal/limits/quota"
	"github.com/kalamdb/kalamdb-go/core/limit"
)

func TestQuota_chargeIndexes(t *testing.T) { inEachFormat(t, testQuotaChargeIndexes) }

func testQuotaChargeIndexes(t *testing.T, format string) {
	const most = 50_000
	free := openSearch(t, notesWithTextKey, engine.Options{UserLimits: limit.Limits{Bytes: most}}, format)
	free.Run(alice, insertNote, "a", distinctWords(5000))

	b := openSearch(t, notesWithTextKey, engine.Options{UserLimits: limit.Limits{Bytes: most, ChargeIndexes: true}}, format)
	b.Run(root, "ALTER TABLE chat.notes ADD n INT; CREATE UNIQUE INDEX by_n ON chat.notes (n)")
	const insert = "INSERT INTO chat.notes VALUES (?, ?, ?)"
	b.Fails(alice, fault.QuotaExceeded, insert, "a", distinctWords(5000), 1)
	// The clock stands still, so the ledger follows the writes without counting again.
	wantRoomAsShown := func(after string) {
		t.Helper()
		room := int64(most)
		for _, r := range b.Run(alice, "SHOW USAGE").Rows {
			room -= r[4].Int() + r[5].Int()
		}
		ledger := b.DB.Owners().Quotas.Rows
		fits := ledger.Check(t.Context(), "alice", quota.Amount{Bytes: room})
		exceeds := ledger.Check(t.Context(), "alice", quota.Amount{Bytes: room + 1})
		if fits != nil || !fault.Is(exceeds, fault.QuotaExceeded) {
			t.Errorf("after %s, SHOW USAGE leaves %d bytes, which give %v, and one more %v", after, room, fits, exceeds)
		}
	}
	long := strings.Repeat("k", 100)
	b.Run(alice, insert, "a", distinctWords(200), 1)
	b.Run(alice, insert, long, distinctWords(200), 2)
	wantRoomAsShown("the inserts")
	for _, sql := range []string{
		"UPDATE chat.notes SET body = REPLACE(body, '1', 'x')",
		"BEGIN; UPDATE chat.notes SET n = n + 10; UPDATE chat.notes SET n = 13 - n; COMMIT",
		"INSERT INTO chat.notes VALUES ('b', 'cat', NULL), ('c', 'cat', 3)",
		"UPDATE chat.notes SET body = CONCAT(body, '" + distinctWords(300) + "'), n = n + 10",
		"DELETE FROM chat.notes WHERE id = 'b'", // its appended words were never charged
		"UPDATE chat.notes SET body = 'cat dog' WHERE id = 'c'",
	} {
		b.Run(alice, sql)
		wantRoomAsShown(sql)
	}
	b.settle()
	wantRoomAsShown("indexing appended text")
	b.Run(root, "DROP INDEX words ON chat.notes")
	wantRoomAsShown("DROP INDEX")
	b.Run(alice, insert, "d", distinctWords(5000), 4)
}

func TestQuota_shorterTextFitsInPackedIndex(t *testing.T) {
	t.Parallel()
	b := openSearch(t, notesWithTextKey, engine.Options{UserLimits: limit.Limits{Bytes: 50_000, ChargeIndexes: true}}, packed)
	for id := range 9 {
		b.Run(alice, insertNote, fmt.Sprint(id), distinctWords(1000))
		b.pack()
	}
	b.Fails(alice, fault.QuotaExceeded, "UPDATE chat.notes SET body = CONCAT(body, body)")
	b.Run(alice, "UPDATE chat.notes SET body = SUBSTRING(body, 5)")
	b.pack()
	b.Run(alice, insertNote, "more", "cat")
}
