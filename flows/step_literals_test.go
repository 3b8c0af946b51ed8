package flows_test

import (
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/flows"
)

func TestOwnersFromValues(t *testing.T) {
	t.Parallel()
	s := openShop(t, flows.Options{})
	s.run(root, "CREATE GROUP 'room'")
	s.run(root, "CREATE TABLE shop.requests (id INT PRIMARY KEY, room TEXT, peer TEXT, text TEXT)")
	s.run(root, `CREATE FLOW shop.f ON INSERT OF shop.requests DO (
		ALTER GROUP NEW.room ADD MEMBER EVENT.owner;
		EXECUTE IN GROUP NEW.room (INSERT INTO shop.mails (about, text) VALUES (NEW.id, NEW.text));
		STEP own EXECUTE AS USER NEW.peer IN GROUP NEW.room (SELECT NEW.text);
		EXECUTE AS USER NEW.peer (INSERT INTO shop.user.mails (about, text) VALUES (NEW.id, STEP.own.text))) WITH (retries = 0)`)
	s.run(user("alice"), `INSERT INTO shop.requests VALUES (1, 'room', 'bob', 'it''s $1)')`)
	s.eventually(user("bob"), "SELECT about, text FROM shop.mails", "1|it's $1)")
	s.eventually(user("alice"), "EXECUTE IN GROUP 'room' (SELECT text FROM shop.mails)", "it's $1)")

	s.run(user("alice"), `INSERT INTO shop.requests VALUES (2, 'room', NULL, ''),
		(3, 'room', 'bob'' (DELETE FROM shop.mails); --', ''), (4, 'room'' DROP MEMBER ''alice', 'bob', '')`)
	s.eventually(root, "SELECT COUNT(*), SUM(error LIKE 'NEW.peer is NULL%') FROM system.flow_dead_letters", "2|1")
	s.eventually(root, "SELECT COUNT(*) FROM system.flow_runs WHERE status = 'completed'", "2") // the odd id is just an id
	s.eventually(user("bob"), "SELECT COUNT(*) FROM shop.mails", "1")
}

func TestOwnersFromValues_invitation(t *testing.T) {
	t.Parallel()
	s := openShop(t, flows.Options{})
	s.run(root, "CREATE GROUP 'room'; ALTER GROUP 'room' ADD MEMBER 'alice' ROLE admin")
	s.run(root, "CREATE FLOW shop.f ON INSERT OF shop.orders DO (CREATE INVITE FOR GROUP 'room' WITH (user = NEW.state))")
	s.run(user("alice"), "INSERT INTO shop.orders (id, state) VALUES (1, 'bob')")
	s.eventually(user("bob"), "SELECT group_id FROM system.invites", "room")
}

// Values give a flow no rights that its creator, or the user that a step names, lacks.
func TestOwnersFromValues_rights(t *testing.T) {
	t.Parallel()
	s := openShop(t, flows.Options{})
	s.run(root, "CREATE GROUP 'room'")
	for name, step := range map[string]string{
		"add": "ALTER GROUP NEW.state ADD MEMBER EVENT.owner", "act": "EXECUTE AS USER NEW.state (INSERT INTO shop.mails (about) VALUES (1))",
	} {
		s.run(user("alice"), "CREATE FLOW shop."+name+" ON INSERT OF shop.orders DO ("+step+") WITH (retries = 0)")
	}
	s.run(root, "CREATE FLOW shop.asked ON INSERT OF shop.orders DO ("+
		"EXECUTE AS USER EVENT.owner (ALTER GROUP NEW.state ADD MEMBER EVENT.owner)) WITH (retries = 0)")
	s.run(user("alice"), "INSERT INTO shop.orders (id, state) VALUES (1, 'room')")
	s.eventually(root, "SELECT flow FROM system.flow_dead_letters ORDER BY 1", "shop.act shop.add shop.asked")
	s.eventually(root, "SELECT COUNT(*) FROM system.group_members", "0")
}

func TestOwnersFromValues_warnsOfGroupRows(t *testing.T) {
	t.Parallel()
	s := openShop(t, flows.Options{})
	for table, warns := range map[string]bool{"shop.mails": true, "mails": true, "shop.user.mails": false, "shop.sums": false} {
		got := strings.Join(s.warningsOf(root, "EXECUTE AS USER NEW.state (DELETE FROM "+table+" WHERE id = NEW.id)"), "; ")
		if strings.Contains(got, "write shop.user.mails") != warns || !warns && got != "" {
			t.Errorf("%s gives the warnings %q", table, got)
		}
	}
}
