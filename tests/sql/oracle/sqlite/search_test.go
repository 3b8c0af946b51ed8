package sqlite_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/tests/e2e/demo"
)

// The rankings can't be equal: FTS5 has the first Porter stemmer, and splits at every apostrophe.
// Without the whole file of messages, the test uses the sample in the repository.
func TestSearch_RanksLikeFTS5_packages(t *testing.T) {
	path, _ := demo.Find("../../../..")
	messages, err := demo.Read(path)
	if err != nil {
		t.Fatal(err)
	}
	tr := newTrial(t)
	tr.loadMessages(messages)
	for _, kind := range []struct {
		name              string
		words, minLetters int
		all               bool
	}{
		{"one word", 1, 4, false}, {"three words", 3, 4, false}, {"a sentence", 8, 1, false}, {"both of two words", 2, 4, true},
	} {
		searches := demo.Searches(messages, 50, kind.words, kind.minLetters)
		agreement := 0.0
		for _, words := range searches {
			own, other := "AGAINST ('"+strings.Join(words, " ")+"')", `"`+strings.Join(words, `" OR "`)+`"`
			if kind.all {
				own, other = "AGAINST ('+"+strings.Join(words, " +")+"' IN BOOLEAN MODE)", strings.ReplaceAll(other, " OR ", " AND ")
			}
			got, err := tr.own.Query(t.Context(), alice, "SELECT id FROM o.messages WHERE MATCH (content) "+own+
				" ORDER BY MATCH (content) "+own+" DESC, id LIMIT 10")
			if err != nil {
				t.Fatal(err)
			}
			want := tr.topOfFTS5(other)
			for _, row := range got.Rows {
				if slices.Contains(want, row[0].Int()) {
					agreement += 10 / float64(len(want)*len(searches))
				}
			}
		}
		t.Logf("%s: %.2f of the top 10 agree, in %d searches of %d messages", kind.name, agreement, len(searches), len(messages))
		if agreement < 8 {
			t.Errorf("%s: want at least 8", kind.name)
		}
	}
}

func (tr *trial) loadMessages(messages []demo.Message) {
	tr.setUp("CREATE NAMESPACE o")
	tr.setUp("CREATE TABLE o.messages (id BIGINT PRIMARY KEY, content TEXT)")
	tr.setUp("CREATE FULLTEXT INDEX words ON o.messages (content) WITH (tokenizer = 1)") // it splits words as FTS5 does
	if _, err := tr.other.Exec("CREATE VIRTUAL TABLE messages USING fts5(content, tokenize = 'porter unicode61')"); err != nil {
		tr.t.Fatal(err)
	}
	for batch := range slices.Chunk(messages, 200) {
		var params []any
		for _, m := range batch {
			params = append(params, m.ID, m.Content)
		}
		values := " VALUES (?, ?)" + strings.Repeat(", (?, ?)", len(batch)-1)
		if _, err := tr.own.Query(tr.t.Context(), alice, "INSERT INTO o.messages"+values, params...); err != nil {
			tr.t.Fatal(err)
		}
		if _, err := tr.other.Exec("INSERT INTO messages (rowid, content)"+values, params...); err != nil {
			tr.t.Fatal(err)
		}
	}
}

func (tr *trial) topOfFTS5(query string) (ids []int64) {
	rows, err := tr.other.Query("SELECT rowid FROM messages WHERE messages MATCH ? ORDER BY bm25(messages), rowid LIMIT 10", query)
	if err != nil {
		tr.t.Fatal(err)
	}
	defer rows.Close()
	for rows.Next() {
		var id int64
		if err := rows.Scan(&id); err != nil {
			tr.t.Fatal(err)
		}
		ids = append(ids, id)
	}
	if err := rows.Err(); err != nil {
		tr.t.Fatal(err)
	}
	return ids
}
