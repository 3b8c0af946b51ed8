package access_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/internal/enginetest"
	"github.com/kalamdb/kalamdb-go/live"
)

func inRoom(user ident.UserID) engine.Identity {
	return engine.Identity{Caller: user, Role: ident.RoleUser, Group: "room"}
}

// snapshotOf subscribes, and returns the rows of the snapshot. The subscription stays open.
func snapshotOf(f *enginetest.Fixture, who engine.Identity, sql string) (text string) {
	f.T.Helper()
	sub, err := f.DB.Subscribe(f.T.Context(), who, engine.Subscription{SQL: sql})
	for err == nil {
		var msgs []live.Message
		msgs, _, err = sub.Poll(f.T.Context(), 100)
		for _, m := range msgs {
			switch m := m.(type) {
			case live.Ended:
				f.T.Fatalf("%s: %+v", sql, m)
			case live.Batch:
				for _, v := range slices.Concat(m.Rows...) {
					text += v.Text() + ";"
				}
				return text
			}
		}
	}
	f.T.Fatalf("%s: %v", sql, err)
	return ""
}

func TestRights_SeesDeleted(t *testing.T) {
	t.Parallel()
	for _, cold := range []bool{false, true} {
		t.Run(fmt.Sprintf("the rows were cold: %v", cold), func(t *testing.T) {
			t.Parallel()
			f := enginetest.New(t, t.TempDir(), engine.Options{RootPassword: "root-password"})
			root, service := enginetest.Root, enginetest.Service
			root.Group, service.Group = "room", "room"
			ann, ben, boss := inRoom("ann"), inRoom("ben"), inRoom("boss")
			f.Run(enginetest.Root, `CREATE NAMESPACE chat; CREATE GROUP 'room'; CREATE GROUP 'own';
				CREATE TABLE chat.m (id INT PRIMARY KEY, body TEXT NOT NULL, sender TEXT, KEY (body)) WITH (AUTHOR = 'sender');
				CREATE TABLE chat.copy (id INT PRIMARY KEY, body TEXT);
				CREATE SHARED TABLE chat.news (id INT PRIMARY KEY, body TEXT) WITH (ACCESS = 'public');
				INSERT INTO chat.news VALUES (2, 'retracted'); DELETE FROM chat.news;
				ALTER GROUP 'room' ADD MEMBER 'ann'; ALTER GROUP 'room' ADD MEMBER 'ben';
				ALTER GROUP 'room' ADD MEMBER 'boss' ROLE admin; ALTER GROUP 'own' ADD MEMBER 'ben' ROLE admin;
				INSERT INTO chat."own".m (id, body) VALUES (7, 'moderated'); DELETE FROM chat."own".m`)
			f.Run(ann, "INSERT INTO chat.m (id, body) VALUES (1, 'hello'), (2, 'secret')")
			f.Run(ben, "INSERT INTO chat.m (id, body) VALUES (3, 'mine')")
			if cold {
				f.RunJob("FLUSH TABLE chat.m", "completed")
			}
			f.Run(boss, "DELETE FROM chat.m WHERE id > 1")

			const all = "SELECT id, COALESCE(body, '-') FROM chat.m WHERE _deleted"
			for _, who := range []engine.Identity{root, service, boss} {
				f.Want(who, "2 secret\n3 mine", all)
			}
			service.As = "ben"
			f.Want(service, "2 -\n3 mine", all)
			f.Want(ann, "2 secret\n3 -", all)
			for sql, want := range map[string]string{
				all: "2 -\n3 mine",
				"SELECT body FROM chat.m WHERE _deleted AND id = 3":                                "mine",
				"SELECT id FROM chat.m WHERE _deleted AND body LIKE 's%'":                          "",
				"SELECT id FROM chat.m WHERE _deleted AND body = 'secret'":                         "",
				"SELECT id FROM chat.m WHERE _deleted AND sender = 'ann'":                          "",
				"SELECT id FROM chat.m WHERE _deleted AND (body IS NULL OR body < 'a')":            "2",
				"SELECT id FROM chat.m WHERE _deleted AND _seq > 1 AND _updated IS NOT NULL":       "2\n3",
				"SELECT id FROM chat.m WHERE _deleted OR id = 1 ORDER BY body":                     "2\n1\n3",
				"SELECT MAX(body), COUNT(body), COUNT(*) FROM chat.m WHERE _deleted":               "mine 1 2",
				"SELECT b.id FROM chat.m a JOIN chat.m b ON b.body > a.body WHERE b._deleted":      "3",
				"SELECT (SELECT MAX(body) FROM chat.m WHERE _deleted)":                             "mine",
				"SELECT _owner, COALESCE(body, '-') FROM chat.groups.m WHERE _deleted ORDER BY id": "room -\nroom mine\nown moderated",
				"SELECT id FROM chat.groups.m WHERE _deleted AND body IS NULL":                     "2",
				"SELECT id, body IS NULL FROM chat.news WHERE _deleted":                            "2 true",
			} {
				f.Want(ben, want, sql)
			}
			f.Run(ben, "INSERT INTO chat.copy SELECT id, body FROM chat.m WHERE _deleted")
			f.Want(ben, "mine", "SELECT MAX(body) FROM chat.copy")
			f.Want(service, "retracted", "SELECT body FROM chat.news WHERE _deleted")
			if f.Run(ben, "SELECT body FROM chat.m WHERE _deleted").Columns[0].NotNull {
				t.Error("a column that may be redacted is declared NOT NULL")
			}

			// Subscribers with the same query and different rights must not share a result.
			f.Run(enginetest.Bob, "INSERT INTO chat.copy VALUES (2, 'x')")
			forBob := enginetest.Service
			forBob.As = "bob"
			const shared = "SELECT c.id, COALESCE(n.body, '-') FROM chat.copy c JOIN chat.news n ON n.id = c.id WHERE n._deleted"
			const group = "SELECT id, COALESCE(body, '-') FROM (SELECT id, body FROM chat.m WHERE _deleted) d"
			got := []string{snapshotOf(f, forBob, shared), snapshotOf(f, enginetest.Bob, shared),
				snapshotOf(f, boss, group), snapshotOf(f, ben, group)}
			f.Run(root, "ALTER GROUP 'room' SET MEMBER 'ann' ROLE admin; ALTER GROUP 'room' SET MEMBER 'boss' ROLE reader")
			got = append(got, snapshotOf(f, boss, group))
			if want := []string{"2;retracted;", "2;-;", "2;secret;3;mine;", "2;-;3;mine;", "2;-;3;-;"}; !slices.Equal(got, want) {
				t.Errorf("live queries have %q, want %q", got, want)
			}

			f.Want(ben, "new ben", "INSERT INTO chat.m (id, body) VALUES (2, 'new') "+
				"ON DUPLICATE KEY UPDATE body = CONCAT(body, '!') RETURNING body, sender")
		})
	}
}
