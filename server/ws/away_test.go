package ws_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/wire"
	"github.com/kalamdb/kalamdb-go/internal/testkit/timelimit"
	"github.com/kalamdb/kalamdb-go/server/servertest"
)

// apart starts two servers of which one has the rows of all users, and returns that one
// and the other. Both have what servertest.WithMessages makes.
func apart(t *testing.T, env ...string) (with, without *servertest.Server) {
	t.Helper()
	nodes := servertest.StartNodes(t, 2, append([]string{
		"KALAMDB_STORAGE_SHARDS=1", "KALAMDB_CLUSTER_REPLICAS=1",
	}, env...)...)
	servertest.Eventually(t, "the shard of users is at one node", func() bool {
		with, without = nil, nil
		for _, s := range nodes {
			got := s.MustSQL(t, servertest.Root(), "SELECT held, state FROM system.shards WHERE shard = 1")
			switch fmt.Sprint(got[0].Rows) {
			case "[[true ready]]":
				with = s
			case "[[false ready]]":
				without = s
			}
		}
		return with != nil && without != nil
	})
	with.MustSQL(t, servertest.Root(), `CREATE NAMESPACE chat;
		CREATE USER TABLE chat.messages (id BIGINT, body TEXT NOT NULL, PRIMARY KEY (id))`)
	return with, without
}

// TestAway_system has a client follow rows at a node that does not have them. Its parts share
// two nodes, one after another, and have a user each.
func TestAway_system(t *testing.T) {
	t.Parallel()
	with, without := apart(t, "KALAMDB_LIVE_QUEUE_SIZE=64KiB")
	for name, part := range map[string]func(t *testing.T, user string, with, without *servertest.Server){
		"batches":     awayBatches,
		"windows":     awayWindows,
		"wrong input": awayWrongInput,
		"policies":    awayPolicies,
		"listings":    awayListings,
		"logins":      awayLogins,
		"revoked":     awayRevoked,
		"streams":     awayStreams,
		"schema":      awaySchema,
		"parameters":  followsWithParams,
		"as":          followsFor,
		"plain":       followsPlain,
	} {
		t.Run(name, func(t *testing.T) {
			part(t, "user of "+name, with, without)
		})
	}
}

func awayBatches(t *testing.T, name string, with, without *servertest.Server) {
	c := login(t, without, name)
	for i := range 7 {
		with.MustSQL(t, user(name), "INSERT INTO chat.messages VALUES ($1, 'x')", i)
	}
	c.send(`{"type":"query","id":"q","sql":"USE chat"}`)
	c.expect("result")
	c.send(`{"type":"subscribe","subscription":{"id":"a \"<1>\"","sql":"SELECT id FROM messages",` +
		`"options":{"batch_size":3}}}`)
	if ack := c.expect(wire.TypeSubscriptionAck); ack.text("subscription_id") != `a "<1>"` {
		t.Errorf("ack = %v", ack)
	}
	if n := c.ready(`a "<1>"`); n != 7 {
		t.Errorf("%d rows", n)
	}
	for i := range 20 { // each by another way
		at := []*servertest.Server{with, without}[i%2]
		at.MustSQL(t, user(name), "INSERT INTO chat.messages VALUES ($1, 'x'), ($2, 'y')", 100+2*i, 101+2*i)
		for j := range 2 {
			m := c.expect(wire.TypeChange)
			row := m["rows"].([]any)[0].(map[string]any)
			if row["id"] != fmt.Sprint(100+2*i+j) || m["commit"] != (j == 1) {
				t.Fatalf("change %d, %d = %v", i, j, m)
			}
		}
	}
	c.send(`{"type":"unsubscribe","subscription_id":"a \"<1>\""}`)
	c.send(`{"type":"subscribe","subscription":{"id":"a \"<1>\"","sql":"SELECT id FROM messages"}}`)
	if m := c.expect(wire.TypeUnsubscribed); m.text("reason") != "unsubscribed" || m.text("seq") == "" {
		t.Errorf("unsubscribed = %v", m)
	}
	c.expect(wire.TypeSubscriptionAck)
	if n := c.ready(`a "<1>"`); n != 47 {
		t.Errorf("%d rows", n)
	}
}

func awayWindows(t *testing.T, name string, with, without *servertest.Server) {
	for i := range 9 {
		with.MustSQL(t, user(name), "INSERT INTO chat.messages VALUES ($1, 'x')", i)
	}
	c := login(t, without, name)
	c.subscribe("w", "SELECT id FROM chat.messages ORDER BY id DESC LIMIT 3")
	c.ready("w")
	c.send(`{"type":"load_older","subscription_id":"w","count":4}`)
	if n := c.ready("w"); n != 4 {
		t.Errorf("%d older rows", n)
	}
	c.send(`{"type":"load_older","subscription_id":"w","count":0}`)
	c.expectError("INVALID_PARAMETER")
	with.MustSQL(t, user(name), "DELETE FROM chat.messages WHERE id = 8")
	if m := c.expect(wire.TypeChange); m.text("change_type") != "delete" || m["position"] != 0.0 {
		t.Errorf("change = %v", m)
	}
	if m := c.expect(wire.TypeChange); m.text("change_type") != "insert" || m["position"] != 6.0 {
		t.Errorf("change = %v", m)
	}
}

func awayWrongInput(t *testing.T, name string, _, without *servertest.Server) {
	c := login(t, without, name)
	for sql, code := range map[string]string{
		"SELECT * FROM chat.nothing": "TABLE_NOT_FOUND", "SELECT nope FROM chat.messages": "COLUMN_NOT_FOUND",
		"SELECT * FROM chat.messages WHERE": "INVALID_SQL", "DELETE FROM chat.messages": "LIVE_UNSUPPORTED_QUERY",
		"SELECT * FROM chat.\"someone\".messages": "PERMISSION_DENIED",
	} {
		c.send(`{"type":"subscribe","subscription":{"id":"a","sql":%q}}`, sql)
		if m := c.expectError(code); m.text("subscription_id") != "a" {
			t.Errorf("%s: %v", sql, m)
		}
	}
	c.send(`{"type":"subscribe","subscription":{"id":"a","sql":"SELECT * FROM chat.messages",` +
		`"options":{"policy":"none"}}}`)
	c.expectError("INVALID_PARAMETER")
	c.send(`{"type":"open","subscription_id":"a","sql":"SELECT * FROM chat.messages"}`) // is for nodes
	c.expectError("MALFORMED_REQUEST")
	// What ends before it is open leaves nothing.
	for range 10 {
		c.send(`{"type":"subscribe","subscription":{"id":"a","sql":"SELECT * FROM chat.messages"}}`)
		c.send(`{"type":"unsubscribe","subscription_id":"a"}`)
	}
	for ended := 0; ended < 10; {
		if m := c.recv(); m.text("type") == string(wire.TypeUnsubscribed) {
			ended++
		}
	}
	servertest.Eventually(t, "nothing is followed", func() bool {
		return len(listed(t, without, user(name))) == 0
	})
}

// listed returns ids of live queries.
func listed(t *testing.T, s *servertest.Server, who servertest.Header) (ids []string) {
	t.Helper()
	for _, row := range s.MustSQL(t, who, "SELECT id FROM system.live_queries")[0].Rows {
		ids = append(ids, fmt.Sprint(row[0]))
	}
	return ids
}

// awayPolicies has clients that do not read be told by their policies.
func awayPolicies(t *testing.T, name string, with, without *servertest.Server) {
	open := func(policy string) *client {
		c := login(t, without, name)
		c.send(`{"type":"subscribe","subscription":{"id":"a","sql":"SELECT * FROM chat.messages",`+
			`"options":{"policy":%q}}}`, policy)
		c.expect(wire.TypeSubscriptionAck)
		c.ready("a")
		return c
	}
	replay, conflate, disconnect := open("replay"), open("conflate"), open("disconnect")
	body := strings.Repeat("x", 400<<10)
	const rows = 40
	for i := range rows {
		with.MustSQL(t, user(name), "REPLACE INTO chat.messages VALUES ($1, $2)", i%4, body+fmt.Sprint(i))
	}
	last := func(m message) string {
		return strings.TrimLeft(m["rows"].([]any)[0].(map[string]any)["body"].(string), "x")
	}
	for i := range rows {
		if m := replay.recv(); last(m) != fmt.Sprint(i) {
			t.Fatalf("change %d is %s", i, last(m))
		}
	}
	told := 1
	for last(conflate.expect(wire.TypeChange)) != fmt.Sprint(rows-1) {
		told++
	}
	if told >= rows {
		t.Errorf("all %d changes were told", told)
	}
	m := disconnect.recv()
	for m.text("type") == string(wire.TypeChange) {
		m = disconnect.recv()
	}
	if m.text("type") != string(wire.TypeError) || m.text("code") != "SLOW_CONSUMER" {
		t.Fatalf("got %v", m)
	}
	if m = disconnect.expect(wire.TypeUnsubscribed); m.text("reason") != "slow_consumer" {
		t.Errorf("unsubscribed = %v", m)
	}
}

// awayListings lists, traces and kills at either node, with the rights of who asks.
func awayListings(t *testing.T, name string, with, without *servertest.Server) {
	i := 0
	for _, at := range []*servertest.Server{with, without} {
		for _, asked := range []*servertest.Server{with, without} {
			i++
			c := login(t, at, name)
			c.subscribe("a", "SELECT * FROM chat.messages")
			c.ready("a")
			ids := listed(t, asked, user(name))
			if len(ids) != 1 || len(listed(t, asked, user("mallory"))) != 0 {
				t.Fatalf("%v are listed", ids)
			}
			got := asked.MustSQL(t, servertest.Root(),
				"SELECT user_id, connection FROM system.live_queries WHERE id = '"+ids[0]+"'")
			if want := fmt.Sprintf("[[%s %s]]", name, c.conn.LocalAddr()); fmt.Sprint(got[0].Rows) != want {
				t.Errorf("listed %v, want %s", got[0].Rows, want)
			}
			with.MustSQL(t, user(name), "INSERT INTO chat.messages VALUES ($1, 'x')", i)
			c.expect(wire.TypeChange)
			trace := asked.MustSQL(t, user(name), fmt.Sprintf("TRACE DELIVERY '%s' FOR %d", ids[0], i))
			if len(trace[0].Rows) == 0 {
				t.Error("nothing is traced")
			}
			kill := wire.SQLRequest{SQL: "KILL LIVE QUERY '" + ids[0] + "'"}
			if _, a := asked.SQL(t, user("mallory"), kill); a.Error == nil || a.Error.Code != "NOT_FOUND" {
				t.Errorf("a stranger kills: %v", a.Error)
			}
			asked.MustSQL(t, user(name), kill.SQL)
			if m := c.expect(wire.TypeUnsubscribed); m.text("reason") != "killed" {
				t.Errorf("unsubscribed = %v", m)
			}
		}
	}
}

// awayLogins has a live query go on when its first token has ended, and end when another
// user logs in on its connection.
func awayLogins(t *testing.T, name string, with, without *servertest.Server) {
	const life = 2 * time.Second
	start := time.Now()
	c := dial(t, without, http.Header{"Authorization": {"Bearer " + servertest.Token(name, life)}})
	c.expect(wire.TypeAuthSuccess)
	c.subscribe("a", "SELECT * FROM chat.messages")
	c.ready("a")
	c.expect(wire.TypeAuthExpiring)
	c.send(`{"type":"authenticate","method":"jwt","token":%q}`, servertest.Token(name, time.Hour))
	c.expect(wire.TypeAuthSuccess)
	for i := 0; time.Since(start) < life; i++ {
		with.MustSQL(t, user(name), "INSERT INTO chat.messages VALUES ($1, 'x')", i)
		c.expect(wire.TypeChange)
	}
	c.send(`{"type":"authenticate","method":"jwt","token":%q}`, servertest.Token("another", time.Hour))
	told := map[string]bool{}
	for !told["auth_success"] || !told["unsubscribed access_revoked"] {
		m := c.recv()
		told[strings.TrimSpace(m.text("type")+" "+m.text("reason"))] = true
	}
	c.subscribe("a", "SELECT * FROM chat.messages")
	if n := c.ready("a"); n != 0 {
		t.Errorf("another user sees %d rows", n)
	}
}

func awayRevoked(t *testing.T, _ string, with, without *servertest.Server) {
	root := servertest.Root()
	with.MustSQL(t, root, "CREATE USER 'gone' WITH PASSWORD 'secret-secret' ROLE service")
	c := dial(t, without, basic("gone", "secret-secret"))
	c.expect(wire.TypeAuthSuccess)
	c.subscribe("a", "SELECT * FROM chat.messages")
	c.ready("a")
	with.MustSQL(t, root, "DROP USER 'gone'")
	if _, r := c.expectClose(); r.Code != "INVALID_CREDENTIALS" || r.Reconnect {
		t.Errorf("closed: %+v", r)
	}
}

// awayStreams follows a stream that all write to, which is on one shard.
func awayStreams(t *testing.T, name string, with, without *servertest.Server) {
	root := servertest.Root()
	with.MustSQL(t, root, "CREATE STREAM TABLE chat.events (id BIGINT PRIMARY KEY) "+
		"WITH (TTL = '1h', SCOPE = 'namespace')")
	for _, at := range []*servertest.Server{with, without} {
		c := login(t, at, name)
		c.subscribe("a", "SELECT * FROM chat.events")
		c.ready("a")
		id := time.Now().UnixNano()
		without.MustSQL(t, root, "INSERT INTO chat.events VALUES ($1)", id)
		if m := c.expect(wire.TypeChange); m["rows"].([]any)[0].(map[string]any)["id"] != fmt.Sprint(id) {
			t.Errorf("change = %v", m)
		}
	}
}

// awaySchema has the other node open a live query again whose table has changed.
func awaySchema(t *testing.T, name string, with, without *servertest.Server) {
	root := servertest.Root()
	with.MustSQL(t, root, "CREATE TABLE chat.altered (id BIGINT PRIMARY KEY)")
	c := login(t, without, name)
	c.subscribe("a", "SELECT id FROM chat.altered")
	c.ready("a")
	with.MustSQL(t, root, "ALTER TABLE chat.altered ADD COLUMN more INT")
	m := c.expect(wire.TypeSchema)
	with.MustSQL(t, user(name), "INSERT INTO chat.altered VALUES (1, 2)")
	for m.text("type") == string(wire.TypeSchema) { // of each time that the node looked
		m = c.recv()
	}
	if m.text("change_type") != "insert" {
		t.Errorf("change = %v", m)
	}
	with.MustSQL(t, root, "DROP TABLE chat.altered")
	if m = c.expect(wire.TypeUnsubscribed); m.text("reason") != "table_dropped" {
		t.Errorf("unsubscribed = %v", m)
	}
}

// TestAway_ShardMoves_system has a shard go to another node while clients of all nodes follow it
// and rows are written: each is told of every row once, and of nothing else.
func TestAway_ShardMoves_system(t *testing.T) {
	t.Parallel()
	nodes := servertest.StartNodes(t, 3, "KALAMDB_STORAGE_SHARDS=1", "KALAMDB_CLUSTER_REPLICAS=1")
	root := servertest.Root()
	where := func(s *servertest.Server) string {
		return fmt.Sprint(s.MustSQL(t, root, "SELECT replicas, state FROM system.shards WHERE shard = 1")[0].Rows)
	}
	var from int
	servertest.Eventually(t, "the shard of users is at one node", func() bool {
		n, err := fmt.Sscanf(where(nodes[0]), "[[%d ready]]", &from)
		return n == 1 && err == nil
	})
	nodes[0].MustSQL(t, root, `CREATE NAMESPACE chat;
		CREATE USER TABLE chat.messages (id BIGINT, body TEXT NOT NULL, PRIMARY KEY (id))`)
	var clients []*client
	for _, s := range nodes {
		c := login(t, s, "alice")
		c.subscribe("a", "SELECT id FROM chat.messages")
		c.ready("a")
		clients = append(clients, c)
	}
	writer := nodes[from%3]
	moved := false
	written := 0
	deadline := time.Now().Add(timelimit.Patience)
	for after := 0; after < 20; written++ {
		if time.Now().After(deadline) {
			t.Fatalf("the shard did not leave node %d: %s", from, where(writer))
		}
		writer.MustSQL(t, user("alice"), "INSERT INTO chat.messages VALUES ($1, 'x')", written)
		if written == 10 {
			writer.MustSQL(t, root, fmt.Sprintf("CLUSTER LEAVE %d", from))
		}
		if written > 10 && !moved {
			now := where(writer)
			moved = strings.HasSuffix(now, "ready]]") && now != fmt.Sprintf("[[%d ready]]", from)
		}
		if moved {
			after++
		}
	}
	for at, c := range clients {
		for i := range written {
			m := c.expect(wire.TypeChange)
			if id := m["rows"].([]any)[0].(map[string]any)["id"]; id != fmt.Sprint(i) {
				t.Fatalf("node %d, change %d tells of row %v", at+1, i, id)
			}
		}
	}
	t.Logf("%d rows, the shard was at node %d", written, from)
}
