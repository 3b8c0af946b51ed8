package engine_test

import (
	"strings"
	"testing"
)

func testClusterRestoreErasedSegments(t *testing.T) {
	ns := withPeople(t, 3, nil)
	for _, sql := range []string{
		"CREATE STORAGE safe TYPE filesystem WITH (uri = '" + t.TempDir() + "')",
		"CREATE TABLE app.said (id INT PRIMARY KEY, who TEXT) WITH (AUTHOR = 'who')",
		"CREATE GROUP 'room'", "ALTER GROUP 'room' ADD MEMBER 'u1' ROLE writer",
	} {
		ns.must(1, root, sql)
	}
	ns.must(1, person(1), "INSERT INTO app.room.said (id) VALUES (1)")
	complete := func(sql string, jobColumn int) {
		id := strings.Fields(strings.TrimPrefix(ns.must(1, root, sql), "["))[jobColumn]
		ns.until(1, root, "SELECT status FROM system.jobs WHERE job_id = '"+id+"'", "[completed ]")
	}
	segments := func() (paths []string) {
		for _, dir := range ns.dirs {
			paths = append(paths, storedObjects(t, dir, ".parquet")...)
		}
		return paths
	}
	complete("FLUSH TABLE app.said", 0)
	complete("BACKUP NAMESPACE app TO STORAGE safe", 1)
	complete("ERASE USER 'u1'", 1)
	before := segments()
	complete("RESTORE NAMESPACE app AS copy FROM STORAGE safe", 0)
	ns.until(1, root, "SELECT LEFT(who, 7) FROM copy.room.said", "[erased- ]")
	if after := segments(); len(after) > len(before) {
		t.Errorf("the segments are %v, and were %v before the restore", after, before)
	}
}
