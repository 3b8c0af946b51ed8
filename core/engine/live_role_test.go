package engine_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/live"
)

// Only a group's admins see the contents of other members' deleted rows.
func TestEngine_LiveQueryFollowsRole(t *testing.T) {
	t.Parallel()
	b := liveBench(t, live.Options{RerunInterval: time.Hour})
	for _, sql := range []string{
		"CREATE USER 'alice' WITH PASSWORD 'plum-Kettle-47'",
		"CREATE USER 'bob' WITH PASSWORD 'plum-Kettle-47'",
		"CREATE GROUP 'room'",
		"ALTER GROUP 'room' ADD MEMBER 'alice' ROLE admin",
		"ALTER GROUP 'room' ADD MEMBER 'bob' ROLE admin",
		`INSERT INTO chat."room".notes (conv, id, topic) VALUES
			(1, 1, 'secret'), (1, 2, 'secret'), (1, 3, 'secret'), (1, 4, 'secret')`,
		`DELETE FROM chat."room".notes`,
	} {
		b.Run(root, sql)
	}
	setRole := func(role string) { b.Run(root, "ALTER GROUP 'room' SET MEMBER 'alice' ROLE "+role) }
	expect := func(v *viewer, secret bool) {
		t.Helper()
		v.check()
		if got := strings.Join(texts(v.rows), " "); strings.Contains(got, "secret") != secret {
			t.Errorf("%s shows %q", v.sql, got)
		}
	}
	const sorted = `SELECT id, topic FROM chat."room".notes WHERE _deleted ORDER BY id`
	for _, sql := range []string{
		sorted,
		`SELECT n.id, topic FROM chat."room".notes n LEFT JOIN chat."room".tags t ON t.id = n.id
			WHERE n._deleted`,
		`SELECT GROUP_CONCAT(topic) FROM chat."room".notes WHERE _deleted`,
	} {
		open, away := b.view(alice, sql, sql == sorted), b.view(alice, sql, sql == sorted)
		expect(open, true)
		expect(away, true)
		away.sub.Close(live.Unsubscribed)
		setRole("writer")
		expect(open, false)
		away.reconnect()
		expect(away, false)
		if !slices.Equal(away.resyncs, []live.ResyncReason{live.CursorUnknown}) {
			t.Errorf("%s: the admin's cursor got the resyncs %v", sql, away.resyncs)
		}
		setRole("admin")
		expect(open, true)
		expect(away, true)
	}

	loading := b.view(alice, sorted, true)
	for !loading.waiting {
		loading.poll(1)
	}
	setRole("reader")
	expect(loading, false)
	if !slices.Equal(loading.resyncs, []live.ResyncReason{live.StateNotKept}) {
		t.Errorf("a snapshot continued after the demotion, with the resyncs %v", loading.resyncs)
	}
}
