package features

import (
	"errors"
	"fmt"
	"strings"

	"github.com/go-sql-driver/mysql"
)

// mysqlExact checks that a transaction can't commit after a write to a range that it has read, and
// that a MySQL session can't drop another owner's rows by accident, through any node.
func mysqlExact(root *actor) script {
	if !root.env.MySQLExact {
		return script{}
	}
	ana := root.newUser("ana")
	key := root.field(root.once("CREATE USER '@' WITH API KEY ROLE dba"), "api_key")
	root.exec("CREATE TABLE @.seats (id INT PRIMARY KEY, room INT, KEY (room))")
	room := 0
	// loseRace returns nil if COMMIT has reported the conflict.
	loseRace := func() error {
		room++
		s := root.beginMySQL(root.client.AnyNode(), key)
		defer s.close()
		s.exec("SELECT id FROM seats WHERE room = ? FOR UPDATE", room)
		if s.exec("INSERT INTO seats VALUES (?, ?)", -room, room); s.err != nil {
			return s.err
		}
		ana.exec("INSERT INTO @.seats VALUES (%d, %[1]d)", room)
		if s.exec("COMMIT"); s.err == nil {
			root.failf("a transaction committed although room %d was no longer empty", room)
		}
		if errors.Is(s.err, &mysql.MySQLError{Number: transactionRolledBack}) {
			return nil
		}
		return s.err
	}
	races := 0
	return script{
		during: func() {
			if races < root.phase {
				races++
				root.eventually(loseRace)
			}
		},
		after: func() {
			for i, n := range root.env.Members() {
				root.eventually(func() error {
					s := root.connectMySQL(n, root.expand("@"), key)
					defer s.close()
					statement := []string{"DROP TABLE seats", "TRUNCATE seats"}[(i+root.phase)%2]
					if s.exec(statement); s.err == nil {
						root.failf("%s on node %d removed another owner's rows", statement, n.ID)
					}
					if !strings.Contains(s.err.Error(), "kalam_drop_all_owners") {
						return fmt.Errorf("%s on node %d: %w", statement, n.ID, s.err)
					}
					return nil
				})
			}
			ana.expect(0, "SELECT COUNT(*) FROM @.seats WHERE id < 0")
		},
		last: func() {
			root.eventually(func() error {
				s := root.connectMySQL(root.client.AnyNode(), root.expand("@"), key)
				defer s.close()
				s.exec("SET kalam_drop_all_owners = 1")
				s.exec("TRUNCATE seats")
				return s.err
			})
			ana.expect("", "SELECT id FROM @.seats")
		},
	}
}
