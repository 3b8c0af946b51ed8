package engine_test

import (
	"context"
	"errors"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/engine"
)

// whileRunning has a SELECT of alice run while f does, and returns how it ended.
func whileRunning(ctx context.Context, db *engine.Engine, f func()) error {
	req := engine.Request{
		SQL:       "SELECT id, content FROM chat.messages WHERE content <> 'my secret' /* and so on */",
		Namespace: "chat", RequestID: "r-7", Remote: "192.0.2.1",
	}
	return db.Execute(ctx, alice, req, func(res *engine.Result) error {
		f()
		for {
			if _, err := res.Rows.Next(ctx); errors.Is(err, io.EOF) {
				return nil
			} else if err != nil {
				return err
			}
		}
	})
}

func TestEngine_KillQuery(t *testing.T) {
	t.Parallel()
	b := inMemory(t)
	b.Chat()
	b.Run(alice, "INSERT INTO chat.messages VALUES (1, 1, 'a'), (1, 2, 'b')")
	const list = "SELECT kind, statement, namespace, remote_address, request_id, user_id " +
		"FROM system.processes WHERE user_id = 'alice' AND request_id IS NOT NULL"
	const seen = "SELECT SELECT id, content FROM chat.messages WHERE content <> ? chat 192.0.2.1 r-7 alice"
	id := ""
	err := whileRunning(t.Context(), b.DB, func() {
		for _, who := range []engine.Identity{alice, root} {
			got := strings.Join(rowsOf(b.Run(who, list)), "")
			if strings.TrimSpace(got) != seen {
				t.Errorf("%s sees %q", who.Caller, got)
			}
		}
		for _, r := range b.Run(bob, "SHOW PROCESSLIST").Rows {
			if r[2].Str() != "bob" {
				t.Errorf("bob sees %v", r)
			}
		}
		id = b.Run(alice, "SELECT id FROM system.processes WHERE request_id = 'r-7'").Rows[0][0].Str()
		b.Fails(bob, fault.NotFound, "KILL QUERY '"+id+"'")
		b.Fails(service, fault.NotFound, "KILL QUERY '"+id+"'")
		b.Run(root, "KILL QUERY '"+id+"'")
	})
	if !fault.Is(err, fault.QueryKilled) {
		t.Errorf("the statement ended with %v", err)
	}
	b.Fails(root, fault.NotFound, "KILL QUERY '"+id+"'")
	if err := whileRunning(t.Context(), b.DB, func() {}); err != nil {
		t.Errorf("the next statement ended with %v", err)
	}
	b.Want(root, "1", "SELECT COUNT(*) FROM system.processes")
}

func TestEngine_SlowQueries(t *testing.T) {
	t.Parallel()
	b := open(t, "", engine.Options{
		Storage: engine.Memory, RootPassword: "root password", SlowStatements: time.Nanosecond,
	})
	b.Chat()
	b.Run(alice, "INSERT INTO chat.messages VALUES (1, 1, 'my secret')")
	b.Fails(alice, fault.ColumnNotFound, `SELECT id FROM chat.messages WHERE content = "my secret"`)
	const list = "SELECT kind, statement, outcome FROM system.slow_queries " +
		"WHERE user_id = 'alice' AND statement LIKE '%messages%' ORDER BY started_at"
	want := "INSERT INSERT INTO chat.messages VALUES (?, ?, ?) success " +
		"SELECT SELECT id FROM chat.messages WHERE content = ? COLUMN_NOT_FOUND "
	if got := strings.Join(rowsOf(b.Run(root, list)), ""); got != want {
		t.Errorf("root sees %s", got)
	}
	if rows := b.Run(bob, "SELECT * FROM system.slow_queries").Rows; len(rows) != 0 {
		t.Errorf("bob sees %v", rows)
	}
}

func testClusterKillQueryOfAnotherNode(t *testing.T) {
	ns := startNodes(t, 2)
	ns.must(1, root, "CREATE NAMESPACE chat")
	ns.must(1, root, "CREATE TABLE chat.messages (id INT PRIMARY KEY, content TEXT)")
	ns.must(1, alice, "INSERT INTO chat.messages VALUES (1, 'a'), (2, 'b')")
	for at := ident.NodeID(1); at <= 2; at++ {
		other := ns.engine(3 - at)
		err := whileRunning(t.Context(), ns.engine(at), func() {
			found, err := other.Query(t.Context(), root,
				"SELECT id, node FROM system.processes WHERE request_id = 'r-7'")
			if err != nil || len(found.Rows) != 1 || found.Rows[0][1].Int() != int64(at) {
				t.Fatalf("the other node than %d sees %v, %v", at, found.Rows, err)
			}
			kill := "KILL QUERY '" + found.Rows[0][0].Str() + "'"
			if at == 2 {
				kill = "SELECT 1; " + kill + "; SELECT 2"
			}
			if _, err = other.Query(t.Context(), alice, kill); err != nil {
				t.Errorf("%s: %v", kill, err)
			}
		})
		if !fault.Is(err, fault.QueryKilled) {
			t.Errorf("at node %d the statement ended with %v", at, err)
		}
	}
}
