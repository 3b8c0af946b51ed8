package engine_test

import (
	"fmt"
	"testing"
)

func TestRun_mergesCTEsIntoTheirUses(t *testing.T) {
	w := appWorld(t)
	const uses = " SELECT a.id, b.id FROM m a LEFT JOIN m b ON b.id = a.reply_to WHERE a.id = 12"
	for _, with := range []string{
		"WITH m AS (SELECT * FROM messages WHERE body <> '')",
		"WITH once AS (SELECT * FROM messages), m AS (SELECT * FROM once)",
		"WITH m (id, reply_to) AS (SELECT x.id, reply_to FROM messages x JOIN users u ON u.id = sender_id)",
	} {
		if res := w.want("12|4", with+uses); res.read > 10 {
			t.Errorf("%s read %d rows:\n%s", with, res.read, w.explain(with+uses, false))
		}
	}
	for _, volatile := range []string{
		"SELECT RAND() FROM users", "SELECT id FROM users WHERE RAND() < 0.5",
		"SELECT id FROM messages WHERE id IN (SELECT FLOOR(RAND() * 3000) FROM users)",
	} {
		w.want("", "WITH m AS ("+volatile+") SELECT * FROM m EXCEPT SELECT * FROM m")
	}
	chain := "WITH c0 AS (SELECT id FROM users WHERE id = 7)"
	for i := range 40 {
		chain += fmt.Sprintf(", b%d AS (SELECT id FROM c%[1]d), c%d AS (SELECT id FROM b%[1]d x JOIN b%[1]d y USING (id))", i, i+1)
	}
	w.want("7", chain+" SELECT id FROM c40")
}
