package mysqlwire_test

import (
	"context"
	"errors"
	"net/http"
	"regexp"
	"strings"
	"testing"

	"github.com/go-sql-driver/mysql"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/wire"
	"github.com/kalamdb/kalamdb-go/internal/testkit/blackbox"
	"github.com/kalamdb/kalamdb-go/internal/testkit/timelimit"
	"github.com/kalamdb/kalamdb-go/server/servertest"
	"github.com/kalamdb/kalamdb-go/sql/dialect"
)

var aString = regexp.MustCompile(`'[^']*'`)

// protocol runs a statement, and returns its error as text, or "".
type protocol func(sql string, params ...any) string

func dial(t *testing.T, s *servertest.Server, who servertest.Header) *blackbox.Socket {
	t.Helper()
	header := make(http.Header)
	who(header)
	socket, err := blackbox.Dial(t.Context(), s.URL, header)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = socket.Close() })
	return socket
}

// exchange sends a message, and returns the next one of a type, or an error message.
func exchange(t *testing.T, socket *blackbox.Socket, message map[string]any, reply string) *blackbox.Message {
	t.Helper()
	if err := socket.Send(message); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), timelimit.Patience)
	defer cancel()
	for {
		m, err := socket.Read(ctx)
		if err != nil {
			t.Fatal(err)
		}
		if m.Type == reply || m.Type == "error" {
			return m
		}
	}
}

func protocols(t *testing.T, s *servertest.Server, user, password string) map[string]protocol {
	who := servertest.Basic(user, password)
	socket := dial(t, s, who)
	db := open(t, s, func(c *mysql.Config) { c.User, c.Passwd = user, password })
	return map[string]protocol{
		"HTTP": func(sql string, params ...any) string {
			if _, res := s.SQL(t, who, wire.SQLRequest{SQL: sql, Params: params}); res.Error != nil {
				return res.Error.Message
			}
			return ""
		},
		"WebSocket": func(sql string, params ...any) string {
			m := exchange(t, socket, map[string]any{"type": "query", "id": "q", "sql": sql, "params": params}, "result")
			if m.Error != nil {
				return m.Error.Message
			}
			return m.Message
		},
		"MySQL": func(sql string, params ...any) string {
			var refused *mysql.MySQLError
			if _, err := db.Exec(sql, params...); errors.As(err, &refused) {
				return refused.Message
			} else if err != nil {
				t.Fatalf("%s: %v", sql, err)
			}
			return ""
		},
	}
}

// The account can only read, so the examples change nothing, and each has one outcome.
func TestParams_replaceTheStringsOfEveryKind(t *testing.T) {
	t.Parallel()
	s := servertest.Start(t, enabled)
	s.MustSQL(t, servertest.Root(), `CREATE NAMESPACE chat;
		CREATE TABLE chat.messages (id BIGINT PRIMARY KEY, sender TEXT, content TEXT);
		CREATE USER 'viewer' WITH PASSWORD 'a password' READ ONLY`)
	statements := []string{
		"EXECUTE AS USER 'viewer' (SELECT 'a', DATE '2026-01-01')", "SHOW TABLES LIKE 'm%'",
		"SELECT * FROM JSON_TABLE('[1]', '$[*]' COLUMNS (x INT PATH '$.a' DEFAULT '5' ON EMPTY)) j",
		"CREATE TABLE chat.t (a ENUM('x', 'y') DEFAULT 'x' COMMENT 'c', b TEXT AS (CONCAT(a, '!')), CHECK (a <> 'y'))",
		"CREATE VIEW chat.v AS SELECT 'a' AS a", "SET search_path TO 'chat'",
		"CREATE FLOW chat.f ON SCHEDULE '0 3 * * *' TIME ZONE 'UTC' DO (WAIT '1m'; HTTP GET 'https://host.invalid/')",
	}
	for _, k := range dialect.Kinds() {
		if aString.MatchString(k.Example) {
			statements = append(statements, k.Example)
		}
	}
	for name, run := range protocols(t, s, "viewer", "a password") {
		for _, sql := range statements {
			var params []any
			text := aString.ReplaceAllStringFunc(sql, func(literal string) string {
				params = append(params, strings.Trim(literal, "'"))
				return "?"
			})
			if got, want := run(text, params...), run(sql); got != want {
				t.Errorf("%s over %s: %q, but with literals: %q", text, name, got, want)
			}
		}
	}
}

func TestParams_takeEffect(t *testing.T) {
	t.Parallel()
	s := servertest.WithMessages(t, enabled)
	db := open(t, s)
	for name, run := range protocols(t, s, "root", servertest.RootPassword) {
		user := name + `'\ ?`
		must := func(sql string, params ...any) {
			t.Helper()
			if problem := run(sql, params...); problem != "" {
				t.Fatalf("%s over %s: %s", sql, name, problem)
			}
		}
		must("CREATE USER ?", user)
		must("EXECUTE AS USER ? (INSERT INTO chat.messages VALUES (?, ?))", user, 1, name)
		if got := firstRow(t, db, "SELECT _owner FROM chat.*.messages WHERE body = ?", name); got[0] != user {
			t.Errorf("the row belongs to %s, want %s", got[0], user)
		}
		if got := firstRow(t, db, "SELECT COUNT(*) FROM system.audit_log WHERE object = ?", user); got[0] != "1" {
			t.Errorf("the audit log has %s entries about %s", got[0], user)
		}
		live := exchange(t, dial(t, s, servertest.Root()), map[string]any{"type": "subscribe", "subscription": map[string]any{
			"id": "s", "params": []any{user, name, "conflate"},
			"sql": "EXECUTE AS USER $1 (SUBSCRIBE TO chat.messages WHERE body = $2 OPTIONS (policy = $3))",
		}}, "initial_data_batch")
		if len(live.Rows) != 1 {
			t.Errorf("the live query starts with %s", live.Raw)
		}
		must("ERASE USER ?", user)
		must("WAIT FOR JOB ? TIMEOUT ?", firstRow(t, db, "SELECT job_id FROM system.erasures ORDER BY id DESC")[0], "60s")
		if got := firstRow(t, db, "SELECT COUNT(*) FROM chat.*.messages"); got[0] != "0" {
			t.Errorf("%s rows are left after the erasure over %s", got[0], name)
		}
	}
}

func TestParams_identifyARequest(t *testing.T) {
	t.Parallel()
	s := servertest.WithMessages(t)
	send := func(comment string) *wire.Error {
		_, res := s.SQL(t, servertest.Root(), wire.SQLRequest{RequestID: "r", SQL: "ALTER TABLE chat.messages COMMENT $1",
			Params: []any{comment}})
		return res.Error
	}
	if first, again := send("one"), send("one"); first != nil || again != nil {
		t.Fatal(first, again)
	}
	if e := send("another"); e == nil || e.Code != fault.InvalidParameter {
		t.Errorf("the same request id with another value: %v", e)
	}
}
