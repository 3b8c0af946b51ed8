package flows_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/flows"
)

// TestFlow_actions hears of a flow that failed, and of a storage that fails and works again.
// system.actions has them, also after a restart.
func TestFlow_actions(t *testing.T) {
	t.Parallel()
	dir, folder := t.TempDir(), filepath.Join(t.TempDir(), "cold")
	s := start(t, dir, flows.Options{})
	s.schema()
	s.run(root, "CREATE SHARED TABLE shop.told (id BIGINT AUTO_INCREMENT PRIMARY KEY, what TEXT) "+
		"WITH (ACCESS = 'public')")
	for _, action := range []string{"flow", "storage alarm"} {
		s.run(root, "CREATE FLOW shop.`"+action[:4]+"` ON ACTION '"+action+"' DO (INSERT INTO shop.told "+
			"(what) VALUES (CONCAT(EVENT.action, ' ', EVENT.object, ' ', EVENT.outcome)))")
	}
	told := func(want string) {
		t.Helper()
		s.eventually(root, "SELECT what FROM shop.told ORDER BY id", want)
	}

	s.run(root, "CREATE FLOW shop.wrong ON SCHEDULE '@yearly' DO (INSERT INTO shop.sums VALUES (1, 1)) "+
		"WITH (retries = 0)")
	s.run(root, "INSERT INTO shop.sums VALUES (1, 1)")
	s.run(root, "RUN FLOW shop.wrong")
	told("flow shop.wrong failed")

	s.run(root, "CREATE STORAGE cold TYPE filesystem WITH (uri = '"+folder+"')")
	s.run(root, "CREATE SHARED TABLE shop.old (id INT PRIMARY KEY) WITH (STORAGE = 'cold')")
	s.run(root, "INSERT INTO shop.old VALUES (1)")
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	must(os.Rename(folder, folder+"-away"))
	must(os.WriteFile(folder, nil, 0o600)) // no folder can be made there
	s.run(root, "FLUSH TABLE shop.old")
	failing := "flow shop.wrong failed storage alarm cold failing flow shop.stor completed"
	told(failing)
	must(os.Remove(folder))
	must(os.Rename(folder+"-away", folder))
	s.ProbeStorages(t.Context())
	told(failing + " storage alarm cold ended flow shop.stor completed")

	const list = "SELECT outcome FROM system.actions WHERE action = 'storage alarm'"
	must(s.Close())
	s = start(t, dir, flows.Options{})
	if got := s.text(root, list); got != "ended failing" {
		t.Errorf("after a restart the alarms are %q", got)
	}
	if got := s.text(user("alice"), "SELECT * FROM system.actions"); got != "" {
		t.Errorf("alice sees %s", got)
	}
}

func (s *server) logActions(names ...string) {
	s.t.Helper()
	s.run(root, createLog)
	for _, name := range names {
		s.run(root, "CREATE FLOW shop.`"+name[len(name)-3:]+"` ON ACTION '"+name+"' WHEN EVENT.action LIKE '% %' DO ("+
			logs("CONCAT_WS('/', EVENT.action, EVENT.object, EVENT.detail)")+")")
	}
}

// wantActions waits for the next entries of the log, and removes them.
func (s *server) wantActions(want string) {
	s.t.Helper()
	s.eventually(root, "SELECT LEFT(who, 5), what FROM shop.log ORDER BY what", want)
	s.run(root, "DELETE FROM shop.log")
}

func TestAction_userCreated(t *testing.T) {
	t.Parallel()
	s := openShopOn(t, engine.Options{Signup: engine.SignupOptions{Enabled: true}}, func(*engine.Host) {})
	s.logActions("user created", "any", "job")
	s.run(root, `CREATE NAMESPACE app; CREATE TABLE app.messages (id BIGINT AUTO_INCREMENT PRIMARY KEY, text TEXT);
		CREATE FLOW app.welcome ON ACTION 'user created' WHEN EVENT.detail = 'user' DO (
		  INSERT INTO app.messages (text) VALUES (CONCAT('Welcome, ', EVENT.owner, '!'))
		)`)
	s.run(root, `ALTER USER 'alice' SET ROLE service; DROP USER 'alice'; RESTORE USER 'alice'; ERASE USER 'nobody';
		CREATE USER 'carol' WITH PASSWORD 'a password'; CREATE USER 'api' WITH PASSWORD 'a password' ROLE service`)
	s.wantActions("api|user created/api/service carol|user created/carol/user")
	s.eventually(root, "SELECT _owner, text FROM app.*.messages", "carol|Welcome, carol!")
	s.restart()
	s.run(root, "DROP USER 'bob'; CREATE USER 'bob' WITH PASSWORD 'a password'")
	s.wantActions("bob|user created/bob/user")
	if _, _, err := s.Signup().SignUp(t.Context(), "client", "dora", "a long password", ""); err != nil {
		t.Fatal(err)
	}
	s.wantActions("dora|user created/dora/user")
}

func TestAction_members(t *testing.T) {
	t.Parallel()
	s := openShopOn(t, engine.Options{UserGroups: true}, func(*engine.Host) {})
	s.logActions("member joined", "member left", "any")
	s.run(root, "CREATE FLOW shop.greet ON ACTION 'member joined' DO (INSERT INTO shop.mails (text) VALUES (EVENT.detail))")
	s.run(root, `CREATE GROUP 'room'; ALTER GROUP 'room' ADD MEMBER 'alice'; ALTER GROUP 'room' SET MEMBER 'alice' ROLE admin;
		ALTER GROUP 'room' SET (join = 'open')`)
	s.run(user("bob"), "JOIN GROUP 'room'")
	s.run(user("carol"), "JOIN GROUP BY INVITE '"+s.run(user("alice"), "CREATE INVITE FOR GROUP 'room' ROLE reader").Rows[0][0].Str()+"'")
	s.wantActions("room|member joined/alice/writer room|member joined/bob/writer room|member joined/carol/reader")
	s.eventually(user("bob"), "SELECT COUNT(*) FROM shop.room.mails", "3")

	s.run(root, "ERASE USER 'carol'")
	s.eventually(root, "SELECT status FROM system.erasures", "completed")
	s.run(user("bob"), "ALTER GROUP 'room' DROP MEMBER 'bob'")
	s.wantActions("room|member left/bob/writer")

	s.run(root, "DROP GROUP 'room'")
	direct := s.text(user("alice"), "OPEN DIRECT GROUP WITH 'bob'")[:5]
	s.wantActions(direct + "|member joined/alice/writer " + direct + "|member joined/bob/writer")
	s.eventually(root, "SELECT COUNT(*) FROM system.flow_runs WHERE status <> 'completed'", "0")
}

func TestAction_membersInACircle(t *testing.T) {
	t.Parallel()
	s := openShop(t, flows.Options{})
	s.run(root, `CREATE FLOW shop.removes ON ACTION 'member joined' DO (ALTER GROUP EVENT.owner DROP MEMBER EVENT.object);
		CREATE FLOW shop.adds ON ACTION 'member left' DO (ALTER GROUP EVENT.owner ADD MEMBER EVENT.object);
		CREATE GROUP 'room'; ALTER GROUP 'room' ADD MEMBER 'alice'`)
	s.eventually(root, "SELECT status, COUNT(*) FROM system.flow_runs GROUP BY status ORDER BY status", "completed|16 failed|1")
}

func TestAction_notForARestore(t *testing.T) {
	t.Parallel()
	safe := t.TempDir()
	s := withBackups(t, safe, "", flows.Options{})
	s.run(root, "CREATE NAMESPACE other; CREATE TABLE other.t (id INT PRIMARY KEY)")
	s.run(root, "CREATE USER 'alice' WITH PASSWORD 'a password'; CREATE GROUP 'room'; ALTER GROUP 'room' ADD MEMBER 'alice'")
	s.completes("BACKUP DATABASE TO STORAGE safe")

	s = withBackups(t, safe, "", flows.Options{})
	s.run(root, "CREATE NAMESPACE shop")
	s.logActions("user created", "member joined", "member left")
	s.completes("RESTORE DATABASE FROM STORAGE safe")
	s.run(root, "CREATE USER 'bob' WITH PASSWORD 'a password'; ALTER GROUP 'room' ADD MEMBER 'bob'; ALTER GROUP 'room' DROP MEMBER 'alice'")
	s.wantActions("room|member joined/bob/writer room|member left/alice/writer bob|user created/bob/user")
}
