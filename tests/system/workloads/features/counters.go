package features

import "strconv"

// counters checks that AUTO_INCREMENT never returns a value again, even after its row is deleted.
func counters(root *actor) script {
	ana := root.newUser("ana")
	root.exec("CREATE TABLE @.tickets (id INT AUTO_INCREMENT PRIMARY KEY, n INT)")
	highest := 0
	take := func() {
		r := ana.exec("INSERT INTO @.tickets (n) VALUES (0) RETURNING id")
		id, err := strconv.Atoi(root.field(r, "id"))
		if root.check(err); id <= highest {
			root.failf("%s: got %d after %d", r.source, id, highest)
		}
		highest = id
		ana.returns(id, "DELETE FROM @.tickets RETURNING id")
	}
	return script{before: take, during: take, after: take}
}
