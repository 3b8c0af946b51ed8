package features

import (
	"fmt"
	"strings"
)

// vectors checks that each node's vector index has every acknowledged insert and update.
func vectors(root *actor) script {
	ana := root.newUser("ana")
	root.exec("CREATE TABLE @.points (id INT PRIMARY KEY, v VECTOR(2))")
	root.exec("CREATE VECTOR INDEX nearby ON @.points (v)")
	var distant []string
	for i := 1; i <= 300; i++ {
		distant = append(distant, fmt.Sprintf("(-%d, '[-%[1]d, 1]')", i))
	}
	ana.exec("INSERT INTO @.points VALUES %s", strings.Join(distant, ", "))
	const nearest = "SELECT id FROM @.points WHERE v IS NOT NULL " +
		"ORDER BY COSINE_DISTANCE(v, '[1, 0]') LIMIT 3"
	want := "-1, -2, -3"
	ana.expect(want, nearest) // fills the nodes' caches
	return script{
		during: func() { // adds the nearest point, and moves the previous one away
			ana.exec("REPLACE INTO @.points VALUES (%d, '[1, 0]'), (%d, '[-1, 0]')",
				root.steps, root.steps-1)
			want = fmt.Sprint(root.steps, ", -1, -2")
			ana.returns(want, nearest)
		},
		after: func() { ana.expect(want, nearest) },
		last:  func() { ana.shows("nearby", "EXPLAIN "+nearest) },
	}
}
