package flows_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/exec"
	"github.com/kalamdb/kalamdb-go/internal/outbound/modelapi"
	"github.com/kalamdb/kalamdb-go/internal/outbound/modelapi/modeltest"
)

func TestImport_keepsAnswers(t *testing.T) {
	t.Parallel()
	a, alice := openAssistant(t, -1, nil), user("alice")
	a.run(alice, "INSERT INTO shop.asks VALUES (1, 'why?', 'Because.', 'old')")
	export := a.run(alice, "EXPORT USER DATA").Rows[0]
	a.run(root, "WAIT FOR JOB '"+export[1].Str()+"'; CREATE STORAGE safe TYPE filesystem WITH (uri = '"+t.TempDir()+"')")
	a.completes("BACKUP USER 'alice' TO STORAGE safe")
	a.provider.Respond(func(modeltest.Request) modeltest.Reply { return says("New.") })
	a.run(root, answerFlow(theQuestion+intoAnswer)+`; CREATE SHARED TABLE shop.seen (n INT);
		CREATE FLOW shop.plain ON INSERT OF shop.asks WHEN NEW.id = 1 DO (INSERT INTO seen VALUES (1))`)
	for i, sql := range []string{"EXECUTE AS USER 'alice' (IMPORT USER DATA FROM '" + export[0].Str() + "')",
		"RESTORE USER 'alice' FROM STORAGE safe"} {
		a.run(alice, "DELETE FROM shop.asks")
		a.completes(sql)
		a.run(alice, askSQL(2)) // an owner's runs are in order
		a.answers(alice, 2, "New.|stop 10 5 0")
		a.expect(alice, "SELECT answer, outcome FROM shop.asks WHERE id = 1", "Because.|old")
		a.eventually(root, "SELECT COUNT(*) FROM shop.seen", fmt.Sprint(i+1))
	}
}

func TestImport_ofAFileFillsOnlyMissingAnswers(t *testing.T) {
	t.Parallel()
	a := openAssistant(t, -1, nil)
	a.provider.Respond(func(modeltest.Request) modeltest.Reply { return says("New.") })
	a.run(root, "ALTER TABLE shop.asks ALTER COLUMN answer SET DEFAULT '...';"+answerFlow(theQuestion+intoAnswer))
	const rows = "asks (id, question, answer) VALUES (1, 'why?', 'Because.'), (2, 'why?', NULL), (3, 'why?', DEFAULT)"
	owners := []string{"alice", "u1", "u2", "u3", "u4", "u5", "u6"}
	var batch []exec.Query
	for _, owner := range owners[1:] { // in several shards
		batch = append(batch, exec.Query{SQL: "INSERT INTO shop." + owner + "." + rows})
	}
	if err := a.request(root, engine.Request{Batch: batch, Atomic: true, RequestID: "kalam-import-1"}); err != nil {
		t.Fatal(err)
	}
	if err := a.request(user("alice"), engine.Request{SQL: "INSERT INTO shop." + rows, RequestID: "kalam-import-2"}); err != nil {
		t.Fatal(err)
	}
	for _, owner := range owners {
		a.answers(user(owner), 3, "New.|stop 10 5 0")
		a.expect(user(owner), "SELECT answer FROM shop.asks ORDER BY id", "Because. New. New.")
	}
	a.run(root, "REPLAY FLOW shop.answer FROM 'earliest'")
	a.answers(user("alice"), 1, "New.|stop 10 5 0")
}

func TestImport_ofFilesKeepsAnswersInAnotherTable(t *testing.T) {
	t.Parallel()
	const steps = `UPDATE replies SET tries = tries + 1, body = IF(id = 3, 'Thinking...', body) WHERE id = %[1]s;
		STEP draft GENERATE USING chat MESSAGES (SELECT 'user' AS role, 'why?' AS content) INTO replies.body WHERE id = %[1]s;
		STEP a GENERATE USING chat MESSAGES (SELECT 'user' AS role, 'why?' AS content) INTO replies.body WHERE id = %[1]s;
		UPDATE replies SET body = TRIM(STEP.a.text) WHERE id = %[1]s`
	for name, flows := range map[string]string{
		"answer": "CREATE FLOW shop.answer ON INSERT OF shop.asks DO (" + fmt.Sprintf(steps, "NEW.id") + ")",
		"child": "CREATE FLOW shop.child ON RUN DO (" + fmt.Sprintf(steps, "EVENT.ask") + `);
			CREATE FLOW shop.parent ON INSERT OF shop.asks DO (RUN FLOW shop.child WITH (ask = NEW.id))`,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			a, alice := openAssistant(t, -1, nil), user("alice")
			a.provider.Respond(func(modeltest.Request) modeltest.Reply { return says("New.") })
			a.run(root, "CREATE TABLE shop.replies (id INT PRIMARY KEY, body TEXT, tries INT DEFAULT 0);"+flows)
			for i, sql := range []string{"INSERT INTO shop.replies (id, body) VALUES (1, 'Because.'), (2, NULL), (3, NULL), (4, 'Old.')",
				"INSERT INTO shop.asks (id) VALUES (1), (2), (3)"} {
				if err := a.request(alice, engine.Request{SQL: sql, RequestID: fmt.Sprint("kalam-import-", i)}); err != nil {
					t.Fatal(err)
				}
			}
			a.run(alice, askSQL(4)) // not imported, so it asks for a new answer
			const bodies = "SELECT COALESCE(body, '') FROM shop.replies ORDER BY id"
			a.eventually(root, "SELECT COUNT(*) FROM system.flow_dead_letters WHERE flow = 'shop."+name+"'", "1")
			a.eventually(alice, bodies, "Because. New. New. New.")
			a.expect(root, "SELECT COUNT(*) FROM system.flow_dead_letters WHERE flow = 'shop."+name+"'", "1")
			a.run(root, "RETRY FLOW shop."+name)
			a.eventually(alice, bodies, "New. New. New. New.")
		})
	}
}

func TestImport_needsTheRightToImport(t *testing.T) {
	t.Parallel()
	a := &assistant{provider: modeltest.Start(t)}
	a.shop = openShopOn(t, engine.Options{Deny: []string{"IMPORT USER DATA"},
		Models: engine.ModelOptions{Hosts: []string{a.provider.Host}}}, func(*engine.Host) {})
	a.useAPI(modelapi.OpenAI)
	a.provider.Script(says("New."))
	a.run(root, "CREATE TABLE shop.asks (id INT PRIMARY KEY, question TEXT, answer TEXT, outcome TEXT);"+answerFlow(theQuestion+intoAnswer))
	if err := a.request(user("alice"), engine.Request{SQL: "INSERT INTO shop.asks VALUES (1, 'why?', 'Mine.', NULL)",
		RequestID: "kalam-import-1"}); err != nil {
		t.Fatal(err)
	}
	a.answers(user("alice"), 1, "New.|stop 10 5 0")
}

func TestImport_doesNotLetAMemberBypassAFlow(t *testing.T) {
	t.Parallel()
	a, alice := openAssistant(t, -1, nil), user("alice")
	a.provider.Script(says("New."))
	a.run(root, "CREATE GROUP 'team'; ALTER GROUP 'team' ADD MEMBER 'alice';"+answerFlow(theQuestion+intoAnswer))
	alice.Group = "team"
	if err := a.request(alice, engine.Request{SQL: "INSERT INTO shop.asks VALUES (1, 'why?', 'Mine.', NULL)",
		RequestID: "kalam-import-1"}); err != nil {
		t.Fatal(err)
	}
	a.answers(alice, 1, "New.|stop 10 5 0")
}

func TestImport_keepsAnswersWithoutAMarkAfterALongPause(t *testing.T) {
	t.Parallel()
	a, alice := openAssistant(t, -1, nil), user("alice")
	a.provider.Respond(func(modeltest.Request) modeltest.Reply { return says("New.") })
	a.run(root, answerFlow(theQuestion+intoAnswer)+"; ALTER FLOW shop.answer PAUSE")
	a.run(alice, "INSERT INTO shop.asks VALUES (1, 'why?', 'Because.', 'old');"+askSQL(2))
	a.pass(25 * time.Hour)
	a.run(root, "ALTER FLOW shop.answer RESUME")
	a.answers(alice, 2, "New.|stop 10 5 0")
	a.expect(alice, "SELECT answer FROM shop.asks WHERE id = 1", "Because.")
	a.eventually(root, "SELECT COUNT(*) FROM system.flow_dead_letters", "1")
	a.run(root, "RETRY FLOW shop.answer")
	a.answers(alice, 1, "New.|stop 10 5 0")
}
