package embedfill_test

import (
	"net/http"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/internal/enginetest"
	"github.com/kalamdb/kalamdb-go/internal/outbound/modelapi/modeltest"
)

// stopModel makes all requests fail, so that a test sees the vectors as a statement left them.
func (f *fixture) stopModel() {
	f.provider.OnRequest(func(modeltest.Request) *modeltest.Failure {
		return &modeltest.Failure{Status: http.StatusServiceUnavailable}
	})
}

func TestDefinition_refusals(t *testing.T) {
	f := start(t, engine.Options{})
	const create = "CREATE TABLE app.t (id INT PRIMARY KEY, body TEXT, e "
	for sql, code := range map[string]fault.Code{
		create + "EMBEDDING(8) EMBED body USING other)":                          fault.NotFound,
		create + "EMBEDDING(9) EMBED body USING mini)":                           fault.TypeMismatch,
		create + "EMBEDDING(8) EMBED other USING mini)":                          fault.ColumnNotFound,
		create + "EMBEDDING(8) EMBED id USING mini)":                             fault.InvalidSQL,
		create + "TEXT EMBED body USING mini)":                                   fault.InvalidSQL,
		create + "EMBEDDING(8) EMBED body USING mini NOT NULL)":                  fault.InvalidSQL,
		create + "EMBEDDING(8) EMBED body USING mini, CHECK (e IS NULL))":        fault.InvalidSQL,
		create + "EMBEDDING(8) EMBED body USING mini, g BOOLEAN AS (e IS NULL))": fault.InvalidSQL,
		"CREATE STREAM TABLE app.t" + columns + " WITH (TTL = '1h')":             fault.InvalidSQL,
		"ALTER TABLE app.notes DROP COLUMN body":                                 fault.InUse,
		"ALTER TABLE app.notes MODIFY body INT":                                  fault.InvalidSQL,
		"ALTER TABLE app.notes MODIFY n EMBEDDING(8) EMBED body USING mini":      fault.Unsupported,
		"INSERT INTO app.notes VALUES (1, 'a', 1, '[1,2,3,4,5,6,7,8]')":          fault.InvalidSQL,
		"DROP MODEL mini":                        fault.InUse,
		"ALTER MODEL mini SET (dimensions = 16)": fault.InUse,
	} {
		f.Fails(root, code, sql)
	}
	f.Client(root).Refused(fault.Unsupported, "CREATE TEMPORARY TABLE app.t"+columns)
	f.Run(root, "DROP TABLE app.notes; DROP MODEL mini")
}

func TestDefinition_changesThatKeepVectors(t *testing.T) {
	f := start(t, engine.Options{})
	f.insertTexts(alice, "notes", "text", 3)
	f.awaitFilled(alice, "notes")
	f.stopModel()
	for _, sql := range []string{
		"ALTER MODEL mini SET (secret = '" + modeltest.Secret + "')",
		"GRANT EXECUTE ON MODEL mini TO user",
		"ALTER TABLE app.notes RENAME COLUMN body TO `select`",
		"ALTER TABLE app.notes MODIFY e EMBEDDING(8) EMBED `select` USING MINI COMMENT 'c'",
		"ALTER TABLE app.notes MODIFY n TEXT", // a rewrite
	} {
		f.Run(root, sql)
		f.Want(alice, "3", "SELECT COUNT(e) FROM app.notes")
	}
	shown := f.Run(root, "SHOW CREATE TABLE app.notes").Rows[0]
	f.Run(root, strings.Replace(shown[len(shown)-1].Str(), "notes", "shown", 1)+
		"; CREATE TABLE app.copied LIKE app.notes; TRUNCATE app.notes")
	f.provider.OnRequest(nil)
	for _, table := range []string{"shown", "copied", "notes"} {
		f.Run(root, "ALTER TABLE app."+table+" RENAME COLUMN `select` TO body")
		f.insertTexts(alice, table, "text", 3)
	}
	for _, table := range []string{"shown", "copied", "notes"} {
		f.awaitFilled(alice, table)
	}
	if described := f.Rows(root, "DESCRIBE app.notes"); !strings.Contains(described, "STORED GENERATED") {
		t.Errorf("tools would write the column: %s", described)
	}
}

func TestDefinition_changesThatReplaceVectors(t *testing.T) {
	f := start(t, engine.Options{})
	f.createModel("large", 16)
	f.Run(root, "CREATE VECTOR INDEX by_e ON app.notes (e); REVOKE UPDATE (e) ON app.notes FROM user")
	f.insertTexts(root, "notes", "text", 200)
	const nearest = "SELECT id FROM app.notes WHERE e IS NOT NULL ORDER BY COSINE_DISTANCE(e, $1) LIMIT 1"
	size := dimensions
	for _, sql := range []string{
		"ALTER MODEL mini SET (name = 'text-embedding-3-large')",
		"ALTER TABLE app.notes MODIFY body TEXT AS (CONCAT('text ', id, ' again'))",
		"ALTER TABLE app.notes MODIFY e EMBEDDING(16) EMBED body USING large",
		"",
	} {
		f.awaitFilled(root, "notes")
		f.Complete("FLUSH TABLE app.notes")
		question := modeltest.Vector(f.Rows(root, "SELECT body FROM app.notes WHERE id = 7"), size)
		f.Want(root, "7", nearest, question)
		f.Fails(alice, fault.PermissionDenied, "UPDATE app.notes SET e = DEFAULT")
		if sql == "" {
			break
		}
		f.stopModel()
		if f.Run(root, sql); strings.Contains(sql, "(16)") {
			size = 16
		}
		f.Want(root, "", nearest, modeltest.Vector("text 7", size))
		f.Want(root, "0", "SELECT COUNT(e) FROM app.notes")
		f.provider.OnRequest(nil)
	}
	f.Run(root, "DROP MODEL mini; ALTER TABLE app.notes MODIFY e EMBEDDING(16); DROP MODEL large")
	f.Want(root, "200", "SELECT COUNT(e) FROM app.notes")
	f.Sound("app.notes")
}

func TestDefinition_restoresAndCopies(t *testing.T) {
	f := start(t, engine.Options{})
	storage := "CREATE STORAGE safe TYPE filesystem WITH (uri = '" + t.TempDir() + "')"
	f.Run(root, storage+"; CREATE USER 'alice' WITH PASSWORD 'a password'; CREATE USER 'bob' WITH PASSWORD 'a password'")
	f.insertTexts(alice, "notes", "text", 3)
	f.awaitFilled(alice, "notes")
	f.Complete("BACKUP NAMESPACE app TO STORAGE safe PATH 'b'")
	f.Complete("COPY USER 'alice' TO 'bob'")
	f.awaitFilled(bob, "notes")
	f.Want(bob, "3", "SELECT COUNT(e) FROM app.notes")

	const from = " FROM STORAGE safe PATH 'b'"
	f.stopModel()
	f.Run(alice, "UPDATE app.notes SET body = 'edited'")
	f.Complete("RESTORE USER 'alice'" + from)
	f.Complete("RESTORE NAMESPACE app AS same" + from)
	const counts = "SELECT (SELECT COUNT(e) FROM app.notes), (SELECT COUNT(e) FROM same.notes)"
	f.Want(alice, "3 3", counts)
	f.Run(root, "ALTER MODEL mini SET (name = 'text-embedding-3-large'); DROP NAMESPACE same CASCADE")
	f.Complete("RESTORE USER 'alice'" + from)
	f.Complete("RESTORE NAMESPACE app AS same" + from)
	f.Want(alice, "0 0", counts)
	f.provider.OnRequest(nil)
	f.await("the restored rows", func() bool { return f.Rows(alice, counts) == "3 3" })

	// A server without the model keeps the vectors, and fills the rest once it has the model.
	f.Fixture = enginetest.New(t, t.TempDir(), f.Opts)
	f.Run(root, storage)
	f.Complete("RESTORE NAMESPACE app" + from)
	f.Run(alice, "INSERT INTO app.notes (id, body) VALUES (4, 'new')")
	f.awaitProblem("column e of table app.notes: model mini does not exist")
	f.Want(alice, "", "SHOW MODELS")
	f.createModel("mini", dimensions)
	sent := f.sent("text")
	f.awaitFilled(alice, "notes")
	f.wantSent("text", sent)
}

func TestDefinition_vectorsOutliveTheURL(t *testing.T) {
	f := start(t, engine.Options{})
	storage := "CREATE STORAGE safe TYPE filesystem WITH (uri = '" + t.TempDir() + "')"
	f.Run(root, storage+"; CREATE USER 'alice' WITH PASSWORD 'a password'")
	f.insertTexts(alice, "notes", "text", 3)
	f.awaitFilled(alice, "notes")
	f.Complete("BACKUP NAMESPACE app TO STORAGE safe PATH 'b'")
	f.stopModel()
	const from, count = " FROM STORAGE safe PATH 'b'", "SELECT COUNT(e) FROM app.notes"
	const replace = "CREATE OR REPLACE MODEL mini WITH (api = 'openai', url = $1, " +
		"name = 'text-embedding-3-small', secret = $2, dimensions = 8)"
	url := "http://" + f.provider.Host
	if got := f.Run(root, "ALTER MODEL mini SET (url = $1)", url+"/v2").Warnings; len(got) != 1 ||
		!strings.Contains(got[0], "keeps its vectors") {
		t.Errorf("the warnings are %q", got)
	}
	f.Run(root, replace, url+"/v1/", modeltest.Secret)
	f.Want(alice, "3", count)
	f.Run(alice, "DELETE FROM app.notes")
	f.Complete("RESTORE USER 'alice'" + from)
	f.Want(alice, "3", count)
	f.provider.OnRequest(nil)
	f.Run(alice, "INSERT INTO app.notes (id, body) VALUES (4, 'new')")
	f.awaitFilled(alice, "notes")
	f.wantSent("text", 3)

	f.stopModel()
	f.Fixture = enginetest.New(t, t.TempDir(), f.Opts)
	f.Run(root, storage)
	f.Run(root, replace, url+"/v3", modeltest.Secret)
	f.Complete("RESTORE NAMESPACE app" + from)
	f.Want(alice, "3", count)
}
