package engine_test

import (
	"strings"
	"testing"
)

func TestCompileLive_Families(t *testing.T) {
	w := newWorld(t)
	const list = "SELECT m.id, (SELECT COUNT(*) FROM messages r WHERE r.id = m.id) AS n FROM messages m WHERE "
	for _, c := range []struct {
		sql    string
		shared bool
	}{
		{list + "m.id >= #", true},
		{list + "m.id >= '#'", true},
		{list + "m.author IS NULL AND # < m.id ORDER BY m.id LIMIT 3", true},
		{list + "m.id BETWEEN # AND 1#", true},
		{list + "m.id > 1 AND m.author = '#'", false},
		{list + "m.id > # OR m.author IS NULL", false},
		{"SELECT m.id, COUNT(*) FROM messages m JOIN messages r ON r.id = m.id WHERE m.id > # GROUP BY m.id", true},
		{"SELECT id, COUNT(*) OVER (PARTITION BY author) AS n FROM messages WHERE id > #", false},
	} {
		family := func(bound string) string {
			q, _, err := w.live(strings.ReplaceAll(c.sql, "#", bound))
			if err != nil {
				t.Fatalf("%s: %v", c.sql, err)
			}
			return q.Sharing.Family
		}
		if a, b := family("5"), family("6"); (a != "" && a == b) != c.shared {
			t.Errorf("%s has the families %q and %q; want shared = %t", c.sql, a, b, c.shared)
		}
	}
}
