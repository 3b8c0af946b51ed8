package engine_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/internal/enginetest"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
)

// remoteOwner returns a user, the node that holds their rows, and another node.
func (ns *nodes) remoteOwner() (owner engine.Identity, holder, other ident.NodeID) {
	holder = ns.leader(1)
	return ns.onDifferentShards()[0], holder, holder%3 + 1
}

// A row that is written from another node never refers to a file that is missing.
func testClusterFileColumnsOnOtherNodes(t *testing.T, ns *nodes) {
	ns.addPeople()
	owner, holder, other := ns.remoteOwner()
	in := strings.NewReplacer("@", `app."`+string(owner.Caller)+`".`).Replace
	ns.must(1, root, "CREATE TABLE app.notes (id INT PRIMARY KEY, f FILE)")
	ns.must(1, root, "CREATE PROCEDURE app.keep(n INT, file TEXT) DO (INSERT INTO notes VALUES (n, file))")
	ns.must(1, root, "GRANT EXECUTE ON PROCEDURE app.keep TO user")
	upload := func(name string) (id string) {
		uploadText(t, ns.open[holder], owner, name, "text of "+name)
		id = ns.must(holder, owner, "SELECT id FROM app.user_files WHERE name = '"+name+"'")
		return "'" + strings.Trim(id, "[ ]") + "'"
	}
	a, b, c, d := upload("a"), upload("b"), upload("c"), upload("d")
	dba, own := ns.socket(other, root), ns.socket(other, owner)

	dba.ok("", in(runHere+"BEGIN; INSERT INTO @notes VALUES (1, "+a+"); COMMIT"))
	call := runHere + "EXECUTE AS USER '" + string(owner.Caller) + "' (CALL app.keep"
	dba.ok("", call+"(2, "+b+"))")
	dba.refused(fault.FileNotFound, call+"(3, '00000000000000000000000000'))")
	for _, id := range []string{a, b} {
		dba.refused(fault.InUse, in(runHere+"DELETE FROM @user_files WHERE id = "+id))
		ns.socket(holder, owner).refused(fault.InUse, "DELETE FROM app.user_files WHERE id = "+id)
	}

	// Of a reference and a deletion at once, the later commit fails.
	dba.ok("", in(runHere+"BEGIN; INSERT INTO @notes VALUES (3, "+c+")"))
	ns.must(holder, owner, "DELETE FROM app.user_files WHERE id = "+c)
	dba.refused(fault.TransactionConflict, "COMMIT")
	dba.ok("", in(runHere+"BEGIN; DELETE FROM @user_files WHERE id = "+d))
	ns.must(holder, owner, "INSERT INTO app.notes VALUES (4, "+d+")")
	dba.refused(fault.TransactionConflict, "COMMIT")

	// A transaction can't store a new file.
	e := ns.engine(other)
	file, err := e.Owners().AttachFile(t.Context(), root, "e", "", strings.NewReader("text of e"))
	noError(t, err)
	req := engine.Request{SQL: in("BEGIN; INSERT INTO @notes VALUES (5, FILE('f')); COMMIT"),
		Attached: map[string]string{"f": file.ID}}
	err = e.Execute(t.Context(), root, req, func(*engine.Result) error { return nil })
	if !fault.Is(err, fault.Unsupported) {
		t.Errorf("%s: %v, want a refusal", req.SQL, err)
	}

	own.ok("1 a,2 b,4 d", runHere+"SELECT n.id, f.name FROM app.notes n LEFT JOIN app.user_files f ON f.id = n.f ORDER BY n.id")
	for _, name := range []string{"a", "b", "d"} {
		wantDownload(t, ns.open[holder], owner, name, "text of "+name)
	}
}

// The leader indexes appended text soon, whichever node ran the statement.
func testClusterTextAppendedOnOtherNodes(t *testing.T, ns *nodes) {
	ns.addPeople()
	owner, holder, other := ns.remoteOwner()
	ns.must(1, root, "CREATE NAMESPACE chat")
	ns.must(1, root, "CREATE TABLE chat.notes (id INT PRIMARY KEY, body TEXT, FULLTEXT words (body))")
	ns.must(holder, owner, "INSERT INTO chat.notes VALUES (1, 'ele'), (2, 'cat')")
	// The owner's own session would continue on the holder.
	c, notes := ns.socket(other, root), `chat."`+string(owner.Caller)+`".notes`
	extend := "UPDATE " + notes + " SET body = CONCAT(body, '%s') WHERE id = %d"
	c.ok("", runHere+fmt.Sprintf(extend, "phant", 1))
	c.ok("", runHere+"BEGIN; "+fmt.Sprintf(extend, " zebra", 2)+"; COMMIT")
	search := func() {
		t.Helper()
		for word, want := range map[string]string{"elephant": "1", "zebra": "2", "ele": ""} {
			c.ok(want, runHere+"SELECT id FROM "+notes+" WHERE MATCH (body) AGAINST ('"+word+"')")
		}
	}
	search()
	stored := &searchBench{&bench{&enginetest.Fixture{T: t, DB: ns.engine(holder)}}, nil}
	testkit.Within(t, 30*time.Second, "the appended text is indexed", func() bool {
		_, pending := stored.recent(owner.Caller)
		return pending == 0
	})
	search() // with no pending row, the index has the words
	ns.wantSound("chat.notes")
}
