package engine_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/internal/enginetest"
)

const largeRoomTables = `
	CREATE TABLE app.posts (id INT PRIMARY KEY, room INT, seen INT DEFAULT 1, KEY (room));
	CREATE TABLE app.totals (id BIGINT AUTO_INCREMENT PRIMARY KEY, n INT);
	CREATE PROCEDURE app.as_invoker() SQL SECURITY INVOKER DO (UPDATE posts SET seen = 1 WHERE room = 2 AND seen = 0);
	CREATE PROCEDURE app.as_definer() DO (UPDATE posts SET seen = 1 WHERE room = 2 AND seen = 0);
	GRANT EXECUTE ON PROCEDURE app.as_invoker TO user;
	GRANT EXECUTE ON PROCEDURE app.as_definer TO user`

const (
	beginWriting = "BEGIN; INSERT INTO totals (n) VALUES (0); "
	markRoomSeen = "UPDATE posts SET seen = 1 WHERE room = 2 AND seen = 0"
)

// fillLargeRoom gives room 2 the ids from 1 to 2^doublings, and room 3 the id -1.
func fillLargeRoom(c *sessionClient, doublings int) {
	c.ok("", "INSERT INTO posts (id, room) VALUES (1, 2), (-1, 3)")
	for i := range doublings {
		c.ok("", fmt.Sprintf("INSERT INTO posts (id, room) SELECT id + %d, 2 FROM posts WHERE id > 0", 1<<i))
	}
}

func largeRoomSessions(t *testing.T, doublings int) (f *enginetest.Fixture, a, b *sessionClient) {
	f, a, b = twoSessions(t, engine.Options{MySQLExact: true})
	connectMySQL(t, f.DB, enginetest.Root).ok("", largeRoomTables)
	fillLargeRoom(a, doublings)
	return f, a, b
}

// largeSearches returns statements that read room 2 or its ids, but not room 3 or its id.
func largeSearches() map[string]string {
	even := make([]string, 2000)
	for i := range even {
		even[i] = fmt.Sprint(2*i - 1000)
	}
	list := strings.Join(even, ", ")
	return map[string]string{
		"UPDATE":        markRoomSeen,
		"DELETE":        "DELETE FROM posts WHERE room = 2 AND seen = 0",
		"FOR UPDATE":    "SELECT id FROM posts WHERE room = 2 AND seen = 0 FOR UPDATE",
		"INSERT SELECT": "INSERT INTO totals (n) SELECT COUNT(*) FROM posts WHERE room = 2",
		"invoker":       "CALL as_invoker()",
		"definer":       "CALL as_definer()",
		"primary key":   "DELETE FROM posts WHERE id >= 0 AND seen = 0",
		"many rooms":    "DELETE FROM posts WHERE room IN (" + list + ") AND seen = 0",
		"many ids":      "DELETE FROM posts WHERE id IN (" + list + ") AND seen = 0",
	}
}

func writeOtherRoom(c *sessionClient) {
	c.ok("", "UPDATE posts SET seen = 2 WHERE id = -1; DELETE FROM posts WHERE id = -1; "+
		"INSERT INTO posts (id, room) VALUES (-1, 3)")
}

func checkOtherRoomIsFree(a, b *sessionClient) {
	for name, search := range largeSearches() {
		a.ok("", beginWriting+search)
		writeOtherRoom(b)
		if _, err := a.send("COMMIT"); err != nil {
			a.t.Errorf("%s: %v", name, err)
		}
	}
}

func checkPhantomConflicts(a, b *sessionClient, search string) {
	a.ok("", beginWriting+search)
	b.ok("", "SET innodb_lock_wait_timeout = 1; INSERT INTO posts (id, room) VALUES (0, 2)")
	a.fails(fault.MySQLDeadlock, "COMMIT")
}

func TestLargeRanges_otherRoomsAreFree(t *testing.T) {
	f, a, b := largeRoomSessions(t, 11)
	checkOtherRoomIsFree(a, b)
	f.Complete("FLUSH TABLE app.posts")
	checkOtherRoomIsFree(a, b)
}

func TestLargeRanges_phantomsConflict(t *testing.T) {
	for name, search := range largeSearches() {
		t.Run(name, func(t *testing.T) {
			_, a, b := largeRoomSessions(t, 11)
			checkPhantomConflicts(a, b, search)
		})
	}
}

func TestLargeRanges_writersOfTheRoomWait(t *testing.T) {
	f, a, b := largeRoomSessions(t, 11)
	for _, write := range []string{
		"INSERT INTO posts (id, room) VALUES (0, 2)",
		"DELETE FROM posts WHERE id = 2000",
		"UPDATE posts SET room = 3 WHERE id = 2001",
		"UPDATE posts SET room = 2 WHERE id = -1",
	} {
		a.ok("", beginWriting+markRoomSeen)
		finish := blocked(t, f.DB, func() { b.ok("", write) })
		a.ok("", "COMMIT")
		finish()
	}
}

func TestLargeRanges_repeatedSearchCountsOnce_system(t *testing.T) {
	_, a, b := largeRoomSessions(t, 17)
	a.ok("", beginWriting)
	for range 4 {
		a.ok("", markRoomSeen)
		writeOtherRoom(b)
	}
	a.ok("", "COMMIT")
	checkPhantomConflicts(a, b, markRoomSeen)
}

func testClusterLargeRanges(t *testing.T) {
	ns := newNodes(t, 3)
	ns.adjust = func(_ ident.NodeID, o *engine.Options) { o.MySQLExact = true }
	ns.each(func(id ident.NodeID) { ns.start(id, ns.list, false) })
	ns.until(1, root, "SELECT COUNT(*) FROM system.nodes WHERE state = 'member'", "[3 ]")
	ns.until(1, root, "SELECT COUNT(*) FROM system.shards WHERE state = 'ready' AND leader = wanted_leader", "[5 ]")
	ns.must(1, root, "CREATE NAMESPACE app; "+largeRoomTables)
	a, b := connectMySQL(t, ns.engine(1), enginetest.Alice), connectMySQL(t, ns.engine(2), enginetest.Alice)
	fillLargeRoom(a, 11)
	checkOtherRoomIsFree(a, b)
	checkPhantomConflicts(b, a, markRoomSeen)
}
