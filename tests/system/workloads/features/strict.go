package features

// strictNamespaces checks that definitions get the defaults of STRICT through every node.
func strictNamespaces(root *actor) script {
	ana := root.newUser("ana")
	return script{last: func() {
		root.exec("CREATE NAMESPACE IF NOT EXISTS @_db STRICT")
		root.exec("ALTER NAMESPACE @ STRICT")
		root.exec("CREATE TABLE @_db.lists (id INT PRIMARY KEY)")
		for i, node := range root.env.Members() {
			root.at(node).exec("CREATE TABLE @.t%d (list INT REFERENCES @_db.lists (id))", i)
			ana.refuses("FOREIGN_KEY_VIOLATION", "INSERT INTO @.t%d VALUES (1)", i)
			root.at(node).shows("OWNERS = 'users'", "SHOW CREATE TABLE @_db.lists")
		}
	}}
}
