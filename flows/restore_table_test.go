package flows_test

import (
	"testing"

	"github.com/kalamdb/kalamdb-go/flows"
)

func TestFlow_followsARestoredTable(t *testing.T) {
	t.Parallel()
	for _, accident := range []string{"DROP", "TRUNCATE"} {
		t.Run(accident, func(t *testing.T) {
			folder := t.TempDir()
			s, alice := withBackups(t, folder, "", flows.Options{}), user("alice")
			s.schema()
			s.run(root, `ALTER TABLE shop.orders SET (HISTORY = '1d');
				CREATE FLOW shop.mail ON INSERT OF shop.orders DO (INSERT INTO shop.mails (about) VALUES (NEW.id));
				CREATE TOPIC shop.news; ALTER TOPIC shop.news ADD SOURCE shop.orders ON INSERT`)
			s.completes("BACKUP DATABASE TO STORAGE safe")
			s.run(alice, "INSERT INTO shop.orders VALUES (1, 1, 'new')")
			s.eventually(alice, "SELECT about FROM shop.mails", "1")
			const consume = "CONSUME FROM shop.news GROUP 'w' WAIT '30s'"
			s.run(root, consume)
			s.run(root, "ACK shop.news GROUP 'w' UPTO OFFSET 0")
			s.run(root, "ALTER FLOW shop.mail PAUSE") // its position is then inside the restored history
			s.run(alice, "INSERT INTO shop.orders VALUES (3, 1, 'new')")
			s.run(root, consume)
			s.run(root, "ACK shop.news GROUP 'w' UPTO OFFSET 1")
			s.run(root, accident+" TABLE shop.orders")
			s.completes("RESTORE TABLE shop.orders FROM STORAGE safe")
			s.run(alice, "INSERT INTO shop.orders VALUES (2, 1, 'new')")
			s.completes(backUpAll + " INCREMENTAL")
			restored := withBackups(t, folder, "", flows.Options{})
			restored.completes(restoreAll, "1 pending changes")
			for _, s := range []*server{s, restored} {
				s.run(root, "ALTER FLOW shop.mail RESUME")
				s.eventually(alice, "SELECT about FROM shop.mails ORDER BY about", "1 2")
				if got := s.run(root, consume).Rows; len(got) != 1 {
					t.Errorf("the topic has %v, want only the new order", got)
				}
			}
		})
	}
}
