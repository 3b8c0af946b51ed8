package engine_test

import (
	"fmt"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/engine"
)

// testClusterForeignKeys has more nodes than replicas.
func testClusterForeignKeys(t *testing.T, ns *nodes) {
	for _, sql := range []string{
		"CREATE NAMESPACE app WITH (compatibility = 'mysql')",
		"CREATE SHARED TABLE app.kinds (id INT AUTO_INCREMENT PRIMARY KEY)",
		"CREATE TABLE app.rooms (id INT AUTO_INCREMENT PRIMARY KEY, kind INT)",
		"CREATE TABLE app.messages (id INT AUTO_INCREMENT PRIMARY KEY, room INT REFERENCES rooms (id) ON DELETE CASCADE)",
		"INSERT INTO app.kinds VALUES (NULL)",
	} {
		ns.must(1, root, sql)
	}
	for id := ident.NodeID(1); id <= 3; id++ {
		if got := ns.must(id, alice, "INSERT INTO app.rooms (kind) VALUES (1) RETURNING id"); got != fmt.Sprintf("[%d ]", id) {
			t.Errorf("the room inserted at node %d has the id %s", id, got)
		}
	}
	ns.must(2, root, "ALTER TABLE app.rooms ADD FOREIGN KEY (kind) REFERENCES kinds (id)")
	ns.each(func(id ident.NodeID) {
		for i := range 6 {
			sql := fmt.Sprintf("INSERT INTO app.messages (room) VALUES (%d), (3)", 1+i%2)
			if id == 1 && i == 3 {
				sql = "DELETE FROM app.rooms WHERE id = 1"
			}
			if _, err := ns.ask(id, alice, sql); err != nil && !fault.Is(err, fault.ForeignKeyViolation) {
				t.Errorf("%s at node %d: %v", sql, id, err)
			}
		}
	})
	ns.until(3, alice, "SELECT DISTINCT room FROM app.messages WHERE room <> 3", "[2 ]")
	if _, err := ns.ask(3, alice, "INSERT INTO app.rooms (kind) VALUES (2)"); !fault.Is(err, fault.ForeignKeyViolation) {
		t.Errorf("a room of a missing kind: %v", err)
	}
	// A transaction over two shards is prepared with its conditions.
	for _, node := range []ident.NodeID{1, 2, 3} {
		_, err := ns.ask(node, engine.Identity{Caller: "root", Role: ident.RoleDBA, As: "alice"},
			"BEGIN; INSERT INTO app.kinds VALUES (NULL); INSERT INTO app.rooms (kind) VALUES (LAST_INSERT_ID());"+
				"DELETE FROM app.rooms WHERE id = 3; COMMIT")
		if err != nil {
			t.Errorf("a transaction at node %d: %v", node, err)
		}
	}
	ns.until(1, alice, "SELECT DISTINCT room FROM app.messages", "[2 ]")
}
