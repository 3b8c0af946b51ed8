package olddata_test

import (
	"fmt"

	"github.com/kalamdb/kalamdb-go/internal/testkit"
)

// answersOf05 asks about the features that release 0.5 added.
func answersOf05(s *server) string {
	r := &transcript{server: s}
	r.packedIndex()
	r.strictNamespace()
	r.approvalAndUsage()
	r.addressAndTableCopy()
	r.backupWithHistory()
	return r.text
}

func (r *transcript) packedIndex() {
	r.section("a packed full-text index over hot and cold rows")
	for _, word := range []string{"common", "seventh", "strasse", "word700", "rewritten"} {
		r.countMatches(word)
	}
	const score = "MATCH (body) AGAINST ('seventh hundredth word49')"
	r.sql("SELECT id FROM five.words WHERE " + score + " ORDER BY " + score + " DESC, id LIMIT 3")
	r.checkTables("five.words", "five.tasks", "five.turns")
}

func (r *transcript) strictNamespace() {
	r.section("a STRICT namespace")
	r.gus("INSERT INTO five.lists VALUES (2, 'HOME')")
	r.gus("INSERT INTO five.tasks VALUES ('orphan', 9)")
	testkit.Must(r.t, r.root,
		"CREATE TABLE five.more (id INT PRIMARY KEY, list INT, FOREIGN KEY (list) REFERENCES five.lists (id))")
	r.gus("INSERT INTO five.more VALUES (1, 9)")
}

func (r *transcript) approvalAndUsage() {
	r.section("parts, and a call that waits for approval")
	r.gus("SELECT id, answer, JSON_EXTRACT(parts, '$[*].state') AS states FROM five.turns ORDER BY id")
	approval := r.field("id", r.ask("SELECT JSON_UNQUOTE(JSON_EXTRACT(JSON_EXTRACT(parts, '$[*].approval.id'), '$[0]')) AS id "+
		"FROM five.turns WHERE id = 2", "--as", "gus"))
	r.add(match("ERROR.*", r.loggedInAsGus("APPROVE TOOL CALL '"+approval+"'")))
	r.awaitTasks("SUM(title = 'milk') = 0")

	r.section("a model's cap and usage, which is kept for 100 days")
	r.add(match(`"daily_tokens":"?[0-9]+`, r.ask("SHOW MODELS")))
	r.add(r.askIfYounger(99, `{"counted":true}`,
		"SELECT SUM(input_tokens) >= 60 AS counted FROM system.model_usage WHERE model = 'capped' AND user_id = 'gus'"))
}

func (r *transcript) addressAndTableCopy() {
	r.section("a vouched address, and a table's copy")
	r.sql("SELECT email, email_verified FROM system.users WHERE id = 'gus'")
	r.sql("SELECT title FROM five.*.tasks_copy ORDER BY title")
	r.add(r.loggedInAsGus("SELECT title FROM five.tasks_copy"))
}

func (r *transcript) backupWithHistory() {
	r.section("a backup with history and pending work")
	testkit.Must(r.t, r.root, "DROP NAMESPACE five CASCADE")
	r.job("RESTORE NAMESPACE five FROM STORAGE local PATH 'five'")
	r.add(match(`"undone":[0-9"]*`, r.ask("UNDO CHANGES LABEL 'mine'", "--as", "gus")))
	r.add(match("ERROR.*", r.ask("UPDATE five.lists SET name = 'go'", "--as", "gus")))
	r.awaitTasks("SUM(title = 'after the wait') = 1")
	r.countMatches("seventh")
}

func (r *transcript) gus(sql string) { r.sql(sql, "--as", "gus") }

func (r *transcript) loggedInAsGus(sql string) string {
	return r.shell("Some-pass-3141", "-u", "gus", "-c", sql)
}

func (r *transcript) countMatches(word string) {
	r.sql(fmt.Sprintf("SELECT COUNT(*) AS n, SUM(id) AS ids FROM five.words WHERE MATCH (body) AGAINST ('%s')", word))
}

func (r *transcript) awaitTasks(condition string) {
	r.awaitRows(`SELECT GROUP_CONCAT(title ORDER BY title) AS tasks FROM five."gus".tasks HAVING ` + condition)
}
