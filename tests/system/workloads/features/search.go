package features

import (
	"fmt"
	"slices"
	"strings"
)

// search checks a full-text index on a table with long primary keys, whose postings have a digest
// instead of the key. The keys differ only at their end, and some are short.
func search(root *actor) script {
	ana := root.newUser("ana")
	root.exec("CREATE TABLE @.pages (id VARCHAR(500) PRIMARY KEY, n INT, body TEXT)")
	root.once("CREATE FULLTEXT INDEX words ON @.pages (body) WITH (language = 'none')")

	vocabulary := []string{"red", "green", "blue", "black"}
	var pages [5][]string // the words of each row; nil if it doesn't exist
	key := func(n int) string { return fmt.Sprint(strings.Repeat("k", 100*n), n) }
	put := func(n int, words ...string) {
		ana.exec("REPLACE INTO @.pages VALUES ('%s', %d, '%s')", key(n), n, strings.Join(words, " "))
		pages[n] = words
	}
	for n := range pages {
		put(n, vocabulary[n%len(vocabulary)])
	}
	const find = "SELECT n FROM @.pages WHERE MATCH (body) AGAINST ('%s') ORDER BY n"
	pagesWith := func(word string) string {
		var found []string
		for n, words := range pages {
			if slices.Contains(words, word) {
				found = append(found, fmt.Sprint(n))
			}
		}
		return strings.Join(found, ", ")
	}
	verify := func() {
		for _, word := range vocabulary {
			ana.expect(pagesWith(word), find, word)
		}
	}
	random := root.client.Rand
	return script{
		during: func() {
			n, word := random.IntN(len(pages)), vocabulary[random.IntN(len(vocabulary))]
			switch kind := random.IntN(4); {
			case pages[n] == nil || kind == 0:
				put(n, word)
			case kind == 1:
				ana.exec("DELETE FROM @.pages WHERE id = '%s'", key(n))
				pages[n] = nil
			default:
				ana.exec("UPDATE @.pages SET body = CONCAT(body, ' %s') WHERE id = '%s'", word, key(n))
				pages[n] = append(pages[n], word)
			}
			ana.returns(pagesWith(word), find, word)
		},
		after: verify,
		last: func() {
			put(len(pages)-1, vocabulary...)
			verify()
			if !root.hasLocalStorage() {
				return
			}
			root.createStorage("@")
			root.runJob("FLUSH TABLE @.pages")
			root.runJob("BACKUP USER '@_ana' TO STORAGE @ PATH 'ana'")
			ana.exec("UPDATE @.pages SET body = 'black'")
			root.runJob("RESTORE USER '@_ana' FROM STORAGE @ PATH 'ana'")
			verify()
		},
	}
}
