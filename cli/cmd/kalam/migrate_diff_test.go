package main_test

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/internal/testkit/blackbox"
)

func TestKalam_migrate_diff(t *testing.T) {
	t.Parallel()
	k, dir := newKalam(t, "PATH="+filepath.Dir(testkit.Binary(t, "kalamdb-server"))), t.TempDir()
	k.want(2, "", "expected a name", "", "migrate", "diff", "../x", dir)
	diff := func(code int, stdout, stderr string, flags ...string) {
		t.Helper()
		k.want(code, stdout, stderr, "", append([]string{"migrate", "diff", "edit", dir}, flags...)...)
	}
	save := func(table string) {
		writeFile(t, filepath.Join(dir, "schema.sql"), "\ufeffCREATE NAMESPACE app STRICT;\r\nUSE app;\r\nCREATE TABLE "+table+
			";\r\nCREATE PROCEDURE paid(e JSON) DO (\r\nSELECT 1);\r\nCREATE WEBHOOK pay VERIFY github SECRET ? CALL paid")
	}
	diff(1, "", "whole schema in schema.sql")
	save("notes (id INT PRIMARY KEY, body TEXT)")
	diff(0, "0001_edit.sql", "")
	diff(0, "already match", "")

	save("notes (id INT PRIMARY KEY, words TEXT)")
	diff(1, "", "--rename app.notes.body=words")
	diff(1, "", "matches nothing", "--rename", "app.notes.bdy=words", "--allow-drop")
	diff(0, "0002_edit.sql with 1 statement", "", "--rename", "app.notes.body=words")

	save("memos (id INT PRIMARY KEY, title TEXT)")
	writeFile(t, filepath.Join(dir, ".kalam", "renames"), "app.notes.words=a\napp.notes=memos\napp.memos.a=title\n")
	diff(0, "0003_edit.sql with 2 statements", "")

	save("memos (id INT PRIMARY KEY, title TEXT, n IMT)")
	diff(1, "", "schema.sql:3: ")
	save("memos (id INT PRIMARY KEY)")
	diff(1, "", "--allow-drop")
	diff(0, "0004_edit.sql", "drops column app.memos.title", "--allow-drop")
	if text := read(t, filepath.Join(dir, "migrations", "0004_edit.sql")); !strings.Contains(text, "-- LOSES DATA") {
		t.Errorf("the loss is not marked:\n%s", text)
	}
	diff(0, "already match", "")

	s := testkit.Start(t)
	s.Process(t)
	k.env = append(k.env, "KALAM_PASSWORD="+blackbox.RootPassword, "KALAM_URL="+s.URL)
	k.want(1, "", "KALAM_WEBHOOK_PAY_SECRET", "", "migrate", filepath.Join(dir, "migrations"))
	k.env = append(k.env, "KALAM_WEBHOOK_PAY_SECRET=a long secret for this test")
	k.want(0, "4 migrations applied", "", "", "migrate", filepath.Join(dir, "migrations"))
}

func TestKalam_migrate_flow_secret(t *testing.T) {
	t.Parallel()
	s, dir := testkit.Start(t), t.TempDir()
	s.Process(t)
	k := newKalam(t, "PATH="+filepath.Dir(testkit.Binary(t, "kalamdb-server")), "KALAM_PASSWORD="+blackbox.RootPassword, "KALAM_URL="+s.URL)
	schema := "CREATE NAMESPACE app STRICT; CREATE FLOW app.f ON RUN DO (WAIT '1m');"
	for _, name := range []string{"A", "B"} { // B is added to an unchanged flow
		schema += "ALTER FLOW app.f SET (secret_" + name + " = ?);"
		writeFile(t, filepath.Join(dir, "schema.sql"), schema)
		k.want(0, "wrote", "", "", "migrate", "diff", "edit", dir)
		k.want(0, "already match", "", "", "migrate", "diff", "edit", dir)
		variable := "KALAM_FLOW_APP_F_SECRET_" + name
		writeFile(t, filepath.Join(dir, ".env"), variable+"=only-for-development")
		k.want(1, "", variable, "", "migrate", filepath.Join(dir, "migrations"))
		newKalam(t, "KALAM_PASSWORD="+blackbox.RootPassword, "KALAM_URL="+s.URL, variable+"=key").
			want(0, "applied", "", "", "migrate", filepath.Join(dir, "migrations"))
	}
}

func TestKalam_migrate_diff_stops_halfway(t *testing.T) {
	t.Parallel()
	s, dir := testkit.Start(t, shortLockWait), t.TempDir()
	s.Process(t)
	k := newKalam(t, "PATH="+filepath.Dir(testkit.Binary(t, "kalamdb-server")), "KALAM_PASSWORD="+blackbox.RootPassword, "KALAM_URL="+s.URL)
	const schema = `CREATE NAMESPACE app STRICT; USE app; CREATE TABLE top (k INT PRIMARY KEY);
CREATE TABLE p (id INT PRIMARY KEY, k INT, FOREIGN KEY (k) REFERENCES top (k) ON DELETE CASCADE);
CREATE TABLE t (id INT PRIMARY KEY, body TEXT, FOREIGN KEY (id) REFERENCES p (id) ON DELETE CASCADE);
CREATE PROCEDURE del() DO (DELETE FROM top); GRANT EXECUTE ON PROCEDURE del TO user;
CREATE FLOW f ON RUN DO (SELECT body FROM t)`
	migrations := filepath.Join(dir, "migrations")
	writeFile(t, filepath.Join(dir, "schema.sql"), schema)
	k.want(0, "0001", "", "", "migrate", "diff", "a", dir)
	k.want(0, "applied", "", "", "migrate", migrations)
	k.want(0, "", "", "", "-c", `CREATE USER 'ana'; INSERT INTO app."ana".top VALUES (1);
INSERT INTO app."ana".p VALUES (1, 1); INSERT INTO app."ana".t VALUES (1, '')`)
	writeFile(t, filepath.Join(dir, "schema.sql"),
		strings.NewReplacer("id INT", "id BIGINT", "body", "words", "TEXT", "TEXT, n INT NOT NULL").Replace(schema))
	k.want(0, "0002", "RETRY FLOW app.f CURRENT VERSION", "", "migrate", "diff", "b", dir, "--rename", "app.t.body=words")
	k.want(1, "", "nothing gives them a value for the new column n", "", "migrate", migrations)

	path := filepath.Join(migrations, "0002_b.sql") // follow the comment
	text := strings.NewReplacer(": UPDATE", "\nUPDATE", "= ...", "= 1;").Replace(read(t, path))
	const failing = "ALTER TABLE app.t ADD CHECK (n = 2);\n"
	at := strings.LastIndex(text, "ALTER NAMESPACE")
	writeFile(t, path, text[:at]+failing+text[at:])
	k.want(1, "", "writes: app.p, app.t, app.top. To open", "", "migrate", migrations)
	k.want(1, "", "kalam_locked", "", "--as", "ana", "-c", "CALL app.del()")

	writeFile(t, path, text)
	k.want(0, "applied", "", "", "migrate", migrations)
	k.want(0, "", "", "", "--as", "ana", "-c", "CALL app.del()")
}
