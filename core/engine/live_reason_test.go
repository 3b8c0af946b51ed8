package engine_test

import (
	"slices"
	"testing"

	"github.com/kalamdb/kalamdb-go/live"
)

// reasons returns the distinct reasons of the events of one type since the last call.
func (v *viewer) reasons(of live.ChangeType) (list []live.MatchReason) {
	v.T.Helper()
	v.check()
	for _, e := range v.events {
		if e.Type == of && !slices.Contains(list, e.Reason) {
			list = append(list, e.Reason)
		}
	}
	v.events = nil
	return list
}

func TestEngine_LiveReasons(t *testing.T) {
	t.Parallel()
	const from = " FROM chat.cards c WHERE list = 1"
	cases := []struct {
		sql            string
		ordered, keyed bool
	}{
		{"SELECT *" + from, false, true},
		{"SELECT *" + from + " ORDER BY n LIMIT 9", true, true},
		{"SELECT *" + from + " ORDER BY n", true, true},
		{"SELECT n AS number, name AS title" + from + " ORDER BY n", true, true},
		{"SELECT *, (SELECT COUNT(*) FROM chat.tags WHERE id = n)" + from, false, true},
		{"SELECT *" + from + " AND n IN (SELECT id FROM chat.tags) ORDER BY n LIMIT 9", true, true},
		{"SELECT *, ROW_NUMBER() OVER (ORDER BY n)" + from, false, true},
		{"SELECT * FROM (SELECT *" + from + ") d", false, true},
		{"SELECT * FROM chat.first_list ORDER BY n", true, true},
		{"SELECT * FROM chat.tags JOIN chat.cards ON id = n WHERE list = 1", false, true},
		{"SELECT * FROM chat.cards LEFT JOIN chat.tags ON id = -n WHERE list = 1", false, true},
		{"SELECT name" + from + " ORDER BY n", true, false},
		{"SELECT DISTINCT n" + from, false, false},
		{"SELECT n, COUNT(*)" + from + " GROUP BY n", false, false},
		{"SELECT id, tag FROM chat.tags UNION SELECT n, name" + from, false, false},
	}
	b := liveBench(t, live.Options{RerunInterval: -1})
	b.Run(root, `CREATE TABLE chat.cards (name VARCHAR(9) COLLATE utf8mb4_0900_ai_ci, n INT, list INT,
		PRIMARY KEY (name, n))`)
	b.Run(root, "CREATE VIEW chat.first_list AS SELECT *"+from)
	b.Run(alice, "INSERT INTO chat.tags VALUES (1, 'x'), (2, 'y')")
	for _, c := range cases {
		b.Run(alice, "REPLACE INTO chat.cards VALUES ('A', 1, 1), ('Other', 3, 3)")
		v := b.view(alice, c.sql, c.ordered)
		v.check()
		expect := func(sql string, of live.ChangeType, want live.MatchReason) {
			b.Run(alice, sql)
			if got := v.reasons(of); !slices.Equal(got, []live.MatchReason{want}) {
				t.Errorf("%s\nafter %s: %s with the reasons %q, want %q", c.sql, sql, of, got, want)
			}
		}
		var entered live.MatchReason
		if c.keyed {
			entered = live.Enter
		}
		expect("INSERT INTO chat.cards VALUES ('B', 2, 1)", live.Insert, "")
		if c.keyed {
			b.Run(alice, "DELETE FROM chat.cards WHERE n = 3")
		}
		expect("UPDATE chat.cards SET list = 2 WHERE n = 2", live.Delete, live.Leave)
		expect("UPDATE chat.cards SET list = 1 WHERE n = 2", live.Insert, entered)
		expect("DELETE FROM chat.cards WHERE n = 2", live.Delete, "")
		v.sub.Close(live.Unsubscribed)
	}
}
