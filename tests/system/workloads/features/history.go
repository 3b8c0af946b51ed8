package features

import (
	"crypto/rand"
	"fmt"
	"maps"
	"reflect"
	"strings"
	"time"

	"github.com/kalamdb/kalamdb-go/tests/system/harness"
)

// The sizes are small enough for turns to meet each other's rows.
const (
	historyGroups = 3
	historyRows   = 3 // of each table and owner
)

// historyTest is a user's turns of labelled writes and undos, beside a model of them.
type historyTest struct {
	*historyModel
	root, ana, ben *actor

	tables []string // for ana; those of the groups come last
	past   []pastRows
	names  int // of labels and texts so far
}

// pastRows are all rows at a moment.
type pastRows struct {
	at   string
	rows rowTexts
}

func (p pastRows) clause() string { return "AS OF TIMESTAMP '" + p.at + "'" }

// history checks AS OF, SHOW CHANGES, dry runs and undos against a model. A label spans requests,
// two tables, the user's own rows and those of groups, which are spread over the shards.
func history(root *actor) script {
	h := &historyTest{historyModel: newHistoryModel(), root: root,
		ana: root.newUser("ana"), ben: root.newUser("ben")}
	owners := []string{"@"}
	for i := range historyGroups {
		root.exec("CREATE GROUP '@_g%d'", i)
		root.exec("ALTER GROUP '@_g%d' ADD MEMBER '@_ana' ROLE admin", i)
		root.exec("ALTER GROUP '@_g%d' ADD MEMBER '@_ben'", i)
		owners = append(owners, fmt.Sprint("@.@_g", i))
	}
	for _, owner := range owners {
		h.tables = append(h.tables, root.expand("%s.notes", owner), root.expand("%s.tasks", owner))
	}
	root.exec("CREATE TABLE @.notes (id INT PRIMARY KEY, body TEXT) WITH (HISTORY = '30d')")
	root.exec("CREATE TABLE @.tasks (id INT PRIMARY KEY, body TEXT, INDEX (body(8)))")
	root.exec("ALTER TABLE @.tasks SET (HISTORY = '30d')")
	return script{before: h.before, during: h.during, after: h.after, last: h.last}
}

func (h *historyTest) random(n int) int { return h.root.client.Rand.IntN(n) }

func (h *historyTest) newName(prefix string) string {
	h.names++
	return fmt.Sprint(prefix, h.names, ".") // no text begins with another, which would be an append
}

// before leaves labels whose rows are cold and have an older definition.
func (h *historyTest) before() {
	for _, p := range []protocol{overHTTP, overSocket, overMySQL} {
		h.writeTurn(p)
		h.undo(p, h.turns[len(h.turns)-1])
		h.undo(p, h.turns[len(h.turns)-1]) // which is a redo
	}
	h.editAsBen()
	if h.root.hasLocalStorage() {
		h.root.runJob("FLUSH ALL IN @")
	}
	h.root.once("ALTER TABLE @.notes ADD COLUMN c%d INT DEFAULT %[1]d", h.root.phase)
}

func (h *historyTest) during() {
	switch p := protocol(h.random(2)); h.random(5) {
	case 0:
		h.editAsBen()
	case 1, 2:
		h.writeTurn(p)
	default:
		h.undo(p, h.turns[max(len(h.turns)-1-h.random(6), 0)])
	}
	h.checkRandomPast(h.ana)
	h.checkPastOfAllOwners(h.root)
}

func (h *historyTest) after() {
	for _, n := range h.root.env.Members() {
		h.checkRandomPast(h.ana.at(n))
		h.checkPastOfAllOwners(h.root.at(n))
		h.ana.at(n).showsChanges("@_ana", h.turns[h.random(len(h.turns))])
	}
	for _, p := range []protocol{overHTTP, overSocket, overMySQL} {
		h.undo(p, h.turns[h.random(len(h.turns))])
	}
}

func (h *historyTest) last() {
	root, own := h.root, h.tables[0]
	if root.hasLocalStorage() {
		root.runJob("COMPACT TABLE @.notes")
	}
	if root.hasLocalStorage() { // a copy has rows, but no history
		root.createStorage("@")
		root.runJob("BACKUP NAMESPACE @ TO STORAGE @ PATH 'all'")
		root.runJob("RESTORE NAMESPACE @ AS @_copy FROM STORAGE @ PATH 'all'")
		h.ana.returns(h.rows.in(own), "SELECT id, body FROM @_copy.notes ORDER BY id")
		h.ana.returns("", "SHOW CHANGES IN @_copy.notes")
		if len(h.past) > 0 {
			h.ana.refuses("VALUE_OUT_OF_RANGE", "SELECT * FROM @_copy.notes %s", h.past[0].clause())
		}
	}
	if len(root.env.Members()) <= harness.Replicas { // with more, an erasure takes up to a minute
		root.runJob("ERASE USER '@_ben'")
	}
	h.checkPast()
	if root.hasLocalStorage() {
		root.once("DROP NAMESPACE @ CASCADE")
		root.runJob("RESTORE NAMESPACE @ FROM STORAGE @ PATH 'all'")
		h.checkPast()
	}
	h.undo(overHTTP, h.turns[len(h.turns)-1])
	h.repairAllOwners()
}

func (h *historyTest) checkPastOfAllOwners(dba *actor) {
	if len(h.past) > 0 {
		h.checkAllOwners(dba, h.past[h.random(len(h.past))])
	}
}

func (h *historyTest) checkAllOwners(dba *actor, p pastRows) {
	var want []string
	for i := 0; i < len(h.tables); i += 2 { // the notes, in the order of their owners
		if rows := p.rows.in(h.tables[i]); rows != "" {
			want = append(want, rows)
		}
	}
	dba.returns(strings.Join(want, ", "), "SELECT id, body FROM @.*.notes %s ORDER BY _owner, id",
		p.clause())
}

// repairAllOwners takes back a wrong UPDATE and a wrong DELETE, with one statement each.
func (h *historyTest) repairAllOwners() {
	if len(h.past) == 0 {
		return
	}
	root, before := h.root, h.past[len(h.past)-1].clause()
	root.runJob("UPDATE @.*.notes SET body = 'oops'")
	root.runJob("DELETE FROM @.*.tasks")
	root.runJob("UPDATE @.*.notes n JOIN @.*.notes %s o USING (_owner, id) SET n.body = o.body",
		before)
	root.runJob("INSERT IGNORE INTO @.*.tasks SELECT * FROM @.*.tasks %s", before)
	h.checkRows(h.ana, h.rows, "")
}

func (h *historyTest) checkPast() {
	for _, p := range h.past {
		h.checkRows(h.ana, p.rows, p.clause())
	}
}

// checkRows compares all tables with the model, in one query.
func (h *historyTest) checkRows(a *actor, rows rowTexts, asOf string) {
	var queries, want []string
	for i, table := range h.tables {
		queries = append(queries, fmt.Sprintf("SELECT %d AS t, id, body FROM %s %s", i, table, asOf))
		for id := range historyRows {
			if text := rows[rowKey{table, id}]; text != "" {
				want = append(want, row(i, id, text))
			}
		}
	}
	a.returns(strings.Join(want, ", "), "%s ORDER BY t, id", strings.Join(queries, " UNION ALL "))
}

func (h *historyTest) checkRandomPast(a *actor) {
	if len(h.past) > 0 {
		p := h.past[h.random(len(h.past))]
		h.checkRows(a, p.rows, p.clause())
	}
}

// markPast records the rows at a millisecond between the author's last write and the next write.
// It waits if the server's commit times are ahead of this machine's clock. With the
// fault clock, nodes disagree, and there may be no such millisecond.
func (h *historyTest) markPast(author *actor, label string) {
	if h.root.env.Has(harness.Clock) {
		return
	}
	at := time.Now().UTC().Truncate(time.Millisecond).Add(time.Millisecond)
	for _, text := range author.exec("SHOW CHANGES LABEL '%s' LIMIT 1", label).column("changed_at") {
		changed, err := time.Parse(time.RFC3339Nano, text)
		if h.root.check(err); changed.After(at) {
			at = changed
		}
	}
	time.Sleep(time.Until(at.Add(time.Millisecond)))
	h.past = append(h.past, pastRows{at.Format(time.RFC3339Nano), maps.Clone(h.rows)})
}

func (h *historyTest) randomChange(tables []string) rowChange {
	key := rowKey{tables[h.random(len(tables))], h.random(historyRows)}
	if h.rows[key] != "" && h.random(3) == 0 {
		return rowChange{key, h.rows[key], ""}
	}
	return rowChange{key, h.rows[key], h.newName("t")}
}

// editAsBen changes a row of a group, which makes it a conflict.
func (h *historyTest) editAsBen() {
	c, label := h.randomChange(h.tables[2:]), h.newName("edit-")
	edit := labelledRequest{SQL: c.statement(), RequestID: rand.Text(), Label: label}
	if r := h.ben.submit(overHTTP, edit); r.Error != nil {
		h.ben.failf("%s: %v", edit.SQL, r.Error)
	}
	h.apply(nil, c)
	h.markPast(h.ben, label)
}

// writeTurn sends a transaction, a single statement and perhaps a streamed text, with one label.
func (h *historyTest) writeTurn(p protocol) {
	turn := &labelledTurn{label: h.newName("turn-")}
	for _, size := range []int{3, 1} {
		var changes []rowChange
		var statements []string
		for seen := map[rowKey]bool{}; len(changes) < size; {
			if c := h.randomChange(h.tables); !seen[c.rowKey] {
				changes, statements = append(changes, c), append(statements, c.statement())
				seen[c.rowKey] = true
			}
		}
		h.request(p, turn.label, strings.Join(statements, "; "), changes)
		h.apply(turn, changes...)
		h.markPast(h.ana, turn.label)
	}
	if c := turn.changes[len(turn.changes)-1]; c.after != "" && h.random(2) == 0 {
		h.stream(p, turn, c.rowKey)
	}
	h.finishTurn(turn)
}

// stream appends pieces to a text. They count as one change, but AS OF has each of them.
func (h *historyTest) stream(p protocol, turn *labelledTurn, key rowKey) {
	start := h.rows[key]
	for range 3 {
		piece := h.newName("p")
		h.request(p, turn.label, fmt.Sprintf("UPDATE %s SET body = CONCAT(body, '%s') WHERE id = %d",
			key.table, piece, key.id), []rowChange{{key, h.rows[key], h.rows[key] + piece}})
		h.rows[key] += piece
		h.markPast(h.ana, turn.label)
	}
	for _, during := range h.past[max(len(h.past)-4, 0):] {
		h.checkAllOwners(h.root, during)
	}
	h.apply(turn, rowChange{key, start, h.rows[key]})
}

func (h *historyTest) undo(p protocol, old *labelledTurn) {
	changes, conflicts := h.planUndo(old)
	turn := &labelledTurn{label: h.newName("undo-")}
	sql := "UNDO CHANGES LABEL '" + old.label + "'"
	if conflicts > 0 {
		refused := h.ana.submit(min(p, overSocket), labelledRequest{SQL: sql, RequestID: rand.Text()})
		if refused.Error == nil || refused.Error.Code != "UNDO_CONFLICT" {
			h.ana.failf("%s has %d conflicts, but got %v", sql, conflicts, refused.Error)
		}
		sql += " SKIP CONFLICTS"
		h.root.env.Count("features: undos with conflicts", 1)
	}
	if r := h.request(p, turn.label, sql, changes); p != overMySQL {
		want := row(turn.label, len(changes), conflicts)
		if len(changes) == 0 { // there is nothing to redo
			want = row("NULL", 0, conflicts)
		}
		if got := (result{Result: r.Results[0]}).text(); !strings.HasPrefix(got, want+" ") {
			h.ana.failf("%s: got %s, want %s", sql, got, want)
		}
	}
	h.root.env.Count("features: undone rows", len(changes))
	h.apply(turn, changes...)
	h.markPast(h.ana, turn.label)
	h.finishTurn(turn)
}

func (h *historyTest) finishTurn(turn *labelledTurn) {
	h.checkRows(h.ana, h.rows, "")
	h.ana.showsChanges("@_ana", turn)
}

// request runs statements as one transaction, which must make the given changes. If the protocol
// allows it, a dry run comes first and a repetition afterwards, all with the same request id.
func (h *historyTest) request(p protocol, label, sql string, changes []rowChange) labelledResponse {
	whole := sql
	if strings.Contains(sql, "; ") {
		whole = "BEGIN; " + sql + "; COMMIT"
	}
	if p == overMySQL {
		h.ana.execOverMySQL("@_ana", label, whole)
		return labelledResponse{}
	}
	id := rand.Text()
	send := func(sql string, dryRun bool) labelledResponse {
		r := h.ana.submit(p, labelledRequest{SQL: sql, RequestID: id, Label: label, DryRun: dryRun})
		if r.Error != nil || len(r.Results) == 0 {
			h.ana.failf("%s, with dry_run %v: %d results, %v", sql, dryRun, len(r.Results), r.Error)
		}
		return r
	}
	h.ana.compareChanges("the dry run of "+sql, send(sql, true).Changes, changes)
	first := send(whole, false)
	if again := send(whole, false); !reflect.DeepEqual(again.Results[0].Rows, first.Results[0].Rows) {
		h.ana.failf("%s: got %v, but its repetition %v", sql, first.Results, again.Results)
	}
	return first
}
