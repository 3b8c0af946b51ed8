package engine_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/live"
)

func TestEngine_ViewsReadTheCallersRows(t *testing.T) {
	t.Parallel()
	b := inMemory(t)
	b.Chat()
	b.Run(alice, "INSERT INTO chat.messages VALUES (1, 1, 'a'), (1, 2, 'b'), (2, 3, 'c')")
	b.Run(bob, "INSERT INTO chat.messages VALUES (1, 9, 'z')")
	b.Run(root, "CREATE VIEW chat.first AS SELECT id, CONCAT(content, '!') AS loud FROM messages WHERE conversation = 1")
	b.Run(root, "CREATE VIEW chat.late AS SELECT * FROM first WHERE id > 1 AND loud LIKE '%!' ORDER BY 1 LIMIT 5")
	for id := range 3 { // the plan is cached, with other literals before those of the views
		b.Want(alice, []string{"1 a!\n2 b!", "2 b!", ""}[id], fmt.Sprintf("SELECT * FROM chat.first WHERE id > %d ORDER BY id", id))
		b.Want(bob, "9 z!", "SELECT late.id, f.loud FROM chat.late JOIN chat.first f USING (id) WHERE id > ?", id)
	}
	b.Run(root, "CREATE GROUP 'team'; ALTER GROUP 'team' ADD MEMBER 'alice'")
	b.Run(alice, "EXECUTE IN GROUP 'team' (INSERT INTO chat.messages SELECT 1, 7, 'ours')")
	b.Want(alice, "7 ours!", "EXECUTE IN GROUP 'team' (SELECT * FROM chat.late)")
	b.Fails(bob, fault.GroupNotFound, "EXECUTE IN GROUP 'team' (SELECT * FROM chat.late)")
	b.Run(root, "CREATE VIEW chat.inbox AS SELECT * FROM chat.groups.messages")
	b.Want(alice, "team 1 7 ours", "SELECT * FROM chat.inbox")
	b.Want(bob, "", "SELECT * FROM chat.inbox")

	b.Run(alice, "UPDATE chat.messages m JOIN chat.late l USING (id) SET content = l.loud")
	b.Run(alice, "INSERT INTO chat.messages SELECT 3, id, loud FROM chat.late")
	b.Want(alice, "b!!", "SELECT content FROM chat.messages WHERE conversation = 3")
	b.Run(root, "CREATE OR REPLACE VIEW chat.first AS SELECT id, 'new!' AS loud FROM messages WHERE conversation = 2")
	b.Want(alice, "3 new!", "SELECT * FROM chat.first WHERE id > 0 ORDER BY id")
	b.Want(alice, "3 new!", "SELECT * FROM chat.late")
}

func TestEngine_ViewsOfHiddenTablesAreHidden(t *testing.T) {
	t.Parallel()
	b := inMemory(t)
	b.Chat()
	b.Run(root, "CREATE SHARED TABLE chat.vault (secret INT PRIMARY KEY) WITH (ACCESS = 'public')")
	b.Run(root, "CREATE VIEW chat.v AS SELECT * FROM vault")
	b.Run(alice, "SELECT * FROM chat.v")
	hidden := func() {
		t.Helper()
		if err := b.Fails(alice, fault.TableNotFound, "SELECT * FROM chat.v"); strings.Contains(err.Error(), "vault") {
			t.Errorf("the error names the table: %v", err)
		}
	}
	b.Run(root, "ALTER TABLE chat.vault SET (ACCESS = 'private')")
	hidden()
	b.Run(root, "SELECT * FROM chat.v") // caches the plan
	hidden()
	b.Run(root, "DROP TABLE chat.vault")
	hidden()
}

func TestEngine_ViewsOutliveChangesOfTheirTables(t *testing.T) {
	t.Parallel()
	b := inMemory(t)
	b.Chat()
	b.Run(root, "CREATE TABLE chat.tags (id BIGINT PRIMARY KEY, tag TEXT)")
	b.Run(alice, "INSERT INTO chat.messages VALUES (1, 1, 'a'); INSERT INTO chat.tags VALUES (1, 't')")
	b.Run(root, "CREATE VIEW chat.v AS SELECT *, UPPER(content) FROM chat.messages JOIN tags USING (id)")
	b.Run(root, "ALTER TABLE chat.tags ADD COLUMN content TEXT")
	b.Want(alice, "1 1 a t A", "SELECT * FROM chat.v")
	b.Want(alice, "A", "SELECT `UPPER(content)` FROM chat.v")
	for sql, code := range map[string]fault.Code{
		"ALTER TABLE chat.tags DROP COLUMN tag": fault.ColumnNotFound, "DROP TABLE chat.tags": fault.TableNotFound,
		"RENAME TABLE chat.tags TO chat.labels": fault.TableNotFound,
	} {
		if warnings := b.Run(root, sql).Warnings; len(warnings) != 1 || !strings.Contains(warnings[0], "chat.v") {
			t.Errorf("%s warns %q", sql, warnings)
		}
		err := b.Fails(root, code, "SELECT 1 FROM chat.v")
		if !strings.Contains(err.Error(), "view chat.v is invalid") || fault.From(err).Position != 15 {
			t.Errorf("after %s: %+v", sql, err)
		}
		b.Run(root, "DROP TABLE IF EXISTS chat.tags; CREATE TABLE chat.tags (tag TEXT, id BIGINT PRIMARY KEY)")
		b.Run(alice, "INSERT INTO chat.tags VALUES ('u', 1)")
		b.Want(alice, "1 1 a u A", "SELECT * FROM chat.v")
	}
}

func TestEngine_ViewsAreBounded(t *testing.T) {
	t.Parallel()
	b := inMemory(t)
	b.Chat()
	b.Run(root, "CREATE VIEW chat.deep0 AS SELECT 1 AS n; CREATE VIEW chat.wide0 AS SELECT 1 AS n")
	for name, query := range map[string]string{"deep": "SELECT n FROM deep%d", "wide": "SELECT n FROM wide%d UNION SELECT n FROM wide%[1]d"} {
		var err error
		for i := 0; err == nil && i < 20; i++ {
			_, err = b.DB.Query(t.Context(), root, fmt.Sprintf("CREATE VIEW chat.%s%d AS ", name, i+1)+fmt.Sprintf(query, i))
			if err == nil {
				b.Want(alice, "1", fmt.Sprintf("SELECT n FROM chat.%s%d", name, i+1))
			}
		}
		if !fault.Is(err, fault.Unsupported) {
			t.Errorf("%s views: %v", name, err)
		}
	}
	b.Fails(root, fault.Unsupported, "CREATE OR REPLACE VIEW chat.deep0 AS SELECT n FROM deep2")
	b.Fails(root, fault.InvalidParameter, "CREATE VIEW chat.long AS SELECT '"+strings.Repeat("x", 64<<10)+"' AS x")
}

func TestEngine_LiveQueriesReadViews(t *testing.T) {
	t.Parallel()
	b := notesBench(t, live.Options{RerunInterval: -1})
	b.Run(root, "CREATE VIEW chat.big AS SELECT conv, id, n * 2 AS twice, topic FROM notes WHERE n > 20")
	b.Run(root, "CREATE VIEW chat.totals AS SELECT topic, COUNT(*) AS n FROM big WHERE id <> 99 GROUP BY topic")
	b.Run(root, "CREATE VIEW chat.titles AS SELECT * FROM topics")
	b.Run(root, "CREATE VIEW chat.small AS SELECT topic, n FROM notes WHERE n < 50")
	var viewers []*viewer
	for sql, kind := range map[string]string{
		"SELECT * FROM chat.big WHERE id < 9":                                                              "rows",
		"SELECT conv, id FROM chat.big ORDER BY twice DESC LIMIT 2":                                        "window",
		"SELECT topic, SUM(n) FROM chat.small GROUP BY topic":                                              "aggregate",
		"SELECT COUNT(*), SUM(b.twice) FROM chat.big b JOIN chat.small s ON s.topic = b.topic":             "re-evaluated",
		"SELECT * FROM chat.totals WHERE n > 0":                                                            "re-evaluated",
		"SELECT b.conv, b.id, t.* FROM chat.big b JOIN chat.titles t USING (topic) ORDER BY twice LIMIT 3": "re-evaluated",
	} {
		if plan := b.Rows(alice, "EXPLAIN LIVE "+sql); !strings.Contains(plan, "kind "+kind) {
			t.Errorf("%s is not of kind %s:\n%s", sql, kind, plan)
		}
		viewers = append(viewers, b.view(alice, sql, strings.Contains(sql, "ORDER BY")))
	}
	for _, sql := range []string{"SELECT 1", "INSERT INTO chat.notes VALUES (1, 7, 95, 'b', NULL)", "UPDATE chat.notes SET n = 1 WHERE id = 6",
		"UPDATE chat.notes SET n = 21, topic = 'b' WHERE id = 1", "DELETE FROM chat.notes WHERE id = 7"} {
		b.Run(alice, sql)
		for _, v := range viewers {
			v.check()
		}
	}
	_, err := b.DB.Subscribe(t.Context(), alice, engine.Subscription{SQL: "SELECT * FROM chat.titles"})
	if !fault.Is(err, fault.LiveSharedTable) {
		t.Errorf("a view of a SHARED table: %v", err)
	}
}

func TestEngine_LiveQueriesFollowTheDefinitionOfAView(t *testing.T) {
	t.Parallel()
	b := notesBench(t, live.Options{})
	define := func(n int) {
		b.Run(root, fmt.Sprintf("CREATE OR REPLACE VIEW chat.big AS SELECT * FROM notes WHERE n > %d", n))
	}
	define(20)
	v, away := b.view(alice, "SELECT * FROM chat.big", false), b.view(alice, "SELECT id, conv FROM chat.big", false)
	v.check()
	away.check()
	if !v.keyed {
		t.Error("the rows of the view have no key")
	}
	away.sub.Close(live.Unsubscribed)
	ends := func(why live.EndReason) {
		t.Helper()
		msgs, _, err := v.sub.Poll(t.Context(), 9)
		if err != nil || !slices.ContainsFunc(msgs, func(m live.Message) bool { end, ok := m.(live.Ended); return ok && end.Reason == why }) {
			t.Fatalf("got %+v, %v; want the end %s", msgs, err, why)
		}
	}
	define(40)
	ends(live.SchemaChanged)
	v.open(v.options, v.sub)
	v.check()
	away.reconnect()
	away.check()
	b.Run(root, "DROP VIEW chat.big")
	ends(live.TableDropped)
}

func TestEngine_ViewsSurviveRestartsAndRestores(t *testing.T) {
	t.Parallel()
	b := open(t, t.TempDir(), engine.Options{})
	b.Chat()
	b.Run(alice, "INSERT INTO chat.messages VALUES (1, 1, 'a')")
	b.Run(root, "CREATE VIEW chat.v AS SELECT chat.messages.content FROM chat.messages UNION ALL SELECT content FROM chat.user.messages")
	b.Run(root, "ALTER NAMESPACE chat SET (k = 'v')")
	b.Close()
	b.Open()
	b.Run(root, "CREATE STORAGE safe TYPE filesystem WITH (uri = '"+t.TempDir()+"')")
	for _, sql := range []string{"BACKUP NAMESPACE chat TO STORAGE 'safe'", "RESTORE NAMESPACE chat AS other FROM STORAGE 'safe'"} {
		row := b.Run(root, sql).Rows[0]
		b.Run(root, "WAIT FOR JOB '"+row[len(row)-1].Str()+"'")
	}
	b.Run(alice, "UPDATE other.messages SET content = 'b'")
	b.Want(alice, "a\na", "SELECT * FROM chat.v")
	b.Want(alice, "b\nb", "SELECT * FROM other.v")
	b.Run(root, "DROP NAMESPACE chat CASCADE; CREATE NAMESPACE chat")
	b.Fails(root, fault.TableNotFound, "SELECT * FROM chat.v")
	b.Want(alice, "b\nb", "SELECT * FROM other.v")
}
