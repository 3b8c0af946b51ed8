package flows_test

import (
	"strings"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/flows"
)

// account creates a user with a role.
func (s *server) account(id string, role ident.Role) engine.Identity {
	s.t.Helper()
	s.run(root, "CREATE USER '"+id+"' WITH PASSWORD 'long enough' ROLE "+string(role))
	return engine.Identity{Caller: ident.UserID(id), Role: role}
}

// stoppedBecause waits until a flow is stopped with a message that contains reason.
func (s *server) stoppedBecause(flow, reason string) {
	s.t.Helper()
	s.eventually(root, "SELECT status FROM system.flows WHERE name = '"+flow+"' AND message LIKE '%"+reason+"%'", "stopped")
}

const (
	mailOrder = "INSERT INTO shop.mails (about) VALUES (NEW.id)"
	allMails  = "SELECT about FROM shop.mails ORDER BY id"
)

func TestRights_ownerOutOfReach(t *testing.T) {
	t.Parallel()
	s := openShop(t, flows.Options{})
	app, dana := s.account("app", ident.RoleService), s.account("dana", ident.RoleDBA)
	s.run(app, "CREATE FLOW shop.f ON INSERT OF shop.orders DO (SELECT NEW.state AS state; WAIT '1h'; "+mailOrder+")")
	s.run(dana, "INSERT INTO shop.orders VALUES (1, 1, 'private')")
	s.run(user("alice"), "INSERT INTO shop.orders VALUES (2, 2, 'of alice')")
	s.run(user("bob"), "INSERT INTO shop.orders VALUES (3, 3, 'of bob')")
	const runs = "SELECT owner_id, status FROM system.flow_runs ORDER BY owner_id"
	s.eventually(app, runs, "alice|waiting bob|waiting")

	s.run(root, "ALTER USER 'alice' SET ROLE dba; ALTER FLOW shop.f SET (retries = 0)")
	s.pass(2 * time.Hour)
	s.eventually(root, runs, "alice|failed bob|completed")
	s.eventually(app, runs, "bob|completed")
	failed := s.runWhere("error LIKE '%may not act on behalf of user alice%'")
	s.refuses(app, "EXPLAIN FLOW RUN '"+failed+"'", fault.NotFound)
	s.refuses(app, "RETRY FLOW RUN '"+failed+"'", fault.NotFound)
	if steps := s.text(app, "SELECT * FROM system.flow_steps"); strings.Contains(steps, "alice") || !strings.Contains(steps, "of bob") {
		t.Errorf("the service sees the steps %s", steps)
	}
	s.run(root, "ALTER USER 'alice' SET ROLE user")
	s.run(app, "RETRY FLOW RUN '"+failed+"'")
	s.eventually(user("alice"), allMails, "2")
	s.eventually(root, runs, "alice|completed bob|completed")
}

func TestRights_lostAndBack(t *testing.T) {
	t.Parallel()
	const create = "FLOW shop.f ON INSERT OF shop.orders DO (SELECT NEW.state AS state; WAIT '1h'; " + mailOrder + ")"
	for name, c := range map[string]struct{ lose, reason, regain string }{
		"the role comes back":     {"ALTER USER 'ops' SET ROLE user", "needs the role service", "ALTER USER 'ops' SET ROLE service"},
		"the creator is restored": {"DROP USER 'ops'", "no longer has an account", "RESTORE USER 'ops'"},
		"the creator is unlocked": {"ALTER USER 'ops' ACCOUNT LOCK", "is suspended", "ALTER USER 'ops' ACCOUNT UNLOCK"},
		"a dba takes it over":     {"ALTER USER 'ops' SET ROLE monitor", "role monitor", "CREATE OR REPLACE " + create},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := openShop(t, flows.Options{})
			s.run(s.account("ops", ident.RoleDBA), "CREATE "+create)
			s.run(user("alice"), "INSERT INTO shop.orders VALUES (1, 1, 'private')")
			s.runWhere("status = 'waiting'")
			s.run(root, c.lose)
			s.run(user("alice"), "INSERT INTO shop.orders VALUES (2, 2, 'private')")
			s.pass(2 * time.Hour)
			s.restart()
			s.stoppedBecause("shop.f", c.reason)
			s.eventually(user("ops"), "SELECT COUNT(*) FROM system.flow_steps", "0")
			s.eventually(user("alice"), allMails, "")

			s.run(root, c.regain)
			s.eventually(root, "SELECT status FROM system.flow_runs ORDER BY status", "completed waiting")
			s.pass(2 * time.Hour)
			s.eventually(user("alice"), allMails, "1 2")
			s.eventually(root, "SELECT status, message FROM system.flows WHERE name = 'shop.f'", "active|")
		})
	}
}

// The steps of the old version must not run with the rights of the user who replaced it.
func TestRights_replacedWithOtherSteps(t *testing.T) {
	t.Parallel()
	s := openShop(t, flows.Options{})
	s.run(s.account("ops", ident.RoleDBA), "CREATE FLOW shop.f ON INSERT OF shop.orders DO (SELECT 1; WAIT '1h'; DELETE FROM shop.orders)")
	s.run(user("alice"), "INSERT INTO shop.orders (id) VALUES (1)")
	s.runWhere("status = 'waiting'")
	s.run(root, "ALTER USER 'ops' SET ROLE user")
	s.run(user("alice"), "INSERT INTO shop.orders (id) VALUES (2)")
	s.run(root, "CREATE OR REPLACE FLOW shop.f ON INSERT OF shop.orders DO ("+mailOrder+")")
	s.pass(2 * time.Hour)
	s.eventually(root, "SELECT version, status FROM system.flow_runs ORDER BY version", "1|failed 2|completed")
	s.eventually(user("alice"), allMails, "2")
	s.eventually(user("alice"), "SELECT COUNT(*) FROM shop.orders", "2")
}

// A dba who is now a service keeps the flow until it needs more than a service may do.
func TestRights_demotedToService(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		owner engine.Identity
		step  string
	}{
		"a row of a dba":          {root, "SELECT 1"},
		"a private table":         {user("alice"), "SELECT * FROM shop.private"},
		"a step that names a dba": {user("alice"), "EXECUTE AS USER 'root' (SELECT * FROM shop.orders)"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := openShop(t, flows.Options{})
			s.run(root, "CREATE SHARED TABLE shop.private (id INT PRIMARY KEY)")
			ops := s.account("ops", ident.RoleDBA)
			s.run(ops, "CREATE FLOW shop.f ON INSERT OF shop.orders DO ("+c.step+"; "+mailOrder+") WITH (retries = 0)")
			s.run(ops, "CREATE FLOW shop.modest ON INSERT OF shop.sums DO ("+mailOrder+")")
			s.run(root, "ALTER USER 'ops' SET ROLE service; INSERT INTO shop.sums VALUES (7, 7)")
			s.run(c.owner, "INSERT INTO shop.orders (id) VALUES (1), (2), (3)")
			s.stoppedBecause("shop.f", "needs the role dba")
			s.eventually(ops, allMails, "7")
			s.run(root, "ALTER USER 'ops' SET ROLE dba")
			s.eventually(c.owner, allMails, "1 2 3")
		})
	}
}

func TestRights_sourceBecomesPrivate(t *testing.T) {
	t.Parallel()
	s := openShop(t, flows.Options{})
	app := s.account("app", ident.RoleService)
	s.run(app, "CREATE FLOW shop.f ON INSERT OF shop.sums DO ("+mailOrder+")")
	s.run(root, "ALTER TABLE shop.sums SET (ACCESS = 'private'); INSERT INTO shop.sums VALUES (1, 1)")
	s.stoppedBecause("shop.f", "not allowed to read")
	s.run(root, "ALTER TABLE shop.sums SET (ACCESS = 'restricted')")
	s.eventually(app, allMails, "1")
}

func TestRights_needsDBA(t *testing.T) {
	t.Parallel()
	s := openShop(t, flows.Options{})
	ops := s.account("ops", ident.RoleDBA)
	sources := map[string]string{"shop.timed": "SCHEDULE '@every 1h' ", "shop.action": "ACTION 'flow'", "shop.acting": "RUN AS USER 'alice'"}
	for name, source := range sources {
		s.run(ops, "CREATE FLOW "+name+" ON "+source+" DO (SELECT 1)")
	}
	s.run(root, "ALTER USER 'ops' SET ROLE user")
	s.run(user("ops"), "RUN FLOW shop.acting")
	s.pass(time.Hour)
	s.run(root, "CREATE FLOW shop.witness ON RUN DO (SELECT 1); RUN FLOW shop.witness")
	for name := range sources {
		s.stoppedBecause(name, "needs the role dba")
	}
	s.eventually(root, "SELECT flow, status FROM system.flow_runs ORDER BY flow", "shop.acting|queued shop.witness|completed")
	s.run(root, "ALTER USER 'ops' SET ROLE dba")
	s.runWhere("flow = 'shop.acting' AND status = 'completed'")
	s.runWhere("flow = 'shop.action' AND status = 'completed'")
}

func TestRights_flowOfAnotherCreator(t *testing.T) {
	t.Parallel()
	s := openShop(t, flows.Options{})
	s.run(user("bob"), "CREATE FLOW shop.notify ON RUN DO "+
		"(SELECT EVENT.state AS given, MAX(state) AS found FROM shop.orders) WITH (retries = 0)")
	s.run(root, "CREATE FLOW shop.f ON INSERT OF shop.orders DO (RUN FLOW shop.notify WITH (state = NEW.state)) WITH (retries = 0)")
	s.run(user("alice"), "INSERT INTO shop.orders VALUES (1, 1, 'private')")
	s.run(user("bob"), "INSERT INTO shop.orders VALUES (1, 1, 'his own')")
	s.eventually(root, "SELECT owner_id, status FROM system.flow_runs WHERE flow = 'shop.f' ORDER BY owner_id", "alice|failed bob|failed")
	s.refuses(root, "RUN FLOW shop.notify WITH (state = 'private')", fault.PermissionDenied)
	s.eventually(root, "SELECT COUNT(*) FROM system.flow_runs WHERE flow = 'shop.notify'", "0")
	if steps := s.text(root, "SELECT * FROM system.flow_steps"); strings.Contains(steps, "private") {
		t.Errorf("a step ran for alice: %s", steps)
	}

	s.run(root, "RUN FLOW shop.notify; EXECUTE AS USER 'bob' (RUN FLOW shop.notify WITH (state = 'for bob'))")
	s.eventually(user("bob"), "SELECT COUNT(*) FROM system.flow_runs", "2")

	s.run(user("bob"), "ALTER FLOW shop.notify PAUSE")
	s.run(root, "CREATE OR REPLACE FLOW shop.notify ON RUN DO (SELECT EVENT.state AS given)")
	s.runWhere("run_id = '" + s.text(root, "RUN FLOW shop.notify WITH (state = 'private')") + "' AND status = 'completed'")
	s.eventually(user("bob"), "SELECT COUNT(*) FROM system.flow_runs", "0")
}

func TestRights_flowOfAServiceGetsArguments(t *testing.T) {
	t.Parallel()
	s := openShop(t, flows.Options{})
	s.run(s.account("app", ident.RoleService), "CREATE FLOW shop.notify ON RUN DO (SELECT EVENT.n AS n)")
	s.run(root, "CREATE FLOW shop.f ON RUN DO (RUN FLOW notify WITH (n = 1)); RUN FLOW shop.f; RUN FLOW shop.notify WITH (n = 2)")
	s.eventually(root, "SELECT status FROM system.flow_runs", "completed completed completed")
	s.run(root, "ALTER USER 'app' SET ROLE user")
	s.refuses(root, "RUN FLOW shop.notify WITH (n = 3)", fault.PermissionDenied)
}

func TestRights_noFirstPasswordThroughAFlow(t *testing.T) {
	t.Parallel()
	s := openShop(t, flows.Options{})
	s.run(root, "CREATE USER 'worker' WITH API KEY ROLE service")
	s.run(engine.Identity{Caller: "worker", Role: ident.RoleService},
		"CREATE FLOW shop.f ON RUN DO (ALTER USER 'worker' SET PASSWORD 'long enough') WITH (retries = 0); RUN FLOW shop.f")
	s.runWhere("status = 'failed' AND error LIKE '%has no password%'")
}

func TestRights_reusedID(t *testing.T) {
	t.Parallel()
	s := openShop(t, flows.Options{})
	kim := s.account("kim", ident.RoleDBA)
	s.run(kim, "CREATE FLOW shop.hers ON INSERT OF shop.orders DO (SELECT NEW.state AS state)")
	s.run(root, "CREATE FLOW shop.waits ON INSERT OF shop.orders DO (WAIT '1h'; "+mailOrder+")")
	s.run(root, "CREATE FLOW shop.paused ON INSERT OF shop.orders DO ("+mailOrder+"); ALTER FLOW shop.paused PAUSE")
	s.run(root, "CREATE TOPIC shop.news; ALTER TOPIC shop.news ADD SOURCE shop.orders ON INSERT")
	s.run(kim, "INSERT INTO shop.orders VALUES (1, 1, 'of the first kim')")
	s.run(user("alice"), "INSERT INTO shop.orders VALUES (2, 2, 'of alice')")
	s.eventually(root, "SELECT status FROM system.flow_runs ORDER BY status", "completed completed waiting waiting")
	messages := func() string { return s.text(root, "CONSUME FROM shop.news FROM EARLIEST") }
	s.await("both messages", func() bool { return strings.Count(messages(), "INSERT") == 2 })

	s.run(root, "DROP USER 'kim'")
	s.restart()
	kim = s.account("kim", ident.RoleUser)
	s.eventually(kim, "SELECT COUNT(*) FROM system.flows", "0")
	s.eventually(root, "SELECT flow, owner_id FROM system.flow_runs", "shop.waits|alice")
	if got := messages(); strings.Contains(got, "kim") || !strings.Contains(got, "of alice") {
		t.Errorf("the messages are %s", got)
	}
	s.pass(2 * time.Hour)
	s.run(root, "ALTER FLOW shop.paused RESUME")
	s.run(kim, "CREATE FLOW shop.hers ON INSERT OF shop.orders DO ("+mailOrder+"); INSERT INTO shop.orders (id) VALUES (3)")
	s.eventually(user("alice"), allMails, "2 2")
	s.eventually(kim, allMails, "3 3")
}

func TestRights_topicOfAService(t *testing.T) {
	t.Parallel()
	s := openShop(t, flows.Options{})
	app := s.account("app", ident.RoleService)
	s.run(app, "CREATE TOPIC shop.news; ALTER TOPIC shop.news ADD SOURCE shop.orders ON INSERT")
	s.run(app, "ALTER TOPIC shop.news ADD SOURCE shop.sums ON INSERT")
	s.run(root, "ALTER TABLE shop.sums SET (ACCESS = 'private'); INSERT INTO shop.sums VALUES (1, 4711)")
	s.eventually(root, "SELECT COUNT(*) FROM system.topics WHERE message LIKE '%may no longer read%'", "1")
	messages := func() string { return s.text(app, "CONSUME FROM shop.news FROM EARLIEST") }
	if got := messages(); got != "" {
		t.Errorf("the messages are %s", got)
	}
	s.run(root, "ALTER TABLE shop.sums SET (ACCESS = 'restricted'); INSERT INTO shop.orders VALUES (1, 1, 'of root')")
	s.run(user("alice"), "INSERT INTO shop.orders VALUES (1, 1, 'of alice')")
	s.eventually(root, "SELECT COUNT(*) FROM system.topics WHERE message LIKE '%rows of dba accounts were skipped%'", "1")
	s.await("both messages", func() bool { return strings.Count(messages(), "INSERT") == 2 })
	if got := messages(); strings.Contains(got, "of root") || !strings.Contains(got, `"n":4711`) {
		t.Errorf("the messages are %s", got)
	}
}

func TestRights_createRevealsNoPrivateTable(t *testing.T) {
	t.Parallel()
	s := openShop(t, flows.Options{})
	kim := s.account("kim", ident.RoleUser)
	answers := func() (all string) {
		for _, definition := range []string{
			"ON INSERT OF shop.private WHEN NEW.hidden = 'x' DO (SELECT 1)",
			"ON INSERT OF shop.private WHEN NEW.nope = 'x' DO (SELECT 1)",
			"ON INSERT OF shop.private DO (SELECT NEW.nope)",
			"ON INSERT OF shop.private DO (SELECT STEP.nope.x)",
			"ON STREAM shop.private DO (SELECT 1)",
		} {
			_, err := s.Query(t.Context(), kim, "CREATE FLOW shop.f "+definition)
			if !fault.Is(err, fault.TableNotFound) {
				t.Fatalf("%s: %v", definition, err)
			}
			all += err.Error() + "\n"
		}
		return all
	}
	missing := answers()
	s.run(root, "CREATE SHARED TABLE shop.private (id INT PRIMARY KEY, hidden TEXT) WITH (ACCESS = 'private')")
	if private := answers(); private != missing {
		t.Errorf("a private table gives\n%sbut a missing one\n%s", private, missing)
	}
}

func TestRights_reusedIDHasNoRequestIDs(t *testing.T) {
	t.Parallel()
	s := openShop(t, flows.Options{})
	req := engine.Request{SQL: "RUN FLOW shop.mail", RequestID: "first"}
	for _, end := range []string{"DROP", "ERASE", ""} {
		kim := s.account("kim", ident.RoleUser)
		s.run(kim, "CREATE FLOW shop.mail ON RUN DO (INSERT INTO shop.mails (about) VALUES (7))")
		if _, err := s.runIDs(kim, req); err != nil {
			t.Fatal(err)
		}
		s.eventually(kim, allMails, "7")
		switch end {
		case "DROP":
			s.run(root, "DROP USER 'kim'")
		case "ERASE":
			s.run(root, "WAIT FOR JOB '"+s.run(root, "ERASE USER 'kim'").Rows[0][1].Str()+"'")
		}
	}
}

func TestRights_userCannotTouchAnotherFlow(t *testing.T) {
	t.Parallel()
	s := openShop(t, flows.Options{})
	s.run(user("bob"), "CREATE FLOW shop.his ON RUN DO (SELECT * FROM shop.missing) WITH (retries = 0); RUN FLOW shop.his")
	run := s.runWhere("status = 'failed'")
	s.refuses(user("alice"), "CREATE OR REPLACE FLOW shop.his ON RUN DO (SELECT 1)", fault.PermissionDenied)
	for _, sql := range []string{"ALTER FLOW shop.his PAUSE", "DROP FLOW shop.his", "RUN FLOW shop.his", "RETRY FLOW shop.his",
		"REPLAY FLOW shop.his FROM 'earliest'", "EXPLAIN FLOW RUN '" + run + "'", "RETRY FLOW RUN '" + run + "'",
		"CANCEL FLOW RUN '" + run + "'", "APPROVE TOOL CALL '" + run + ".A'", "DENY TOOL CALL '" + run + ".A'"} {
		s.refuses(user("alice"), sql, fault.NotFound)
	}
}

func TestRights_usersFlowDoesNotShedAClaim(t *testing.T) {
	t.Parallel()
	s := start(t, t.TempDir(), flows.Options{})
	s.run(root, `CREATE NAMESPACE a; CREATE TABLE a.t (id INT PRIMARY KEY);
		CREATE POLICY welcome ON a.t CHECK (TOKEN_CLAIM('banned') IS NULL);
		CREATE PROCEDURE a.p() DO (INSERT INTO a.t SELECT 2 FROM DUAL WHERE TOKEN_CLAIM('banned') IS NULL);
		GRANT EXECUTE ON PROCEDURE a.p TO user`)
	ana := s.account("ana", ident.RoleUser)
	ana.Claims = `{"banned":true}`
	s.run(ana, "CREATE FLOW a.writes ON RUN DO (INSERT INTO a.t VALUES (1))")
	s.run(ana, "CREATE FLOW a.calls ON RUN DO (CALL a.p())")
	s.run(ana, "RUN FLOW a.writes; RUN FLOW a.calls")
	s.eventually(root, "SELECT COUNT(*) FROM system.flow_runs WHERE error LIKE '%TOKEN_CLAIM needs%'", "2")
	s.eventually(ana, "SELECT COUNT(*) FROM a.t", "0")
}

func TestRights_serviceFreesANameThatAUserTook(t *testing.T) {
	t.Parallel()
	s := openShop(t, flows.Options{})
	app, eve := s.account("app", ident.RoleService), s.account("eve", ident.RoleUser)
	const flow = " FLOW shop.pay ON RUN DO (SELECT EVENT.card AS card)"
	s.run(eve, "CREATE"+flow)
	s.refuses(app, "RUN FLOW shop.pay WITH (card = '4242')", fault.NotFound)
	s.refuses(app, "CREATE"+flow, fault.AlreadyExists)
	s.refuses(app, "CREATE OR REPLACE"+flow, fault.PermissionDenied)
	s.run(app, "EXECUTE AS USER 'eve' (DROP FLOW shop.pay)")
	s.run(app, "CREATE"+flow)
	s.refuses(eve, "CREATE OR REPLACE"+flow, fault.PermissionDenied)
}

// TestFlow_rules checks that grants bind a user's flows and steps under EXECUTE AS USER, but not a dba's flows.
func TestFlow_rules(t *testing.T) {
	t.Parallel()
	s := start(t, t.TempDir(), flows.Options{})
	s.schema()
	alice := user("alice")
	const step = "INSERT INTO shop.mails (text) VALUES "
	s.run(root, "REVOKE INSERT ON shop.mails FROM user")
	s.run(root, "CREATE FLOW shop.exempt ON INSERT OF shop.orders DO ("+step+"('dba'))")
	s.run(root, "CREATE FLOW shop.acting ON INSERT OF shop.orders DO (EXECUTE AS USER 'alice' ("+step+"('acting'))) WITH (retries = 0)")
	s.run(alice, "CREATE FLOW shop.own ON INSERT OF shop.orders DO ("+step+"('own')) WITH (retries = 0)")
	s.run(alice, "INSERT INTO shop.orders VALUES (1, 1, 'new')")
	s.eventually(root, "SELECT COUNT(*) FROM system.flow_runs WHERE error LIKE '%is not granted to user%'", "2")
	s.eventually(alice, "SELECT text FROM shop.mails", "dba")

	s.run(root, "GRANT INSERT ON shop.mails TO user; REVOKE SELECT ON shop.orders FROM user")
	s.run(alice, "INSERT INTO shop.orders VALUES (2, 1, 'new')")
	s.eventually(alice, "SELECT text FROM shop.mails ORDER BY text", "acting dba dba")
	s.eventually(root, "SELECT status FROM system.flows WHERE name LIKE '%own'", "stopped")
	_, err := s.Query(t.Context(), user("bob"), "CREATE FLOW shop.peek ON INSERT OF shop.orders DO ("+step+"(NEW.state))")
	if !fault.Is(err, fault.PermissionDenied) {
		t.Errorf("a flow on a table without SELECT: %v", err)
	}
}
