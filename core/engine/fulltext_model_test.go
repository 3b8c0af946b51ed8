package engine_test

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/internal/enginetest"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/internal/text/textblock"
	"github.com/kalamdb/kalamdb-go/internal/text/textsearch"
)

// notesModel is one owner's rows of chat.notes: a title and a body by id.
type notesModel map[int][2]string

// sampleRows is the documented number of rows up to which the statistics are exact.
const sampleRows = 1024

// statistics returns those of the documents. Counts above limit are estimated from a sample.
func statistics(q *textsearch.Query, docs map[int]*textsearch.Document, limit int) textsearch.Stats {
	hashes := map[int]uint64{}
	for id := range docs {
		hashes[id] = textblock.Hash(value.AppendKey(nil, value.NewInt(value.Int32, int64(id))))
	}
	ids := slices.SortedFunc(maps.Keys(docs), func(a, b int) int { return cmp.Compare(hashes[a], hashes[b]) })
	stats := textsearch.Stats{Docs: int64(len(ids))}
	for i, term := range q.Terms {
		with := slices.DeleteFunc(slices.Clone(ids), func(id int) bool { return docs[id].Freqs[i] == 0 })
		n := len(with)
		if n > limit && !term.Prefix {
			n = max(limit+1, int(float64(limit)*0x1p16/(float64(hashes[with[limit]]>>48)+0.5)))
		}
		stats.DocFreqs = append(stats.DocFreqs, int64(n))
	}
	for _, id := range ids[:min(len(ids), limit)] {
		stats.Tokens += int64(docs[id].Length)
	}
	if len(ids) > limit {
		rows := float64(limit) * 0x1p64 / float64(hashes[ids[limit]])
		rows = max(rows, float64(slices.Max(append([]int64{int64(limit + 1)}, stats.DocFreqs...))))
		stats.Docs, stats.Tokens = int64(rows), int64(rows*float64(stats.Tokens)/float64(limit))
	}
	return stats
}

// scores computes the scores of the matching rows without an index.
func (m notesModel) scores(t *testing.T, text string, boolean bool, sample int) map[int]float64 {
	t.Helper()
	analyzer, err := textsearch.For("")
	if err != nil {
		t.Fatal(err)
	}
	q := analyzer.Natural(text)
	if boolean {
		if q, err = analyzer.Boolean(text); err != nil {
			t.Fatal(err)
		}
	}
	docs := map[int]*textsearch.Document{}
	for id, texts := range m {
		docs[id] = new(textsearch.Document)
		q.Read(docs[id], texts[:]...)
	}
	scorer, scores := q.Scorer(statistics(q, docs, sample)), map[int]float64{}
	for id, doc := range docs {
		if score := scorer.ScoreDocument(doc); score > 0 {
			scores[id] = score
		}
	}
	return scores
}

// searchRun applies random operations to the engine and to a model of each user's rows.
type searchRun struct {
	*searchBench
	rand    *rand.Rand
	clients [2]*enginetest.Client
	models  [2]notesModel
	skewed  bool // a few words are very common, and many are rare
}

func (r *searchRun) word() string {
	if r.skewed && r.rand.IntN(5) > 0 {
		return fmt.Sprint("w", int(math.Pow(60, r.rand.Float64()*r.rand.Float64())))
	}
	words := strings.Fields("run runs running runner cat cats dog the of Café cafe walk walked 東京 京都 ing")
	return words[r.rand.IntN(len(words))]
}

func (r *searchRun) text() string {
	words := make([]string, r.rand.IntN(7))
	if r.skewed {
		words = make([]string, r.rand.IntN(14))
	}
	for i := range words {
		words[i] = r.word()
	}
	return strings.Join(words, " ")
}

func (r *searchRun) connect() {
	r.clients = [2]*enginetest.Client{r.Client(alice), r.Client(bob)}
}

func (r *searchRun) write(user int) {
	c, m, id := r.clients[user], r.models[user], r.rand.IntN(25)
	texts, exists := m[id]
	update := func(set string) { c.OK("", fmt.Sprintf("UPDATE chat.notes SET %s WHERE id = %d", set, id)) }
	switch op := r.rand.IntN(10); {
	case !exists || op == 0:
		texts = [2]string{r.text(), r.text()}
		c.OK("", fmt.Sprintf("REPLACE INTO chat.notes (id, title, body) VALUES (%d, NULLIF('%s', ''), '%s')", id, texts[0], texts[1]))
	case op == 1:
		c.OK("", fmt.Sprint("DELETE FROM chat.notes WHERE id = ", id))
		delete(m, id)
		return
	case op == 2:
		update("n = n + 1")
	case op == 3:
		texts[0] = r.text()
		update("title = '" + texts[0] + "'")
	case op == 4:
		texts[1] = r.text()
		update("body = '" + texts[1] + "'")
	default: // without a space, the piece changes the last word
		piece := []string{"", " "}[r.rand.IntN(2)] + r.word()
		texts[1] += piece
		update("body = CONCAT(body, '" + piece + "')" + []string{"", "", ", n = n + 1"}[r.rand.IntN(3)])
	}
	m[id] = texts
}

// transaction lets the settler run between the writes and their commit.
func (r *searchRun) transaction(user int) {
	before := maps.Clone(r.models[user])
	r.clients[user].OK("", "BEGIN")
	for range 1 + r.rand.IntN(12) {
		r.write(user)
	}
	r.search(user)
	if r.rand.IntN(2) == 0 {
		r.settle()
	}
	if r.rand.IntN(4) == 0 {
		r.clients[user].OK("", "ROLLBACK")
		r.models[user] = before
	} else {
		r.clients[user].OK("", "COMMIT")
	}
}

func (r *searchRun) search(user int) {
	text, mode := r.text(), ""
	if r.rand.IntN(2) == 0 && (!r.skewed || r.rand.IntN(2) == 0) {
		forms := []string{"+%s %s", "%s -%s", `"%s %s"`, "%.3s* %s", "+%.2s* +(%s cat)"}
		text, mode = fmt.Sprintf(forms[r.rand.IntN(len(forms))], r.word(), r.word()), " IN BOOLEAN MODE"
	}
	m, match := r.models[user], "MATCH (body, title) AGAINST ('"+text+"'"+mode+")"
	scores := m.scores(r.T, text, mode != "", sampleRows)
	all, found := slices.Sorted(maps.Keys(m)), slices.Sorted(maps.Keys(scores))
	best := func(ids []int) []int {
		return slices.SortedStableFunc(slices.Values(ids), func(a, b int) int { return cmp.Compare(scores[b], scores[a]) })
	}
	first := func(n int, ids []int) []int { return ids[:min(n, len(ids))] }
	backward := slices.Clone(found)
	slices.Reverse(backward)
	everyThird := slices.DeleteFunc(slices.Clone(found), func(id int) bool { return id%3 != 0 })
	for _, c := range []struct {
		clauses string
		want    []int
	}{
		{"", all},
		{"WHERE " + match, found},
		{"WHERE " + match + " ORDER BY id DESC LIMIT 3", first(3, backward)},
		{"WHERE " + match + " > 0 ORDER BY score DESC LIMIT 4", first(4, best(found))},
		{"ORDER BY " + match + " DESC, id LIMIT 12", first(12, best(all))},
		{"WHERE " + match + " ORDER BY score DESC LIMIT 100", first(100, best(found))},
		{"WHERE " + match + " ORDER BY score DESC LIMIT 9000", best(found)},
		{"WHERE " + match + " AND id % 3 = 0 ORDER BY score DESC LIMIT 2", first(2, best(everyThird))},
	} {
		sql := "SELECT id, " + match + " AS score, LENGTH(body) FROM chat.notes " + c.clauses
		got, err := r.clients[user].Send(sql)
		rows := strings.FieldsFunc(got, func(r rune) bool { return r == ',' })
		if err != nil || !slices.EqualFunc(rows, c.want, func(row string, id int) bool {
			cells := strings.Fields(row)
			score, err := strconv.ParseFloat(cells[1], 64)
			return err == nil && cells[0] == strconv.Itoa(id) && math.Abs(score-scores[id]) < 1e-9 && cells[2] == strconv.Itoa(len(m[id][1]))
		}) {
			r.T.Fatalf("%s: %.2000s, %v; want the rows %v with the scores %.2000s", sql, got, err, first(100, c.want), fmt.Sprint(scores))
		}
	}
}

func (r *searchRun) maintain() {
	switch r.rand.IntN(10) {
	case 0, 1, 2:
		r.settle()
	case 8, 9:
		r.pack()
	case 3, 4:
		r.MoveRows("notes", "alice", false)
	case 5:
		for _, c := range r.clients {
			c.Session.Close()
		}
		r.Close()
		r.Open()
		r.connect()
	case 6:
		r.Run(root, "DROP INDEX words ON chat.notes")
		r.Run(root, "ALTER TABLE chat.notes ADD FULLTEXT words (title, body)")
	case 7:
		r.Run(root, "ALTER TABLE chat.notes ADD COLUMN extra INT, ADD INDEX extra (extra)") // copies the table
		r.Run(root, "ALTER TABLE chat.notes DROP INDEX extra, DROP COLUMN extra")
	}
	r.wantSound("chat.notes")
}

func TestFullText_agreesWithModel(t *testing.T) {
	t.Parallel()
	for seed := range uint64(6) { // two each with a loose, a packed and a converted index
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			t.Parallel()
			b := openSearch(t, notesWithTitle, engine.Options{}, []string{loose, packed, loose}[seed%3])
			r := &searchRun{searchBench: b, rand: rand.New(rand.NewPCG(seed, 1)), models: [2]notesModel{{}, {}}}
			r.connect()
			for step := 0; step < 400 && !t.Failed(); step++ {
				switch user, op := r.rand.IntN(4)/3, r.rand.IntN(20); {
				case step == 200 && seed%3 == 2:
					r.upgrade()
				case op < 11:
					r.write(user)
				case op < 13:
					r.transaction(user)
				case op < 18:
					r.search(user)
				default:
					r.maintain()
				}
				r.move(time.Millisecond)
			}
			r.settle()
			r.Run(alice, "DELETE FROM chat.notes")
			r.Run(bob, "DELETE FROM chat.notes")
			r.wantSound("chat.notes")
		})
	}
}

// A large owner has words whose postings a search for the best rows does not read.
func TestFullText_agreesWithModelForCommonWords(t *testing.T) {
	inEachFormat(t, func(t *testing.T, format string) { testFullTextAgreesWithModelForCommonWords(t, true, format) })
}

func TestFullText_agreesWithModelForCommonWords_system(t *testing.T) {
	testkit.SkipIfShort(t)
	inEachFormat(t, func(t *testing.T, format string) { testFullTextAgreesWithModelForCommonWords(t, false, format) })
}

func testFullTextAgreesWithModelForCommonWords(t *testing.T, small bool, format string) {
	t.Parallel()
	b := openSearch(t, notesWithTitle, engine.Options{}, format)
	r := &searchRun{searchBench: b, rand: rand.New(rand.NewPCG(2, 1)), models: [2]notesModel{{}, {}}, skewed: true}
	r.connect()
	var rows []string
	count, steps := 5000, 40
	if small {
		count, steps = 1000, 10
	}
	for id := range count {
		r.models[0][id] = [2]string{"", r.text()}
		rows = append(rows, fmt.Sprintf("(%d, '%s')", id, r.models[0][id][1]))
	}
	for ; len(rows) > 0; rows = rows[(len(rows)*2+2)/3:] { // makes segments of several sizes
		r.pack()
		r.Run(alice, "INSERT INTO chat.notes (id, body) VALUES "+strings.Join(rows[:(len(rows)*2+2)/3], ", "))
	}
	for step := range steps {
		if step == steps/4 { // gives most rows recent entries
			r.Run(alice, "UPDATE chat.notes SET title = 'w1' WHERE id % 3 > 0")
			for id, texts := range r.models[0] {
				if id%3 > 0 {
					r.models[0][id] = [2]string{"w1", texts[1]}
				}
			}
		} else if step == steps/2 {
			r.pack()
		} else if step == steps*4/5 && format == loose {
			r.upgrade()
		}
		switch r.write(0); {
		case step == steps*3/4:
			r.MoveRows("notes", "alice", false)
		case step%10 == 9:
			r.transaction(0)
		default:
			r.search(0)
		}
	}
	r.wantSound("chat.notes")
}

// With many rows the statistics come from a sample, which must not depend on what is indexed yet.
func TestFullText_estimatesStatistics(t *testing.T) {
	t.Parallel()
	r := &searchRun{searchBench: openNotes(t), rand: rand.New(rand.NewPCG(1, 1))}
	m, rows := notesModel{}, []string(nil)
	for id := range 4000 {
		m[id] = [2]string{"", "x " + r.text()}
		rows = append(rows, fmt.Sprintf("(%d, '%s')", id, m[id][1]))
	}
	r.Run(alice, "INSERT INTO chat.notes (id, body) VALUES "+strings.Join(rows, ", "))
	r.pack()
	const (
		extend = "UPDATE chat.notes SET body = CONCAT(body, ' zebra dog') WHERE id < 300"
		search = "SELECT id, MATCH (title, body) AGAINST ('zebra dog x') s FROM chat.notes ORDER BY s DESC LIMIT 20"
	)
	for id := range 300 {
		m[id] = [2]string{"", m[id][1] + " zebra dog"}
	}
	c := r.Client(alice)
	uncommitted, err := c.Send("BEGIN; " + extend + "; " + search + "; COMMIT")
	if err != nil {
		t.Fatal(err)
	}
	c.OK(uncommitted, search)
	r.settle()
	c.OK(uncommitted, search)
	exact := m.scores(t, "zebra dog x", false, len(m))
	for _, row := range r.Run(alice, search).Rows {
		if got, want := row[1].Float(), exact[int(row[0].Int())]; math.Abs(got/want-1) > 0.06 {
			t.Errorf("row %s has the score %v, want about %v", row[0].Text(), got, want)
		}
	}
}
