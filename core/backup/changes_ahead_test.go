package backup_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/core/engine"
)

// On another node's shard, each fetch is a request.
func TestBackup_fetchesTheColdRowsOfAnIncrementTogether(t *testing.T) {
	t.Parallel()
	const rows = 1500 // more than are read ahead at once
	place, alice := t.TempDir(), user("alice")
	s := start(t, place, engine.Options{})
	s.schema()
	s.job("BACKUP DATABASE TO STORAGE 'safe'")
	var values []string
	for i := range rows {
		values = append(values, fmt.Sprintf("(%d, 'text %[1]d', 'a')", i*7%rows))
	}
	s.run(alice, "INSERT INTO chat.messages (id, body, tag) VALUES "+strings.Join(values, ", "))
	s.run(alice, "UPDATE chat.messages SET tag = 'b' WHERE id % 3 = 0; "+
		"UPDATE chat.messages SET body = CONCAT(body, '!') WHERE id = 4; "+
		"DELETE FROM chat.messages WHERE id % 50 = 1")
	flush := s.run(root, "FLUSH TABLE chat.messages").Rows[0][0].Str()
	s.run(root, "WAIT FOR JOB '"+flush+"'")
	s.run(alice, "UPDATE chat.messages SET tag = 'c' WHERE id < 20")

	before := s.Cold().Figures().Fetches
	s.job("BACKUP DATABASE TO STORAGE 'safe' INCREMENTAL")
	if got := s.Cold().Figures().Fetches - before; got == 0 || got > rows/20 {
		t.Errorf("the increment made %d fetches for %d cold rows", got, rows)
	}
	restored := start(t, place, engine.Options{})
	restored.job("RESTORE DATABASE FROM STORAGE 'safe'")
	if got, want := restored.all("chat"), s.all("chat"); got != want {
		t.Errorf("restored:\n%s\nwant:\n%s", got, want)
	}
}
