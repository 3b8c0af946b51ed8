package features

import (
	"fmt"
	"strings"
)

// answers checks long texts that grow in pieces, in a table whose keys ignore case. Its columns are
// converted at the end.
func answers(root *actor) script {
	ana := root.newUser("ana")
	root.exec("CREATE TABLE @.answers (title VARCHAR(20) PRIMARY KEY, n INT, tag VARCHAR(20), " +
		"body TEXT, UNIQUE (tag(3))) COLLATE utf8mb4_0900_ai_ci ENFORCED")
	const start = 3000 // enough for a row to be stored in pieces
	titles := []string{"Émile", "Straße", "m²"}
	spellings := []string{"EMILE", "strasse", "M²"}
	tails := make([]string, len(titles))
	for n, title := range titles {
		ana.exec("INSERT INTO @.answers VALUES ('%s', %d, '€%[2]d', REPEAT('x', %d))", title, n, start)
	}
	const read = "SELECT CONCAT(n, ':', SUBSTRING(body, %d)) FROM @.answers WHERE title = '%s'"
	verify := func() {
		for n, title := range spellings {
			ana.expect(fmt.Sprint(n, ":", tails[n]), read, start+1, title)
		}
		ana.refuses("DUPLICATE_KEY", "INSERT INTO @.answers (title) VALUES ('emile')")
	}
	random := root.client.Rand
	return script{
		during: func() {
			n, piece := random.IntN(len(titles)), fmt.Sprint("ö", random.IntN(1000))
			guard := strings.Repeat(fmt.Sprint(" AND n = ", n), random.IntN(2)) // makes it read the row
			ana.exec("UPDATE @.answers SET body = CONCAT(body, '%s') WHERE title = '%s'%s",
				piece, spellings[n], guard)
			tails[n] += piece
			ana.returns(fmt.Sprint(n, ":", tails[n]), read, start+1, titles[n])
		},
		after: verify,
		last: func() {
			if !root.hasLocalStorage() {
				return
			}
			root.createStorage("@")
			root.runJob("BACKUP USER '@_ana' TO STORAGE @ PATH 'ana'")
			root.once("ALTER TABLE @.answers CONVERT TO CHARACTER SET utf8mb4")
			ana.exec("UPDATE @.answers SET body = CONCAT(body, 'undone') WHERE n = 0")
			root.runJob("RESTORE USER '@_ana' FROM STORAGE @ PATH 'ana'")
			verify()
			ana.expect("2", "SELECT n FROM @.answers WHERE title = 'm2'")
			ana.exec("INSERT INTO @.answers (title, tag) VALUES ('a', '€10'), ('b', '€15')")
			ana.refuses("DUPLICATE_KEY", "INSERT INTO @.answers (title, tag) VALUES ('c', '€100')")
		},
	}
}
