package mysql_test

import (
	"fmt"
	"net"
	"net/http"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/server/app"
	"github.com/kalamdb/kalamdb-go/server/servertest"
)

const (
	ping    = "\x0e"
	reset   = "\x1f"
	execute = "\x17"
	// noCursor follows the statement id in an execution.
	noCursor = "\x00\x01\x00\x00\x00"

	digits = "(SELECT 0 n UNION SELECT 1 UNION SELECT 2 UNION SELECT 3 UNION SELECT 4 UNION SELECT 5 UNION SELECT 6 UNION SELECT 7)"
	// slowQuery runs for minutes.
	slowQuery = "WITH d AS " + digits + " SELECT SUM(a.n*b.n*c.n+e.n*f.n*g.n+h.n*i.n*j.n*k.n*l.n) AS slow " +
		"FROM d a, d b, d c, d e, d f, d g, d h, d i, d j, d k, d l"
)

func slowQueries(c *client) string {
	return c.query("SELECT COUNT(*) FROM system.processes WHERE statement LIKE 'WITH d AS%'")
}

func TestServer_refusesMalformedLogins(t *testing.T) {
	t.Parallel()
	s := start(t)
	for name, c := range map[string]struct {
		bytes  string
		number uint16
	}{
		"an empty packet":         {"\x00\x00\x00\x01", 1043},
		"the old protocol":        {"\x28\x00\x00\x01" + strings.Repeat("\x00", 40), 1043},
		"an oversized handshake":  {"\xff\xff\xff\x01", 1153},
		"a wrong sequence number": {"POST", 1156},
	} {
		t.Run(name, func(t *testing.T) {
			conn := greeted(t, s)
			conn.writeRaw([]byte(c.bytes))
			if c.number != 1156 {
				conn.seq++
			}
			conn.want(conn.read(), c.number)
			conn.wantClosed()
		})
	}
	t.Run("a password in clear text", func(t *testing.T) {
		c := greeted(t, s)
		c.write(append(handshakeHead(baseCapabilities&^(1<<11)), "root\x00\x00other\x00"...))
		c.want(c.authenticate(servertest.RootPassword), 1045)
	})
	t.Run("no password", func(t *testing.T) {
		c, last := tryLogin(t, s, "root", "")
		c.want(last, 1045)
	})
	t.Run("another user's token", func(t *testing.T) {
		c, last := tryLogin(t, s, "root", servertest.Token("ana", time.Hour))
		c.want(last, 1045)
	})
}

func TestServer_sharesTheLockoutWithHTTP(t *testing.T) {
	t.Parallel()
	s := start(t)
	for range 10 {
		c, last := tryLogin(t, s, "root", "wrong-password")
		c.want(last, 1045)
	}
	c, last := tryLogin(t, s, "root", "another-guess")
	c.want(last, 3118)
	if res, _ := s.Do(t, http.MethodPost, "/v1/api/sql", strings.NewReader(`{"sql":"SELECT 1"}`),
		servertest.Basic("root", "another-guess")); res.StatusCode != http.StatusForbidden {
		t.Errorf("status %d over HTTP", res.StatusCode)
	}
}

func TestServer_boundsSilentAndCutConnections(t *testing.T) {
	t.Parallel()
	t.Run("before the login", func(t *testing.T) {
		s := start(t, "KALAMDB_MYSQL_LOGIN_TIMEOUT=100ms")
		silent, cut, noTLS := greeted(t, s), greeted(t, s), greeted(t, s)
		cut.writeRaw([]byte("\x40\x00\x00\x01abc"))
		noTLS.write(handshakeHead(baseCapabilities))
		for _, c := range []*client{silent, cut, noTLS} {
			c.wantClosed()
		}
	})
	t.Run("between commands", func(t *testing.T) {
		root(t, start(t, "KALAMDB_MYSQL_IDLE_TIMEOUT=100ms")).wantClosed()
	})
	t.Run("within a command or a result", func(t *testing.T) {
		s := start(t, "KALAMDB_API_STREAM_WRITE_TIMEOUT=300ms")
		header, body, reader := root(t, s), root(t, s), root(t, s)
		header.writeRaw([]byte("\x10"))
		body.writeRaw([]byte("\x00\x00\x80\x00\x03SELECT"))
		reader.send("\x03WITH d AS " + digits + " SELECT REPEAT('x', 100000) FROM d a, d b, d c, d e, d f")
		servertest.Eventually(t, "all connections are closed", func() bool {
			_, metrics := s.Do(t, http.MethodGet, "/metrics", nil, servertest.Root())
			return strings.Contains(string(metrics), "kalamdb_mysql_connections 0")
		})
	})
}

func TestServer_refusesOversizedCommands(t *testing.T) {
	t.Parallel()
	s := start(t, "KALAMDB_LIMITS_BODY_SIZE=64KiB", "KALAMDB_LIMITS_SQL_SIZE=64KiB")
	c := root(t, s)
	id := c.prepare("SELECT LENGTH(?)")
	piece := "\x18" + id + "\x00\x00" + strings.Repeat("x", 40_000)
	run := execute + id + noCursor + "\x00\x01\xfc\x00"
	c.send(piece)
	c.send(piece)
	c.want(c.command(run), 1153)
	c.send(piece)
	if rows, _ := c.rows(c.command(run)); len(rows) != 1 || string(rows[0]) != "\x00\x00\x40\x9c\x00\x00\x00\x00\x00\x00" {
		t.Errorf("after the refusal: %q", rows)
	}
	c.want(c.command("\x03SELECT '"+strings.Repeat("x", 100_000)+"'"), 1153)
}

func TestServer_limitsConnections(t *testing.T) {
	t.Parallel()
	s := start(t, "KALAMDB_MYSQL_CONNECTIONS=4", "KALAMDB_MYSQL_USER_CONNECTIONS=2")
	refused := func(name string, number uint16) {
		t.Helper()
		c, last := tryLogin(t, s, name, servertest.Token(name, time.Hour))
		c.want(last, number)
		c.wantClosed()
	}
	used, unused := user(t, s, "ana"), user(t, s, "ana")
	refused("ana", 1226)
	bob := user(t, s, "bob")
	refused("bob", 1040) // the last connection is not for the role user
	used.want(used.command(ping), 0)
	dan := user(t, s, "dan")
	unused.wantClosed()                           // ana had two, and dan none
	for _, c := range []*client{used, bob, dan} { // an idle one would make room for eve
		c.exec("BEGIN")
	}
	refused("eve", 1040)
	silent := greeted(t, s)
	root(t, s)
	silent.wantClosed()
	full := dial(t, s)
	full.want(full.read(), 1040)
}

func TestServer_idleConnectionsMakeRoom(t *testing.T) {
	t.Parallel()
	s := start(t, "KALAMDB_MYSQL_CONNECTIONS=5") // four for users
	writing, locking := user(t, s, "a"), user(t, s, "b")
	writing.exec("BEGIN")
	if got := locking.query("SELECT get_lock('mine', 0)"); !strings.Contains(got, "1") {
		t.Fatalf("GET_LOCK returned %q", got)
	}
	recent, idlest := user(t, s, "c"), user(t, s, "d")
	idlest.query("SELECT 'a clock'")
	recent.query("SELECT 1")
	idlest.want(idlest.command(ping), 0) // a ping is not a use
	servertest.Eventually(t, "a newcomer is admitted", func() bool {
		c, last := tryLogin(t, s, "a", servertest.Token("a", time.Hour))
		c.want(last, 1040) // only a first connection replaces another user's only one
		c.wantClosed()
		c, last = tryLogin(t, s, "newcomer", servertest.Token("newcomer", time.Hour))
		if last[0] != 0 {
			c.wantClosed()
		}
		return last[0] == 0
	})
	idlest.wantClosed()
	for _, c := range []*client{writing, locking, recent} {
		c.want(c.command(ping), 0)
	}
}

func TestServer_survivesMalformedCommands(t *testing.T) {
	t.Parallel()
	c := root(t, start(t))
	id := c.prepare("SELECT ?")
	for command, number := range map[string]uint16{
		"\x12":                                   1047,
		"\x03":                                   1065,
		"\x03SELEC 1":                            1064,
		"\x03SELECT 1; SELECT 2":                 1064,
		"\x16SELECT 1; SELECT 2":                 1064,
		"\x16SELECT * FROM chat.missing":         1146,
		"\x02missing":                            1049,
		"\x1b\x07\x00":                           1835,
		"\x1c" + id:                              1421,
		execute:                                  1243,
		execute + id:                             1835,
		execute + id + noCursor + "\x00\x00":     1835,
		execute + id + noCursor + "\x00\x01\x08": 1835,
		execute + id + noCursor + "\x00\x01\x0a\x00\x04\xea\x07\x02\x1e": 1366, // February 30
	} {
		c.want(c.command(command), number)
		c.want(c.command(ping), 0)
	}
}

func TestServer_commands(t *testing.T) {
	t.Parallel()
	s := start(t)
	s.MustSQL(t, servertest.Root(), "CREATE NAMESPACE other")
	c := user(t, s, "ana")
	c.want(c.command("\x02chat"), 0)

	c.send("\x04messages\x00")
	if columns, _ := c.untilEOF(); len(columns) != 2 ||
		!strings.HasPrefix(string(columns[0]), "\x03def\x04chat\x08messages\x08messages\x02id\x02id\x0c") {
		t.Errorf("columns %q", columns)
	}
	if r := c.command("\x09"); !strings.HasPrefix(string(r), "Uptime: ") {
		t.Errorf("statistics %q", r)
	}

	c.want(c.command("\x1b\x00\x00"), 0) // multi-statements
	c.send("\x03BEGIN; INSERT INTO messages VALUES (1, 'a'); COMMIT")
	for _, want := range []uint16{8 | 3, 8 | 3, 2} {
		if r := c.read(); r[0] != 0 || r.status() != want {
			t.Errorf("got %q, want the status %d", r, want)
		}
	}

	id := c.prepare("SELECT body FROM messages")
	c.want(c.command("\x02other"), 0)
	if rows, _ := c.rows(c.command(execute + id + "\x01\x01\x00\x00\x00")); len(rows) != 1 {
		t.Errorf("with a cursor, in another database: %q", rows)
	}
	c.want(c.command("\x03SELECT * FROM messages"), 1146)

	c.exec("BEGIN")
	c.exec("INSERT INTO chat.messages VALUES (2, 'b')")
	if r := c.command(reset); r.status() != 2 {
		t.Errorf("reset: %q", r)
	}
	c.want(c.command(execute+id+noCursor), 1243)
	if got := c.query("SELECT id FROM chat.messages"); got != "1" {
		t.Errorf("after the reset: %s", got)
	}
	if got := c.query("SELECT id FROM system.sessions WHERE connection = 'mysql'"); got != fmt.Sprint("mysql-", c.id) {
		t.Errorf("sessions: %s", got)
	}
	c.send("\x01")
	c.wantClosed()
}

func TestServer_changeUser(t *testing.T) {
	t.Parallel()
	s := start(t)
	c := user(t, s, "ana")
	c.exec("INSERT INTO chat.messages VALUES (1, 'private')")
	id := c.prepare("SELECT body FROM chat.messages")
	c.send("\x11bob\x00\x00chat\x00")
	c.want(c.authenticate(servertest.Token("bob", time.Hour)), 0)
	if got := c.query("SELECT body FROM messages"); got != "" {
		t.Errorf("bob reads %q", got)
	}
	c.want(c.command(execute+id+noCursor), 1243)
	c.send("\x11root\x00\x00\x00")
	c.want(c.authenticate("wrong-password"), 1045)
	c.wantClosed()
}

func TestServer_closesConnectionsWithInvalidCredentials(t *testing.T) {
	t.Parallel()
	s := start(t)
	s.MustSQL(t, servertest.Root(), "CREATE USER 'ana' WITH PASSWORD 'first-password'")
	idle, busy, admin := login(t, s, "ana", "first-password"), login(t, s, "ana", "first-password"), root(t, s)
	busy.send("\x03" + slowQuery)
	admin.exec("ALTER USER 'ana' SET PASSWORD 'second-password'")
	idle.wantClosed()
	busy.wantClosed()
	admin.want(admin.command(ping), 0)
	login(t, s, "bob", servertest.Token("bob", 3*time.Second)).wantClosed()
}

func TestServer_kill(t *testing.T) {
	t.Parallel()
	s := start(t)
	victim, same, stranger, admin := user(t, s, "ana"), user(t, s, "ana"), user(t, s, "bob"), root(t, s)
	id := strconv.Itoa(int(victim.id))
	same.exec("KILL QUERY " + id) // has no effect on an idle connection
	victim.send("\x03" + slowQuery)
	servertest.Eventually(t, "the query runs", func() bool { return slowQueries(admin) == "1" })
	stranger.want(stranger.command("\x03KILL QUERY "+id), 1094)
	same.exec("Kill Query " + id + ";")
	_, last := victim.rows(victim.read())
	victim.want(last, 1317)
	if got := victim.query("SELECT 1"); got != "1" {
		t.Errorf("after KILL QUERY: %s", got)
	}
	admin.exec("KILL " + id)
	victim.wantClosed()

	same.send("\x03" + slowQuery)
	servertest.Eventually(t, "the query runs", func() bool { return slowQueries(admin) == "1" })
	if err := same.net.Close(); err != nil {
		t.Fatal(err)
	}
	began := time.Now()
	servertest.Eventually(t, "the query ends with its client", func() bool { return slowQueries(admin) == "0" })
	if took := time.Since(began); took > 20*time.Second {
		t.Errorf("the query ran into its timeout after %s", took)
	}
}

func TestServer_stop(t *testing.T) {
	t.Parallel()
	s := start(t)
	idle, busy, silent := root(t, s), root(t, s), greeted(t, s)
	busy.send("\x03" + slowQuery)
	servertest.Eventually(t, "the query runs", func() bool { return slowQueries(idle) == "1" })
	s.BeginStop()
	idle.wantClosed()
	silent.wantClosed()
	if err := s.ForceStop(); err == nil || !strings.Contains(err.Error(), "1 requests") {
		t.Errorf("stop: %v", err)
	}
	busy.wantClosed()
}

func TestServer_port(t *testing.T) {
	t.Parallel()
	dev := func(env ...string) *servertest.Server {
		return servertest.StartWith(t, app.Options{Dev: true, Config: servertest.Config(t, env...)})
	}
	s := dev()
	login(t, s, "ana", "")
	_, port, _ := net.SplitHostPort(s.MySQLAddr)
	if busy := dev("KALAMDB_MYSQL_PORT=" + port); busy.MySQLAddr != "" || !strings.Contains(busy.Log.String(), "change mysql.port") {
		t.Errorf("with a busy port: %s", busy.Log)
	}
	if dev("KALAMDB_MYSQL_ENABLED=false").MySQLAddr != "" || servertest.Start(t).MySQLAddr != "" {
		t.Error("the port is open without being enabled")
	}
	config := servertest.Config(t, "KALAMDB_MYSQL_ENABLED=true", "KALAMDB_MYSQL_PORT="+port)
	if err := app.Run(t.Context(), app.Options{Config: config}); !fault.Is(err, fault.InUse) {
		t.Errorf("with a busy port and without --dev: %v", err)
	}
}

func TestServer_answersAChangeOfItsOwnCredentials(t *testing.T) {
	t.Parallel()
	s := start(t)
	s.MustSQL(t, servertest.Root(), "CREATE USER 'ana' WITH PASSWORD 'password-0'")
	for i := range 3 {
		c := login(t, s, "ana", fmt.Sprint("password-", i))
		c.exec(fmt.Sprintf("ALTER USER 'ana' SET PASSWORD 'password-%d';", i+1))
		c.wantClosed()
	}
}

func TestServer_keepsTheLastConnectionForADBA(t *testing.T) {
	t.Parallel()
	s := start(t, "KALAMDB_MYSQL_CONNECTIONS=2")
	s.MustSQL(t, servertest.Root(), "CREATE USER 'worker' WITH PASSWORD 'first-password' ROLE service")
	login(t, s, "worker", "first-password")
	c, last := tryLogin(t, s, "worker", "first-password")
	c.want(last, 1040)
	c.wantClosed()
	root(t, s)
}
