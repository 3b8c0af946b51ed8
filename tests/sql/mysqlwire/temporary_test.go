package mysqlwire_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/server/servertest"
)

func TestTemporaryTable(t *testing.T) {
	t.Parallel()
	s := servertest.WithMessages(t, enabled)
	db, other := open(t, s), open(t, s)
	mustExec(t, db, "CREATE DATABASE app")
	mustExec(t, db, "CREATE TEMPORARY TABLE app.w (id INT AUTO_INCREMENT PRIMARY KEY, name VARCHAR(9), "+
		"CONSTRAINT one_name UNIQUE (name))")
	res := mustExec(t, db, "INSERT INTO app.w (name) VALUES (?), (?)", "a", "b")
	if id, err := res.LastInsertId(); id != 1 || err != nil {
		t.Errorf("the first id is %d, %v", id, err)
	}
	_, err := db.Exec("INSERT INTO app.w (name) VALUES (?)", "A")
	wantError(t, err, 1062, "23000")
	res = mustExec(t, db, "CREATE TEMPORARY TABLE later AS SELECT * FROM app.w WHERE id > ?", 1)
	if n, err := res.RowsAffected(); n != 1 || err != nil {
		t.Errorf("AS SELECT wrote %d rows, %v", n, err)
	}
	if got := firstRow(t, db, "SELECT * FROM later WHERE name = ?", "b"); !slices.Equal(got, []string{"2", "b"}) {
		t.Errorf("the row is %q", got)
	}
	if got := firstRow(t, db, "SHOW CREATE TABLE app.w")[1]; !strings.HasPrefix(got, "CREATE TEMPORARY TABLE") ||
		!strings.Contains(got, "one_name") {
		t.Errorf("the definition is %s", got)
	}
	_, err = other.Exec("DESCRIBE app.w")
	wantError(t, err, 1146, "42S02")

	db.SetMaxIdleConns(0) // closes the connection
	_, err = db.Exec("SELECT * FROM app.w WHERE id = ?", 1)
	wantError(t, err, 1146, "42S02")
}
