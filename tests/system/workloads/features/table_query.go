package features

import "fmt"

// tableQuery checks that an interrupted CREATE TABLE ... AS leaves a complete table or none.
func tableQuery(root *actor) script {
	root.exec("CREATE TABLE @.originals (id INT PRIMARY KEY)")
	root.exec("INSERT INTO @.originals VALUES (1), (2), (3)")
	const create = "CREATE TABLE IF NOT EXISTS @.%s AS SELECT id * 2 AS n FROM @.originals"
	name := func() string { return fmt.Sprintf("copy_%d", root.steps) }
	var interrupted []string
	return script{
		during: func() {
			interrupted = append(interrupted, name())
			root.exec(create, name())
		},
		after: func() {
			for _, table := range append(interrupted, "copy") {
				root.exec(create, table)
				root.expect(12, "SELECT SUM(n) FROM @.%s", table)
				root.exec("DROP TABLE IF EXISTS @.%s", table)
			}
			interrupted = nil
		},
	}
}
