package procedurestmt_test

import (
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/fault"
)

// A new member brings rows that the procedure's scan has not seen.
func TestCall_validatesMemberships(t *testing.T) {
	s := openShop(t)
	s.Client(root).OK("banned", `CREATE TABLE app.bans (id INT PRIMARY KEY) WITH (READERS = 'users');
		CREATE GROUP 'banned'; INSERT INTO app.banned.bans VALUES (1); INSERT INTO app.eve.bans VALUES (1)`)
	const post = "; INSERT INTO app.user.orders (name) VALUES ('hello'))"
	s.define("post", "() DO (RAISE 'banned' WHEN EXISTS (SELECT 1 FROM app.groups.bans)"+post)
	s.define("meet", "() DO (RAISE 'banned' WHEN EXISTS (SELECT 1 FROM app.@members.bans)"+post)
	s.Run(root, "GRANT EXECUTE ON PROCEDURE app.meet TO writer")
	c := s.Client(alice)
	c.OK("", "BEGIN; CALL app.post(); COMMIT") // before she has any group

	s.Client(root).OK("room", "CREATE GROUP 'room'; ALTER GROUP 'room' ADD MEMBER 'alice'")
	for call, change := range map[string]string{
		"CALL app.post()": "ALTER GROUP 'banned' ADD MEMBER 'alice'",
		"EXECUTE IN GROUP 'room' (CALL app.meet())": "ALTER GROUP 'room' ADD MEMBER 'eve'",
	} {
		c.OK("", "BEGIN; "+call+"; COMMIT; BEGIN; "+call)
		s.Run(root, change)
		c.Refused(fault.TransactionConflict, "COMMIT")
		c.Refused(fault.Raised, call)
	}
	s.Want(alice, "3", "SELECT COUNT(*) FROM app.orders")
}
