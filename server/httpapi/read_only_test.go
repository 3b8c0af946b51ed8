package httpapi_test

import (
	"net/http"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/wire"
	"github.com/kalamdb/kalamdb-go/server/servertest"
)

func TestReadOnly_routes(t *testing.T) {
	t.Parallel()
	s := servertest.WithMessages(t)
	created := s.MustSQL(t, servertest.Root(), "CREATE TOPIC chat.news; CREATE USER 'bot' WITH API KEY READ ONLY ROLE service")
	key := servertest.Bearer(created[1].Rows[0][1].(string))
	const (
		topic    = `{"topic_id":"chat.news","group_id":"g","upto_offset":0}`
		json     = "application/json"
		form     = "multipart/form-data; boundary=b"
		field    = "--b\r\nContent-Disposition: form-data; name="
		insert   = "INSERT INTO chat.messages VALUES (1, 'a')"
		withFile = field + "sql\r\n\r\nSELECT 1\r\n" + field + "\"file:a\"; filename=a\r\n\r\nx\r\n--b--\r\n"
		withFlag = field + "sql\r\n\r\n" + insert + "\r\n" + field + "read_only\r\n\r\ntrue\r\n--b--\r\n"
	)
	for _, c := range []struct {
		who                      servertest.Header
		method, path, kind, body string
		want                     int
	}{
		{servertest.Root(), "POST", wire.PathSQL, json, `{"sql":"` + insert + `","read_only":true}`, 403},
		{servertest.Root(), "POST", wire.PathSQL, json, `{"statements":[{"sql":"` + insert + `"}],"atomic":true,"read_only":true}`, 403},
		{servertest.Root(), "POST", wire.PathSQL, json, `{"statements":[{"sql":"SELECT 1"}],"atomic":true,"read_only":true}`, 200},
		{servertest.Root(), "POST", wire.PathSQL, form, withFlag, 403},
		{key, "POST", wire.PathSQL, json, `{"sql":"` + insert + `","read_only":false}`, 403},
		{key, "POST", wire.PathSQL, json, `{"sql":"SELECT * FROM chat.messages"}`, 200},
		{key, "POST", wire.PathSQL, form, withFile, 403},
		{key, "GET", wire.PathFiles + "chat/", json, "", 200},
		{key, "GET", wire.PathFiles + "chat/a", json, "", 404},
		{key, "PUT", wire.PathFiles + "chat/a", json, "x", 403},
		{key, "DELETE", wire.PathFiles + "chat/a", json, "", 403},
		{key, "POST", wire.PathUploads, json, "", 403},
		{key, "PATCH", wire.PathUploads + "/a", json, "x", 403},
		{key, "POST", wire.PathExports, json, "", 403},
		{key, "DELETE", wire.PathExports + "/a", json, "", 403},
		{key, "POST", wire.PathConsume, json, topic, 403},
		{key, "POST", wire.PathAck, json, topic, 403},
		{key, "POST", wire.PathNack, json, topic, 403},
		{key, "POST", wire.PathExtend, json, topic, 403},
		{key, "POST", wire.PathOffsets, json, `{"partitions":[{"topic_id":"chat.news"}]}`, 200},
		{key, "POST", wire.PathLogout, json, "", 403},
		{key, "POST", wire.PathPassword, json, `{"current":"a","password":"plum-Kettle-47"}`, 403},
		{key, "GET", wire.PathMe, json, "", 200},
	} {
		res, body := s.Do(t, c.method, c.path, strings.NewReader(c.body), c.who, servertest.With("Content-Type", c.kind))
		if res.StatusCode != c.want || c.want == http.StatusForbidden && !strings.Contains(string(body), "read-only access") {
			t.Errorf("%s %s %.60q: %d %s", c.method, c.path, c.body, res.StatusCode, body)
		}
	}
	res, body := s.Do(t, "POST", wire.PathSQL, strings.NewReader(`{"sql":"KILL QUERY 'query-1'","read_only":true}`),
		servertest.Root(), servertest.With("Accept", "application/x-ndjson"))
	if res.StatusCode != http.StatusForbidden {
		t.Errorf("a streamed KILL QUERY: %d %s", res.StatusCode, body)
	}
}
