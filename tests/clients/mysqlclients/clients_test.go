package mysqlclients_test

import (
	"context"
	"database/sql"
	"fmt"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/internal/testkit/blackbox"
	"github.com/kalamdb/kalamdb-go/internal/testkit/timelimit"
	"github.com/kalamdb/kalamdb-go/tests/tools/mariadb"
)

func TestMain(m *testing.M) { testkit.Main(m) }

// envClients names the folder that the clients are installed in; make mysql-clients sets it.
const envClients = "KALAM_MYSQL_CLIENTS"

// A program runs in a subfolder. It needs a file of the installation, which is missing on a machine
// without the installer. In its command, $CLIENTS is the installation's folder.
type program struct{ name, folder, needs, installer, command string }

func shell(name string) program {
	return program{name, "shell", "mysql/installed", "micromamba", "sh " + name + ".sh"}
}

func python(name string) program {
	return program{name, "python", "python/installed", "Python 3.15 with venv",
		"$CLIENTS/python/bin/python with_" + name + ".py"}
}

func node(name string) program {
	return program{name, "node", "node/installed", "npm", "node " + name + ".mjs"}
}

var programs = []program{
	shell("mysql"), shell("mysqldump"),
	python("pymysql"), python("sqlalchemy"), python("django"),
	node("mysql2"), node("drizzle"), node("knex"), node("prisma"),
	{"gorm", ".", "gorm", "Go", "$CLIENTS/gorm"},
	{"jdbc", "jdbc", "jdbc/installed", "Maven 3.10 with Java 25",
		"java -XX:TieredStopAtLevel=1 --source 25 -cp $CLIENTS/jdbc/* Chat.java"},
}

func TestKalamDB_clients(t *testing.T) {
	_, root := startKalamDB(t)
	runPrograms(t, root)
}

// TestMySQL_clients shows that the programs expect only what MySQL does.
func TestMySQL_clients(t *testing.T) {
	installation(t)
	root := account{testkit.FreePort(t), "tester", "password-of-tests"}
	s, err := mariadb.StartMySQL(t.Context(), []string{"--character-set-server=utf8mb4", "--skip-log-bin"},
		mariadb.ListenOn(root.port))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { must(t, s.Close()) })
	db, err := s.Open("?multiStatements=true")
	must(t, err)
	defer db.Close()
	_, err = db.ExecContext(t.Context(), "CREATE USER tester IDENTIFIED BY '"+root.password+"'; GRANT ALL ON *.* TO tester")
	must(t, err)
	runPrograms(t, root)
}

func runPrograms(t *testing.T, root account) {
	for _, p := range programs {
		t.Run(p.name, func(t *testing.T) {
			database := "with_" + p.name
			root.exec(t, "CREATE DATABASE "+database)
			defer root.exec(t, "DROP DATABASE "+database)
			p.run(t, root.env(database))
		})
	}
}

// installation returns the folder of the installed clients, or skips the test.
func installation(t *testing.T) string {
	t.Helper()
	dir := os.Getenv(envClients)
	if dir == "" {
		t.Skip("skipped: MySQL drivers, ORMs and tools; run make mysql-clients")
	}
	return dir
}

func startKalamDB(t *testing.T, env ...string) (*testkit.Server, account) {
	t.Helper()
	installation(t)
	port := testkit.FreePort(t)
	s := testkit.Start(t, append(env, "KALAMDB_MYSQL_ENABLED=true", "KALAMDB_MYSQL_PORT="+strconv.Itoa(port))...)
	return s, account{port, blackbox.RootUser, blackbox.RootPassword}
}

// An account is a login at a server on this host.
type account struct {
	port           int
	user, password string
}

func (a account) exec(t *testing.T, statement string) {
	t.Helper()
	db, err := sql.Open("mysql", fmt.Sprintf("%s:%s@tcp(127.0.0.1:%d)/", a.user, a.password, a.port))
	must(t, err)
	defer db.Close()
	_, err = db.ExecContext(t.Context(), statement)
	must(t, err)
}

// env returns the variables by which a program finds the database.
func (a account) env(database string) []string {
	return []string{
		"DB_HOST=127.0.0.1", "DB_PORT=" + strconv.Itoa(a.port), "DB_USER=" + a.user, "DB_PASSWORD=" + a.password,
		"DB_NAME=" + database,
		// mysql2 needs the first option or TLS for a full login, also with MySQL. The second is for
		// busy machines.
		fmt.Sprintf("DATABASE_URL=mysql://%s@127.0.0.1:%d/%s?allowPublicKeyRetrieval=true&connectTimeout=120000",
			url.UserPassword(a.user, a.password), a.port, database),
	}
}

// run runs the program in a copy of this folder, since some clients write files.
func (p program) run(t *testing.T, env []string) {
	t.Helper()
	clients := installation(t)
	if _, err := os.Stat(filepath.Join(clients, p.needs)); err != nil {
		t.Skipf("%s is not installed", p.installer)
	}
	dir := t.TempDir()
	must(t, os.CopyFS(dir, os.DirFS(".")))
	must(t, os.Symlink(filepath.Join(clients, "node", "node_modules"), filepath.Join(dir, "node", "node_modules")))

	ctx, cancel := context.WithTimeout(t.Context(), timelimit.Workload)
	defer cancel()
	words := strings.Fields(p.command)
	for i, word := range words {
		words[i] = strings.ReplaceAll(word, "$CLIENTS", clients)
	}
	c := exec.CommandContext(ctx, words[0], words[1:]...)
	c.Dir, c.WaitDelay = filepath.Join(dir, p.folder), 10*time.Second
	c.Env = append(append(os.Environ(), env...), "PATH="+filepath.Join(clients, "mysql", "bin")+":"+os.Getenv("PATH"))
	if out, err := c.CombinedOutput(); err != nil {
		t.Fatalf("%s: %v\n%s", p.command, err, out)
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
