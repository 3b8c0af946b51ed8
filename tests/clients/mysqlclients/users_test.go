package mysqlclients_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/internal/testkit"
)

// startApp starts a server with the users ana and ben and the table app.notes. It returns the
// environment of a program that connects as a service, with an API key.
func startApp(t *testing.T, env ...string) (*testkit.Server, []string) {
	t.Helper()
	s, root := startKalamDB(t, env...)
	root.exec(t, "CREATE DATABASE app")
	root.exec(t, "CREATE TABLE app.notes (id INT AUTO_INCREMENT PRIMARY KEY, body TEXT NOT NULL)")
	for _, user := range []string{"ana", "ben"} {
		root.exec(t, "CREATE USER '"+user+"' WITH PASSWORD 'password-of-"+user+"' ROLE user")
	}
	key := testkit.Must(t, s.Root(), "CREATE USER 'backend' WITH API KEY ROLE service").Strings()[0]
	return s, account{root.port, "backend", key[len(key)-1]}.env("app")
}

// Each program writes a note for ana and for ben on one connection, and checks that neither a
// commit nor a rollback leaves the connection with their identity.
func TestKalamDB_perUserAccess(t *testing.T) {
	for _, p := range []program{node("drizzle-users"), python("sqlalchemy_users"), python("django_users")} {
		t.Run(p.name, func(t *testing.T) {
			s, env := startApp(t)
			p.run(t, env)
			for _, user := range []string{"ana", "ben"} {
				testkit.WantRows(t, s.Root().WithUser(user), "SELECT id, body FROM app.notes", []string{"1", "of " + user})
			}
		})
	}
}

func TestKalamDB_dumpOfAllDatabases(t *testing.T) {
	s, root := startKalamDB(t, "KALAMDB_MYSQL_EXACT=true")
	root.exec(t, "CREATE DATABASE app")
	root.exec(t, "CREATE TABLE app.notes (id INT AUTO_INCREMENT PRIMARY KEY, body TEXT NOT NULL)")
	root.exec(t, "CREATE USER 'ana' WITH PASSWORD 'password-of-ana' ROLE user")
	testkit.Must(t, s.Root().WithUser("ana"), "INSERT INTO app.notes (body) VALUES ('of ana')")
	shell("all-databases").run(t, root.env("app"))
}

func TestKalamDB_liveQueryInBrowser(t *testing.T) {
	installation(t)
	chromium, err := exec.LookPath("chromium")
	if err != nil {
		t.Skip("chromium is not installed")
	}
	sdk, err := filepath.Abs("../../../sdk/typescript/src/index.ts")
	must(t, err)
	page := testkit.FreeAddress(t)
	s, env := startApp(t, "KALAMDB_AUTH_ALLOWED_ORIGINS=http://"+page)
	node("live").run(t, append(env, "CHROMIUM="+chromium, "SDK="+sdk, "KALAM_URL="+s.URL, "PAGE_URL=http://"+page))
}

// The manual's examples are the files that TestKalamDB_perUserAccess imports.
func TestManual_showsTestedCode(t *testing.T) {
	page, err := os.ReadFile("../../../docs/clients/mysql.md")
	must(t, err)
	for _, file := range []string{"node/as-user.mjs", "python/sqlalchemy_user.py", "python/django_user.py"} {
		code, err := os.ReadFile(file)
		must(t, err)
		if !strings.Contains(string(page), "\n"+string(code)+"```") {
			t.Errorf("docs/clients/mysql.md does not show %s as it is", file)
		}
	}
}
