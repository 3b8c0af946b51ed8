package features

// descriptions are statements that describe the schema or the server, with a part of their results.
var descriptions = [][2]string{
	{"SHOW NAMESPACES", "the-web-team"},
	{"SHOW CREATE DATABASE @", "@"},
	{"USE @; SHOW TABLES", "posts"},
	{"SHOW TABLE STATUS FROM @", "posts"},
	{"SHOW CREATE TABLE @.posts", "untitled"},
	{"DESCRIBE @.posts", "title"},
	{"SHOW INDEX FROM @.posts", "by_title"},
	{"SHOW COLLATION", "utf8mb4_bin"},
	{"SHOW CHARACTER SET", "utf8mb4"},
	{"SHOW ENGINES", "DEFAULT"},
	{"SHOW SETTINGS", "mysql.enabled true"},
	{"SHOW CLUSTER", "1"},
}

// catalogue checks that all nodes describe the schema from before the faults, and can change it.
func catalogue(root *actor) script {
	root.exec("ALTER NAMESPACE @ SET (team = 'the-web-team')")
	root.exec("CREATE TABLE @.drafts (id INT PRIMARY KEY)")
	root.exec("BEGIN; INSERT INTO @.drafts VALUES (1); COMMIT")
	root.exec("ALTER TABLE @.drafts ADD COLUMN title VARCHAR(20) DEFAULT 'untitled'")
	root.exec("CREATE UNIQUE INDEX by_title ON @.drafts (title)")
	root.exec("RENAME TABLE @.drafts TO @.posts")
	const duplicate = "INSERT INTO @.posts (id) VALUES (2)"
	return script{
		after: func() { root.refuses("DUPLICATE_KEY", duplicate) },
		last: func() {
			root.exec("CREATE SHARED TABLE @.links (id INT PRIMARY KEY)")
			root.exec("INSERT INTO @.links VALUES (1), (2)")
			root.exec("ALTER TABLE @.links ADD token UUID NOT NULL DEFAULT UUID_V7()")
			root.expect(2, "SELECT COUNT(DISTINCT token) FROM @.links")
			root.exec("DROP TABLE @.links")
			for _, n := range root.env.Members() {
				for _, d := range descriptions {
					root.at(n).shows(d[1], "%s", d[0])
				}
			}
			root.expect("untitled", "SET READ STALENESS '1s'; SELECT title FROM @.posts")
			for _, absent := range []string{"TRIGGERS FROM @", "EVENTS FROM @", "FUNCTION STATUS"} {
				root.returns("", "SHOW %s", absent)
			}
			root.exec("DROP INDEX by_title ON @.posts")
			root.exec(duplicate)
			root.exec("TRUNCATE TABLE @.posts")
			root.expect("", "SELECT id FROM @.posts")
			root.exec("DROP TABLE @.posts")
			root.refuses("TABLE_NOT_FOUND", duplicate)
			root.exec("DROP NAMESPACE @ CASCADE")
			root.expect("", "SELECT name FROM system.namespaces WHERE name = '@'")
		},
	}
}
