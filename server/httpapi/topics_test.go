package httpapi_test

import (
	"encoding/base64"
	"encoding/json"
	"net/http"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/wire"
	"github.com/kalamdb/kalamdb-go/server/servertest"
)

// TestTopics sends what clients of the public KalamDB send, and reads answers as they do.
func TestTopics(t *testing.T) {
	t.Parallel()
	s := servertest.WithMessages(t)
	root := servertest.Root()
	s.MustSQL(t, root, "CREATE TOPIC chat.news")
	s.MustSQL(t, root, "ALTER TOPIC chat.news ADD SOURCE chat.messages ON INSERT")
	ask := func(path, body string, want int, as servertest.Header) (answer map[string]any) {
		t.Helper()
		res, b := s.Do(t, http.MethodPost, path, strings.NewReader(body), as)
		if err := json.Unmarshal(b, &answer); err != nil || res.StatusCode != want {
			t.Fatalf("%s %s: %d %s, want %d", path, body, res.StatusCode, b, want)
		}
		return answer
	}
	first := ask(wire.PathConsume, `{"topic_id":"chat.news","group_id":"g","start":"Latest","limit":10,
		"partition_id":0}`, http.StatusOK, root)
	if list, ok := first["messages"].([]any); !ok || len(list) > 0 || first["next_offset"] != 0.0 ||
		first["has_more"] != false {
		t.Errorf("an empty topic answers %v", first)
	}
	s.MustSQL(t, user("alice"), "INSERT INTO chat.messages VALUES (7, 'hi')")
	got := ask(wire.PathConsume, `{"topic_id":"chat.news","group_id":"g","start":{"Offset":0},"limit":10,
		"partition_id":0,"timeout_seconds":30}`, http.StatusOK, root)
	list, _ := got["messages"].([]any)
	if len(list) != 1 || got["next_offset"] != 1.0 {
		t.Fatalf("answered %v", got)
	}
	m, _ := list[0].(map[string]any)
	text, _ := m["payload"].(string)
	payload, err := base64.StdEncoding.DecodeString(text)
	if err != nil || string(payload) != `{"id":"7","body":"hi","_table":"chat.messages"}` {
		t.Errorf("payload %s, %v", payload, err)
	}
	if at, _ := m["timestamp_ms"].(float64); at < 1e12 || m["topic_id"] != "chat.news" ||
		m["partition_id"] != 0.0 || m["offset"] != 0.0 || m["key"] != "7" || m["user"] != "alice" ||
		m["op"] != "Insert" || m["source_table"] != "chat.messages" {
		t.Errorf("message %v", m)
	}
	acked := ask(wire.PathAck, `{"topic_id":"chat.news","group_id":"g","partition_id":0,"upto_offset":0}`,
		http.StatusOK, root)
	if acked["success"] != true || acked["acknowledged_offset"] != 0.0 {
		t.Errorf("acknowledged %v", acked)
	}
	ends := ask(wire.PathOffsets, `{"partitions":[{"topic_id":"chat.news","partition_id":0},
		{"topic_id":"chat.news"}]}`, http.StatusOK, root)
	if all, _ := ends["offsets"].([]any); len(all) != 1 ||
		all[0].(map[string]any)["next_offset"] != 1.0 || all[0].(map[string]any)["last_offset"] != 0.0 {
		t.Errorf("ends %v", ends)
	}

	for _, c := range []struct {
		path, body string
		as         servertest.Header
		status     int
		code       string
	}{
		{wire.PathConsume, `{"topic_id":"chat.news"}`, user("alice"), http.StatusForbidden, "FORBIDDEN"},
		{wire.PathAck, `{"topic_id":"chat.news","group_id":"g","upto_offset":0}`, user("alice"),
			http.StatusForbidden, "FORBIDDEN"},
		{wire.PathConsume, `{"topic_id":"none"}`, root, http.StatusNotFound, "NOT_FOUND"},
		{wire.PathOffsets, `{"partitions":[{"topic_id":"none"}]}`, root, http.StatusNotFound, "NOT_FOUND"},
		{wire.PathConsume, `{"topic_id":"chat.news","partition_id":1}`, root, http.StatusNotFound,
			"NOT_FOUND"},
		{wire.PathConsume, `{"topic_id":"chat.news","start":{"Offset":9}}`, root, http.StatusBadRequest,
			"OFFSET_OUT_OF_RANGE"},
		{wire.PathConsume, `{"topic_id":"chat.news","start":"soon"}`, root, http.StatusBadRequest,
			"INVALID_PARAMETER"},
		{wire.PathAck, `{"topic_id":"chat.news","group_id":"g","upto_offset":9}`, root,
			http.StatusBadRequest, "OFFSET_OUT_OF_RANGE"},
		{wire.PathAck, `{"topic_id":"chat.news","group_id":"g"}`, root, http.StatusBadRequest,
			"INVALID_PARAMETER"},
		{wire.PathAck, `{"topic_id":"chat.news","group_id":" ","upto_offset":0}`, root,
			http.StatusBadRequest, "INVALID_PARAMETER"},
	} {
		if got := ask(c.path, c.body, c.status, c.as); got["code"] != c.code || got["error"] == "" {
			t.Errorf("%s %s: %v, want %s", c.path, c.body, got, c.code)
		}
	}
	if got := ask(wire.PathConsume, `{"topic_id":"chat.news","limit":0}`, http.StatusOK, root); len(
		got["messages"].([]any)) != 1 {
		t.Errorf("a limit of 0 answers %v", got)
	}
}

func TestTopics_extendAndNack(t *testing.T) {
	t.Parallel()
	s := servertest.WithMessages(t)
	root := servertest.Root()
	s.MustSQL(t, root, "CREATE TOPIC news")
	s.MustSQL(t, root, "ALTER TOPIC news ADD SOURCE chat.messages ON INSERT")
	s.MustSQL(t, user("alice"), "INSERT INTO chat.messages VALUES (7, 'hi')")
	for _, c := range []struct {
		path, fields string
		as           servertest.Header
		status       int
		want         string
	}{
		{wire.PathConsume, `"visibility_seconds":0.001,"timeout_seconds":30`, root, http.StatusOK, `"offset":0`},
		{wire.PathConsume, `"visibility_seconds":0.001,"timeout_seconds":30`, root, http.StatusOK, `"offset":0`},
		{wire.PathExtend, `"offset":0,"visibility_seconds":600`, root, http.StatusOK, `"success":true`},
		{wire.PathConsume, `"limit":1`, root, http.StatusOK, `"messages":[]`},
		{wire.PathNack, `"offset":0`, root, http.StatusOK, `"dead_letter":false`},
		{wire.PathExtend, `"offset":0,"visibility_seconds":600`, root, http.StatusNotFound, "NOT_FOUND"},
		{wire.PathConsume, `"limit":1`, root, http.StatusOK, `"offset":0`},
		{wire.PathNack, `"offset":0,"delay_seconds":600`, root, http.StatusOK, `"success":true`},
		{wire.PathConsume, `"limit":1`, root, http.StatusOK, `"messages":[]`},

		{wire.PathConsume, `"visibility_seconds":1e300`, root, http.StatusBadRequest, "INVALID_PARAMETER"},
		{wire.PathExtend, `"offset":0`, root, http.StatusBadRequest, "INVALID_PARAMETER"},
		{wire.PathNack, `"delay_seconds":1`, root, http.StatusBadRequest, "INVALID_PARAMETER"},
		{wire.PathNack, `"offset":0,"delay_seconds":-1`, root, http.StatusBadRequest, "INVALID_PARAMETER"},
		{wire.PathNack, `"offset":9`, root, http.StatusBadRequest, "OFFSET_OUT_OF_RANGE"},
		{wire.PathNack, `"offset":0`, user("alice"), http.StatusForbidden, "FORBIDDEN"},
		{wire.PathExtend, `"offset":0,"visibility_seconds":1`, user("alice"), http.StatusForbidden, "FORBIDDEN"},
	} {
		body := `{"topic_id":"news","group_id":"g",` + c.fields + "}"
		res, b := s.Do(t, http.MethodPost, c.path, strings.NewReader(body), c.as)
		if res.StatusCode != c.status || !strings.Contains(string(b), c.want) {
			t.Errorf("%s %s: %d %s, want %d %s", c.path, c.fields, res.StatusCode, b, c.status, c.want)
		}
	}
}

func TestTopics_extendAndNackNeedPartition(t *testing.T) {
	t.Parallel()
	s := servertest.WithMessages(t)
	s.MustSQL(t, servertest.Root(), "CREATE TOPIC news PARTITIONS 2")
	for _, path := range []string{wire.PathExtend, wire.PathNack} {
		for field, want := range map[string]string{"": "specify the PARTITION", `,"partition_id":0`: "OFFSET_OUT_OF_RANGE"} {
			body := `{"topic_id":"news","group_id":"g","offset":0,"visibility_seconds":1` + field + "}"
			if _, b := s.Do(t, http.MethodPost, path, strings.NewReader(body), servertest.Root()); !strings.Contains(string(b), want) {
				t.Errorf("%s %s: %s, want %s", path, body, b, want)
			}
		}
	}
}

// TestTopics_cluster_system sends each statement of a slow worker to another node.
func TestTopics_cluster_system(t *testing.T) {
	t.Parallel()
	nodes := servertest.StartNodes(t, 3)
	for i, step := range []struct{ sql, want string }{
		{"CREATE NAMESPACE app; CREATE TABLE app.t (id INT PRIMARY KEY)", ""},
		{"CREATE TOPIC news WITH (order = 'owner'); ALTER TOPIC news ADD SOURCE app.t ON INSERT", ""},
		{"INSERT INTO app.t VALUES (1)", ""},
		{"CONSUME FROM news GROUP 'w' VISIBILITY '1h' WAIT '30s'", "app.t"},
		{"EXTEND news GROUP 'w' OFFSET 0 BY '1d'", "stays hidden"},
		{"NACK news GROUP 'w' OFFSET 0", "delivered again"},
		{"CONSUME FROM news GROUP 'w'", "app.t"},
		{"RESET CONSUMER GROUP 'w' ON news TO EARLIEST", "reset"},
		{"CONSUME FROM news GROUP 'w'", "app.t"},
		{"DROP CONSUMER GROUP 'w' ON news", "dropped"},
		{"CONSUME FROM news GROUP 'w'", "app.t"},
		{"SHOW TOPICS", "owner"},
	} {
		res, b := nodes[i%3].Do(t, http.MethodPost, wire.PathSQL, strings.NewReader(`{"sql":"`+step.sql+`"}`), servertest.Root())
		if res.StatusCode != http.StatusOK || !strings.Contains(string(b), step.want) {
			t.Fatalf("%s: %d %s, want %q", step.sql, res.StatusCode, b, step.want)
		}
	}
}
