package features

// backups checks that a backup from before the faults restores views, procedures and rules. The
// workload model checks rows and files.
func backups(root *actor) script {
	if !root.hasLocalStorage() {
		return script{}
	}
	ana := root.newUser("ana")
	root.createStorage("@")
	root.exec("CREATE TABLE @.notes (id INT PRIMARY KEY)")
	root.exec("CREATE VIEW @.total AS SELECT SUM(id) AS n FROM @.notes")
	root.exec("CREATE PROCEDURE @.note(n INT) DO (INSERT INTO notes VALUES (n))")
	root.exec("GRANT EXECUTE ON PROCEDURE @.note TO user")
	root.exec("REVOKE INSERT ON @.notes FROM user")
	ana.exec("CALL @.note(1)")
	root.runJob("BACKUP NAMESPACE @ TO STORAGE @ PATH 'all'")
	id := root.field(root.runJob("BACKUP USER '@_ana' TO STORAGE @ PATH 'ana'"), "id")
	ana.exec("CALL @.note(10)")
	return script{last: func() {
		root.runJob("RESTORE NAMESPACE @ AS @_copy FROM STORAGE @ PATH 'all'")
		ana.refuses("PERMISSION_DENIED", "INSERT INTO @_copy.notes VALUES (2)")
		ana.exec("CALL @_copy.note(100)")
		ana.expect(101, "SELECT n FROM @_copy.total")
		root.runJob("RESTORE USER '@_ana' FROM STORAGE @ PATH 'ana'")
		ana.expect(1, "SELECT n FROM @.total")
		root.runJob("RESTORE TABLE @.notes AS @.before FROM STORAGE @ PATH 'all'")
		root.expect(1, "SELECT SUM(id) FROM @.*.before")
		ana.refuses("TABLE_NOT_FOUND", "SELECT id FROM @.before")
		root.runJob("BACKUP NAMESPACE @ TO STORAGE @ PATH 'table'")
		ana.exec("CALL @.note(20)")
		for _, accident := range []string{"TRUNCATE", "DROP"} {
			root.once("%s TABLE @.notes", accident)
			root.runJob("RESTORE TABLE @.notes FROM STORAGE @ PATH 'table'")
			ana.expect(21, "SELECT n FROM @.total")
			ana.refuses("PERMISSION_DENIED", "INSERT INTO @.notes VALUES (2)")
		}
		root.shows(id, "SHOW BACKUPS")
		root.once("DROP BACKUP '%s'", id)
		root.await("", "SELECT status FROM system.backups WHERE id = '%s'", id)
	}}
}
