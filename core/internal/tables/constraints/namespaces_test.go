package constraints_test

import (
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/fault"
)

const createPins = `CREATE NAMESPACE board WITH (compatibility = 'mysql');
	CREATE TABLE board.pins (id INT PRIMARY KEY, room INT,
		CONSTRAINT pinned FOREIGN KEY (room) REFERENCES chat.rooms (id) ON DELETE CASCADE)`

func TestForeignKey_betweenNamespaces(t *testing.T) {
	f := openChat(t, "CASCADE")
	admin, c := f.Client(root), f.Client(alice)
	admin.OK("", createPins)
	c.OK("", "INSERT INTO chat.rooms (id) VALUES (1), (2); INSERT INTO board.pins VALUES (1, 1), (2, 2)")
	c.Refused(fault.ForeignKeyViolation, "INSERT INTO board.pins VALUES (3, 3)")
	c.Refused(fault.ForeignKeyViolation, "UPDATE chat.rooms SET id = 5 WHERE id = 2")
	f.Client(bob).Refused(fault.ForeignKeyViolation, "INSERT INTO board.pins VALUES (1, 1)")
	admin.Refused(fault.InUse, "DROP NAMESPACE chat CASCADE")
	admin.Refused(fault.InUse, "RENAME TABLE board.pins TO chat.pins")

	admin.OK("", "RENAME TABLE chat.rooms TO chat.halls")
	f.Close()
	f.Open()
	f.Client(alice).OK("2", "DELETE FROM chat.halls WHERE id = 1; SELECT id FROM board.pins")
	export := runJob(f, "EXPORT USER DATA FOR 'alice'", "completed")
	runJob(f, "IMPORT USER DATA FROM '"+export+"' AS 'bob'", "completed")
	f.Client(bob).OK("2", "SELECT room FROM board.pins")
	f.Client(root).OK("", "DROP NAMESPACE board CASCADE; DROP NAMESPACE chat CASCADE")
}

func TestForeignKey_restoreOfOneOfTwoNamespaces(t *testing.T) {
	f := openChat(t, "CASCADE")
	admin, c := f.Client(root), f.Client(alice)
	admin.OK("", createPins)
	c.OK("", "INSERT INTO chat.rooms (id) VALUES (100); INSERT INTO board.pins VALUES (1, 100)")
	runJob(f, "BACKUP NAMESPACE board TO STORAGE 'local' PATH 'board'", "completed")
	c.OK("", "DELETE FROM chat.rooms")
	runJob(f, "RESTORE USER 'alice' FROM STORAGE 'local' PATH 'board'", "FOREIGN_KEY_VIOLATION")
	runJob(f, "RESTORE NAMESPACE board AS copy FROM STORAGE 'local' PATH 'board'", "left out of the copy")
	admin.OK("", "DROP NAMESPACE copy CASCADE")

	// These rows take more than one command, so the shard cannot check their keys.
	for range 18 {
		c.OK("", "INSERT INTO chat.rooms (title) VALUES (REPEAT('x', 1000000))")
	}
	runJob(f, "BACKUP NAMESPACE chat TO STORAGE 'local' PATH 'chat'", "completed")
	c.OK("", `DELETE FROM chat.rooms WHERE id < 110; DELETE FROM chat.rooms;
		INSERT INTO chat.rooms (id) VALUES (500); INSERT INTO board.pins VALUES (2, 500)`)
	runJob(f, "RESTORE USER 'alice' FROM STORAGE 'local' PATH 'chat'", "FOREIGN_KEY_VIOLATION")
	c.OK("500", "SELECT id FROM chat.rooms")
	c.OK("", "DELETE FROM board.pins")
	runJob(f, "RESTORE USER 'alice' FROM STORAGE 'local' PATH 'chat'", "18 rows written")
}
