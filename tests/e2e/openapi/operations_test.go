package openapi_test

import (
	"bytes"
	"encoding/base64"
	"fmt"
	"image"
	"image/png"
	"maps"
	"net/http"
	"net/url"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/internal/testhook"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/server/app"
	"github.com/kalamdb/kalamdb-go/server/peer"
	"github.com/kalamdb/kalamdb-go/server/servertest"
)

func TestMain(m *testing.M) {
	testhook.LowerPasswordCost()
	testkit.Main(m)
}

// onlyErrors lists the operations that can't succeed in TestOperations, with the reason.
var onlyErrors = map[string]string{
	"setup":            "a server always starts with a password for root",
	"getClusterHealth": "it needs a cluster; see TestClusterHealth_system",
}

func newClient(t *testing.T, s *servertest.Server) client {
	return client{loadDescription(t), t, s, servertest.Root(), make(map[string]bool)}
}

func TestOperations(t *testing.T) {
	t.Parallel()
	c := newClient(t, servertest.WithMessages(t))
	for _, calls := range []func(client){
		callSQL, callAuth, callSecondFactor, callSignup, callGuests, callFiles, callLinks, callUploads, callExports, callTopics,
		callPush, callWebhooks, callProcedure, callSockets, callOAuth, callMCP, callMonitoring, callConsole,
	} {
		calls(c)
	}
	for _, id := range slices.Sorted(maps.Keys(c.operations)) {
		if !c.succeeded[id] && onlyErrors[id] == "" {
			t.Errorf("add a successful call of %s to this test", id)
		}
	}
}

func TestOperations_requireCredentialsAsDescribed(t *testing.T) {
	t.Parallel()
	c := newClient(t, servertest.Start(t)).as(nil)
	for id, o := range c.operations {
		if o.allowsAnonymous() {
			continue
		}
		a := args{}
		for _, p := range o.Parameters {
			if p.In == "path" {
				a[p.Name] = "x"
			}
		}
		if o.RequestBody.Required {
			a["body"] = "{}"
		}
		c.call(id, 401, a)
	}
}

func TestClusterHealth_system(t *testing.T) {
	t.Parallel()
	c := newClient(t, servertest.StartNodes(t, 1, "KALAMDB_CLUSTER_REPLICAS=1")[0])
	c.as(nil).call("getClusterHealth", 200, nil)
	if c.call("executeSql", 200, body(`{"sql": "SELECT 1"}`)).header.Get("X-Kalam-Node") == "" {
		t.Error("the response has no X-Kalam-Node")
	}
	// The description leaves out the routes between nodes, because the client port doesn't have them.
	for _, path := range []string{peer.PathCalls, peer.PathFiles, peer.PathGreeting, peer.PathLive} {
		for _, method := range []string{http.MethodGet, http.MethodPost} {
			if res, _ := c.server.Do(t, method, path, nil, c.auth); res.StatusCode != http.StatusNotFound {
				t.Errorf("%s %s on the client port: status %d, want 404", method, path, res.StatusCode)
			}
		}
	}
}

func body(format string, values ...any) args { return args{"body": fmt.Sprintf(format, values...)} }

// with returns a copy of a with more parameters, given as name and value in turn.
func (a args) with(pairs ...string) args {
	a = maps.Clone(a)
	for pair := range slices.Chunk(pairs, 2) {
		a[pair[0]] = pair[1]
	}
	return a
}

func callProcedure(c client) {
	c.call("executeSql", 200, body(`{"sql": "CREATE PROCEDURE chat.echo(n INT) DO (SELECT n)"}`))
	echo := body(`{"n": 1}`).with("procedure", "chat.echo")
	c.call("callProcedure", 200, echo)
	c.as(nil).call("callProcedure", 403, echo)
	c.call("executeSql", 200, body(`{"sql": "GRANT EXECUTE ON PROCEDURE chat.echo TO visitor"}`))
	c.as(nil).call("callProcedure", 200, echo)
}

func callSQL(c client) {
	c.call("executeSql", 200, body(`{"sql": "CREATE TABLE chat.kinds (id INT PRIMARY KEY, d DECIMAL(9,2), j JSON, f FILE)"}`))
	c.call("executeSql", 200, body(`{"namespace_id": "chat", "request_id": "a", "atomic": true, "statements": [
		{"sql": "INSERT INTO kinds (id, d, j) VALUES ($1, $2, 'null')", "params": [1, "1.50"]}, {"sql": "SELECT * FROM kinds"}]}`))
	query := body(`{"sql": "SELECT * FROM chat.kinds WHERE id = ?", "params": [1], "read_only": true}`)
	c.call("executeSql", 200, query.with("X-Types", "public", "X-USER-ID", "root", "Idempotency-Key", "b", "X-Retry", "true"))
	for _, stream := range []string{"application/x-ndjson", "text/csv", "application/vnd.apache.arrow.stream"} {
		c.call("executeSql", 200, query.with("Accept", stream))
	}
	c.call("executeSql", 200, body(`{"sql": "UPDATE chat.kinds SET id = 5", "dry_run": true, "label": "turn-42"}`))
	form := strings.Join([]string{
		"--b", `Content-Disposition: form-data; name="sql"`, "", "INSERT INTO chat.kinds (id, f) VALUES (2, FILE('f'))",
		"--b", `Content-Disposition: form-data; name="file:f"; filename="f.txt"`, "", "content", "--b--",
	}, "\r\n")
	c.call("executeSql", 200, args{"body": form, "Content-Type": "multipart/form-data; boundary=b"})
	c.call("executeSql", 404, body(`{"sql": "SELECT 1; SELECT * FROM chat.nothing", "unknown": 1}`))
	c.call("executeSql", 400, body(`{"sql": "SELECT FROM"}`).with("Accept", "text/csv"))
	c.call("executeSql", 404, query.with("X-Group-ID", "nothing"))
	c.call("executeSql", 415, query.with("Content-Type", "text/plain"))
}

func callAuth(c client) {
	c.call("executeSql", 200, body(`{"sql": "CREATE USER 'ana' WITH PASSWORD 'first password' ROLE user"}`))
	c = c.as(nil)
	c.call("getSetupStatus", 200, nil)
	c.call("setup", 409, body(`{"password": "another password"}`))
	c.call("login", 401, body(`{"user": "ana", "password": "wrong password"}`))
	login := c.call("login", 200, body(`{"user": "ana", "password": "first password"}`))
	c.call("refresh", 401, body(`{"refresh_token": "x"}`))
	c.call("refresh", 200, body(`{"refresh_token": %q}`, login.field(c.t, "refresh_token")))
	c.as(servertest.Bearer(login.field(c.t, "refresh_token"))).call("refresh", 200, nil)
	c = c.as(servertest.Bearer(login.field(c.t, "access_token")))
	c.call("getMe", 200, nil)
	c.call("runDoctor", 403, nil)
	c.call("takeProfile", 403, nil)
	c.call("consume", 403, body(`{"topic_id": "chat.questions"}`))
	login = c.call("changePassword", 200, body(`{"current": "first password", "password": "second password"}`))
	c.as(servertest.Bearer(login.field(c.t, "access_token"))).call("logout", 200, nil)
	c.as(servertest.Basic("ana", "second password")).call("logout", 200, body(`{"everywhere": true}`))
}

// callSignup has its own server, because only development mode writes mails to the log.
func callSignup(c client) {
	c.server = servertest.StartWith(c.t, app.Options{Dev: true, Config: servertest.Config(c.t, "KALAMDB_AUTH_SIGNUP=true")})
	c = c.as(nil)
	mailedToken := func(action string) (token string) {
		pattern := regexp.MustCompile(action + `_[\w-]{50,}`)
		servertest.Eventually(c.t, "the mail is in the log", func() bool {
			token = pattern.FindString(c.server.Log.String())
			return token != ""
		})
		return token
	}
	account := body(`{"user": "bo", "password": "first password", "email": "bo@example.com"}`)
	bo := c.as(servertest.Bearer(c.call("signUp", 200, account).field(c.t, "access_token")))
	c.call("signUp", 409, account)
	bo.call("sendVerification", 200, nil)
	c.call("verifyEmail", 400, body(`{}`))
	c.call("verifyEmail", 200, body(`{"token": %q}`, mailedToken("verify")))
	bo.call("getMe", 200, nil)
	c.call("requestPasswordReset", 200, body(`{"email": "bo@example.com"}`))
	c.call("resetPassword", 200, body(`{"token": %q, "password": "second password"}`, mailedToken("reset")))
	c.call("login", 200, body(`{"user": "bo@example.com", "password": "second password"}`))
}

// callDownload runs the requests that all downloads support.
func callDownload(c client, id string, a args) response {
	whole := c.call(id, 200, a)
	c.call(id, 206, a.with("Range", "bytes=0-1"))
	c.call(id, 304, a.with("If-None-Match", whole.header.Get("ETag")))
	c.call(id, 412, a.with("If-Match", `"other"`))
	c.call(id, 416, a.with("Range", "bytes=99999999-"))
	return whole
}

func callFiles(c client) {
	folder := args{"namespace": "chat"}
	file := folder.with("path", "reports/a b.txt")
	put := file.with("body", "content", "Content-Type", "text/plain")
	id := c.call("putFile", 201, put.with("If-None-Match", "*")).field(c.t, "id")
	c.call("putFile", 412, put.with("If-None-Match", "*"))
	etag := callDownload(c, "downloadFile", file.with("direct", "true")).header.Get("ETag")
	c.call("putFile", 200, put.with("If-Match", etag))
	c.call("headFile", 200, file)
	callDownload(c, "listFiles", folder.with("id", id))
	c.call("headFileById", 200, folder.with("id", id))
	after := c.call("listFiles", 200, folder.with("limit", "1")).field(c.t, "after")
	c.call("listFiles", 200, folder.with("after", after, "prefix", "reports/"))
	c.call("listFiles", 400, folder.with("limit", "0"))
	c.call("deleteFile", 204, file.with("If-Match", etag))
	for _, id := range []string{"downloadFile", "headFile", "deleteFile"} {
		c.call(id, 404, file)
	}
}

func callLinks(c client) {
	var picture bytes.Buffer
	if err := png.Encode(&picture, image.NewGray(image.Rect(0, 0, 100, 100))); err != nil {
		c.t.Fatal(err)
	}
	c.call("putFile", 201, args{"namespace": "chat", "path": "a.png", "body": picture.String(), "Content-Type": "image/png"})
	rows := c.server.MustSQL(c.t, c.auth, "SELECT FILE_URL(id) FROM chat.user_files WHERE path = 'a.png'")[0].Rows
	at, err := url.Parse(rows[0][0].(string))
	if err != nil {
		c.t.Fatal(err)
	}
	link := args{"id": path.Base(at.Path), "token": at.Query().Get("token")}
	c = c.as(nil)
	callDownload(c, "downloadLink", link)
	callDownload(c, "downloadLink", link.with("w", "64"))
	c.call("headLink", 200, link)
	c.call("downloadLink", 403, link.with("token", "x"))
}

func callUploads(c client) {
	c.as(nil).call("getUploadLimits", 200, nil)
	tus := args{"Tus-Resumable": "1.0.0"}
	create := tus.with("Upload-Metadata", "path "+base64.StdEncoding.EncodeToString([]byte("chat/large.bin")))
	begin := func(a args) args {
		return tus.with("id", path.Base(c.call("createUpload", 201, a).header.Get("Location")))
	}
	c.call("createUpload", 400, tus.with("Upload-Length", "4"))
	c.call("createUpload", 412, nil)
	upload := begin(create.with("Upload-Length", "4"))
	c.as(nil).call("getUploadOptions", 200, args{"id": upload["id"]})
	piece := upload.with("body", "ab", "Content-Type", "application/offset+octet-stream")
	c.call("appendUpload", 204, piece.with("Upload-Offset", "0"))
	c.call("appendUpload", 409, piece.with("Upload-Offset", "0"))
	c.call("getUploadOffset", 200, upload)
	c.call("appendUpload", 204, piece.with("Upload-Offset", "2"))
	upload = begin(create.with("Upload-Defer-Length", "1"))
	c.call("cancelUpload", 204, upload)
	c.call("cancelUpload", 404, tus.with("id", "nothing"))
}

func callExports(c client) {
	export := args{"id": c.call("createExport", 202, body(`{"for": "root"}`)).field(c.t, "id")}
	servertest.Eventually(c.t, "the export is ready", func() bool {
		o := c.operations["downloadExport"]
		res, body := c.send(o, export)
		if err := checkResponse(o, res, body); err != nil {
			c.t.Fatalf("downloadExport: response %d: %v", res.StatusCode, err)
		}
		return res.StatusCode != http.StatusAccepted
	})
	archive := callDownload(c, "downloadExport", export).body
	c.call("headExport", 200, export)
	c.call("createExport", 201, args{"body": string(archive), "Content-Type": "application/zip"})
	c.call("deleteExport", 204, export)
	c.call("downloadExport", 404, export)
}

func callTopics(c client) {
	c.server.MustSQL(c.t, c.auth, "CREATE TOPIC chat.questions; ALTER TOPIC chat.questions ADD SOURCE chat.messages ON INSERT")
	ends := body(`{"partitions": [{"topic_id": "chat.questions", "partition_id": 0}]}`)
	c.call("getLatestOffsets", 200, ends)
	c.server.MustSQL(c.t, c.auth, "INSERT INTO chat.messages VALUES (1, 'hello')")
	const group = `"topic_id": "chat.questions", "group_id": "agents", "partition_id": 0`
	consume := body(`{%s, "start": "Earliest", "limit": 1, "timeout_seconds": 60, "visibility_seconds": 600}`, group)
	if got := c.call("consume", 200, consume).body; !bytes.Contains(got, []byte(`"payload"`)) {
		c.t.Fatalf("no message: %s", got)
	}
	c.call("extend", 200, body(`{%s, "offset": 0, "visibility_seconds": 900.5}`, group))
	c.call("nack", 200, body(`{%s, "offset": 0, "delay_seconds": 0, "release": true}`, group))
	c.call("consume", 200, consume)
	c.call("ack", 200, body(`{%s, "upto_offset": 0}`, group))
	c.call("consume", 200, body(`{"topic_id": "chat.questions", "start": {"Offset": 1}}`))
	c.call("getLatestOffsets", 200, ends)
	c.call("consume", 404, body(`{"topic_id": "chat.nothing"}`))
	c.call("ack", 400, body(`{%s}`, group))
	c.as(servertest.With("Origin", "https://other.example")).call("consume", 403, consume)
}

func callSockets(c client) {
	c = c.as(nil)
	upgrade := args{"Connection": "Upgrade", "Upgrade": "websocket", "Sec-WebSocket-Version": "13"}
	c.call("openWebSocket", 101, upgrade.with("Sec-WebSocket-Key", "dGhlIHNhbXBsZSBub25jZQ=="))
	c.call("openWebSocket", 400, upgrade)
	c.call("openWebSocket", 426, nil)
	c.call("openMux", 101, args{"Connection": "Upgrade", "Upgrade": "kalamdb-mux/1"})
	c.call("openMux", 400, nil)
}

func callMCP(c client) {
	mcp := args{"Accept": "application/json, text/event-stream", "Mcp-Protocol-Version": "2025-11-25"}
	list := mcp.with("body", `{"jsonrpc": "2.0", "id": 1, "method": "tools/list"}`)
	c.call("callMcp", 200, list)
	c.call("callMcp", 202, mcp.with("body", `{"jsonrpc": "2.0", "method": "notifications/initialized"}`))
	c.call("callMcp", 400, mcp.with("body", "[]"))
	c.call("callMcp", 400, list.with("Accept", "text/html"))
	c.as(nil).call("getMcpMetadata", 200, nil)
	c.as(nil).call("getResourceMetadata", 200, nil)
}

func callMonitoring(c client) {
	c.call("runDoctor", 200, nil)
	c.call("takeProfile", 200, args{"kind": "goroutine"})
	c = c.as(nil)
	for _, id := range []string{"getLiveness", "headLiveness", "getReadiness", "headReadiness", "getHealth", "headHealth", "getMetrics"} {
		c.call(id, 200, nil)
	}
	c.call("getClusterHealth", 404, nil)
}

func callConsole(c client) {
	c = c.as(nil)
	c.call("getConsoleKey", 200, nil)
	for _, method := range []string{"get", "head"} {
		c.call(method+"Root", 302, nil)
		c.call(method+"ConsoleFolder", 302, nil)
		c.call(method+"Console", 200, nil)
		for _, file := range c.operations[method+"ConsoleFile"].Parameters[0].Schema.Enum {
			c.call(method+"ConsoleFile", 200, args{"file": file.(string)})
		}
		c.call(method+"ConsoleFile", 404, args{"file": "nothing"})
	}
}
