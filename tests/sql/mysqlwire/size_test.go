package mysqlwire_test

import (
	"fmt"
	"strconv"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/server/servertest"
)

const blobTable = "CREATE TABLE blobs (id INT PRIMARY KEY, data LONGBLOB)"

// insertOfSize returns an INSERT of n bytes whose value repeats fill, and that value's length.
func insertOfSize(id, n int, fill string) (statement, length string) {
	head := fmt.Sprintf("INSERT INTO blobs VALUES (%d, _binary '", id)
	n -= len(head) + len("')")
	return head + strings.Repeat(fill, n) + "')", strconv.Itoa(n)
}

func TestDriver_statementsFillThePacket(t *testing.T) {
	const packet = 3 << 20
	db := open(t, servertest.WithMessages(t, enabled, "KALAMDB_LIMITS_BODY_SIZE=3MiB"))
	if got := firstRow(t, db, "SELECT @@max_allowed_packet")[0]; got != strconv.Itoa(packet) {
		t.Fatalf("max_allowed_packet is %s", got)
	}
	mustExec(t, db, blobTable)
	for id, fill := range []string{"x", "\xfe", "\x00"} {
		statement, length := insertOfSize(id, packet-1, fill) // the command takes one byte
		if _, err := db.Exec(statement); err != nil {
			t.Fatalf("a value of %q: %v", fill, err)
		}
		if got := firstRow(t, db, "SELECT LENGTH(data) FROM blobs WHERE id = ?", id)[0]; got != length {
			t.Errorf("a value of %q has %s bytes, want %s", fill, got, length)
		}
	}
	manyTokens := "SELECT COUNT(*) FROM blobs WHERE id IN (" + strings.Repeat("7, ", 60_000) + "?)"
	if got := firstRow(t, db, manyTokens, 1)[0]; got != "1" {
		t.Errorf("a long IN list found %s rows", got)
	}
}

func TestDriver_explicitSQLSize(t *testing.T) {
	db := open(t, servertest.WithMessages(t, enabled, "KALAMDB_LIMITS_SQL_SIZE=4KiB"))
	if got := firstRow(t, db, "SELECT @@max_allowed_packet")[0]; got != "4096" {
		t.Errorf("max_allowed_packet is %s", got)
	}
	mustExec(t, db, blobTable)
	fits, _ := insertOfSize(1, 4096, "\xfe")
	mustExec(t, db, fits)
	tooLong, _ := insertOfSize(2, 4097, "x")
	_, execErr := db.Exec(tooLong)
	_, prepareErr := db.Prepare(tooLong)
	for _, err := range []error{execErr, prepareErr} {
		if err == nil || !strings.Contains(err.Error(), "1153") || !strings.Contains(err.Error(), "limits.sql_size") {
			t.Errorf("a text above the limit: %v", err)
		}
	}
	mustExec(t, db, "INSERT INTO blobs VALUES (3, ?)", make([]byte, 8192)) // parameters are no text
}
