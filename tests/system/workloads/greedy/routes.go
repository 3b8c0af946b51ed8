package greedy

import (
	"crypto/ecdh"
	"crypto/rand"
	"encoding/base64"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/internal/testkit/issuertest"
)

// route says how the guest uses a route of openapi.yaml.
type route struct {
	want string // the possible outcomes of a request with the usual values; "" is ok
	// usual returns the values of the fields that a request needs. In a text, * stands for a new
	// name, or for a long text. Other keys are headers if they have a capital, and else in the body.
	usual func(g *guest) object
}

const (
	mcpAccept = "application/json, text/event-stream"
	rawBody   = "raw body" // the key of a body that is not JSON
	// maxHeader is the longest text that fits into the head of a request.
	maxHeader = 60_000
)

// smallBodies matches the routes that have a lower limit than limits.body_size.
var smallBodies = regexp.MustCompile(`/auth/|/push|/exports|/mcp`)

// commonHeaders are read on any route.
var commonHeaders = []string{"X-Request-ID", "traceparent", "User-Agent", "Origin", "Cookie",
	"Authorization", "Content-Type", "Accept-Encoding", "X-Forwarded-For"}

func values(usual object) func(*guest) object { return func(*guest) object { return usual } }

// asNewUser and asNewGuest are like values, for routes that may change, lock or end an account.
func asNewUser(usual object) func(*guest) object {
	return func(g *guest) object {
		g.account = g.signUp()
		return usual
	}
}

func asNewGuest(usual object) func(*guest) object {
	return func(g *guest) object {
		g.account = g.newAccount("guest", nil)
		return usual
	}
}

func anonymously(usual object) func(*guest) object {
	return func(g *guest) object {
		g.account = account{}
		return usual
	}
}

var (
	forbidden   = route{want: "PERMISSION_DENIED"}
	topicRoute  = route{"403", values(object{"topic_id": "chat.*", "group_id": "*"})}
	withAddress = route{usual: values(object{"email": "*@example.com"})}
	wrongCode   = asNewUser(object{"password": password, "code": "123456"})
	listing     = route{usual: values(object{"namespace": "chat"})}
	storedFile  = route{usual: (*guest).storeFile}
	fileLink    = route{usual: (*guest).linkFile}
	upload      = route{usual: (*guest).beginUpload}
	anyExport   = route{"NOT_FOUND", values(object{"id": "*"})}
	callback    = route{"INVALID_CREDENTIALS",
		values(object{"name": "oidc", "state": "*", "code": "*"})}
)

var routes = map[string]route{
	"POST /v1/api/sql": {
		usual: values(object{"sql": "INSERT INTO chat.messages (content) VALUES ('*')"})},
	"POST /v1/api/call/{procedure}": {usual: values(object{"procedure": "chat.measure",
		"words": "*"})},

	"POST /v1/api/auth/login": {"INVALID_CREDENTIALS", values(object{"user": "*", "password": "*"})},
	"POST /v1/api/auth/refresh": {usual: func(g *guest) object {
		g.account = account{}
		return object{"refresh_token": g.member.refreshToken}
	}},
	"POST /v1/api/auth/logout": {usual: asNewGuest(nil)},
	"GET /v1/api/auth/me":      {},
	"GET /v1/api/auth/oauth":   {},
	"GET /v1/api/auth/oauth/{name}": {usual: values(object{"name": "oidc", "login_hint": "*",
		"redirect_to": issuertest.AppURL, "code_challenge": issuertest.Challenge})},
	"GET /v1/api/auth/oauth/{name}/callback": callback,
	"POST /v1/api/auth/oauth/{name}/callback": {usual: values(object{"name": "oidc",
		rawBody:        "state=*",
		"Content-Type": "application/x-www-form-urlencoded"})},
	"POST /v1/api/auth/exchange": {"INVALID_CREDENTIALS",
		values(object{"ticket": "*", "verifier": issuertest.Verifier})},
	"POST /v1/api/auth/unlink": {"NOT_FOUND",
		asNewUser(object{"name": "oidc", "password": password})},
	"GET /v1/api/auth/status":    {},
	"POST /v1/api/auth/setup":    {"ALREADY_EXISTS", values(object{"password": "*"})},
	"POST /v1/api/auth/password": {usual: asNewUser(object{"current": password, "password": "*"})},
	"POST /v1/api/auth/totp":     {usual: asNewUser(object{"password": password})},
	"POST /v1/api/auth/totp/confirm": {"INVALID_CREDENTIALS", func(g *guest) object {
		g.account = g.signUp()
		g.prepare(func() reply {
			return g.http(http.MethodPost, "/v1/api/auth/totp", jsonHeader(),
				g.encode(object{"password": password}))
		})
		return object{"password": password, "code": "123456"}
	}},
	"POST /v1/api/auth/totp/disable":  {"INVALID_PARAMETER", wrongCode},
	"POST /v1/api/auth/totp/recovery": {"INVALID_PARAMETER", wrongCode},
	"POST /v1/api/auth/signup": {usual: anonymously(object{"user": "*", "password": "*",
		"email": "*@example.com"})},
	"POST /v1/api/auth/guest": {},
	"POST /v1/api/auth/upgrade": {usual: asNewGuest(object{"email": "*@example.com",
		"password": "*"})},
	"POST /v1/api/auth/code": withAddress,
	"POST /v1/api/auth/code/confirm": {"INVALID_CREDENTIALS",
		asNewGuest(object{"email": "*@example.com", "code": "123456"})},
	"POST /v1/api/auth/email": {usual: asNewUser(object{"email": "*@example.com",
		"password": password})},
	"POST /v1/api/auth/verify":      {"INVALID_CREDENTIALS", values(object{"token": "*"})},
	"POST /v1/api/auth/verify/send": {usual: asNewUser(nil)},
	"POST /v1/api/auth/reset":       withAddress,
	"POST /v1/api/auth/reset/confirm": {"INVALID_CREDENTIALS",
		values(object{"token": "*", "password": "*"})},

	"GET /v1/files/{namespace}":           listing,
	"HEAD /v1/files/{namespace}":          listing,
	"GET /v1/files/{namespace}/{path}":    storedFile,
	"HEAD /v1/files/{namespace}/{path}":   storedFile,
	"DELETE /v1/files/{namespace}/{path}": storedFile,
	"PUT /v1/files/{namespace}/{path}": {usual: values(object{"namespace": "chat", "path": "*",
		"Content-Type": "text/plain; name=*", rawBody: "*"})},
	"GET /v1/links/{id}":       fileLink,
	"HEAD /v1/links/{id}":      fileLink,
	"OPTIONS /v1/uploads":      {},
	"POST /v1/uploads":         {usual: (*guest).uploadHeaders},
	"OPTIONS /v1/uploads/{id}": upload,
	"HEAD /v1/uploads/{id}":    upload,
	"PATCH /v1/uploads/{id}":   upload,
	"DELETE /v1/uploads/{id}":  upload,

	"GET /v1/api/push":    {},
	"POST /v1/api/push":   {usual: (*guest).pushSubscription},
	"DELETE /v1/api/push": {usual: (*guest).pushSubscription},
	"POST /v1/api/exports": {usual: func(g *guest) object {
		g.account = g.member
		return pick(g, object{}, object{"Content-Type": "application/zip", rawBody: "*"})
	}},
	"GET /v1/api/exports/{id}":    anyExport,
	"HEAD /v1/api/exports/{id}":   {"404", anyExport.usual},
	"DELETE /v1/api/exports/{id}": anyExport,

	"POST /v1/api/topics/consume":        topicRoute,
	"POST /v1/api/topics/ack":            topicRoute,
	"POST /v1/api/topics/extend":         topicRoute,
	"POST /v1/api/topics/nack":           topicRoute,
	"POST /v1/api/topics/latest-offsets": {want: "403"},
	"POST /v1/hooks/{name}": {"INVALID_CREDENTIALS", values(object{"name": "payments", "event": "*",
		"X-Hub-Signature-256": "sha256=*"})},

	"GET /v1/ws": {usual: values(object{"Connection": "Upgrade", "Upgrade": "websocket",
		"Sec-WebSocket-Version": "13", "Sec-WebSocket-Key": "AAAAAAAAAAAAAAAAAAAAAA=="})},
	"GET /v1/mux": {usual: values(object{"Connection": "Upgrade", "Upgrade": "kalamdb-mux/1"})},
	"POST /mcp": {usual: values(object{"Accept": mcpAccept, "jsonrpc": "2.0", "id": "*",
		"method": "tools/list"})},
	"GET /.well-known/oauth-protected-resource/mcp": {},
	"GET /.well-known/oauth-protected-resource":     {},

	"GET /healthz": {}, "HEAD /healthz": {}, "GET /readyz": {}, "HEAD /readyz": {},
	"GET /v1/api/healthcheck": {}, "HEAD /v1/api/healthcheck": {},
	"GET /v1/api/cluster/health": {want: "NOT_FOUND ok PERMISSION_DENIED"},
	"GET /v1/api/doctor":         forbidden,
	"GET /v1/api/profile":        forbidden,
	"GET /metrics":               {},
	"GET /":                      {}, "HEAD /": {}, "GET /console": {}, "HEAD /console": {},
	"GET /console/": {}, "HEAD /console/": {},
	"POST /console/key":    {},
	"GET /console/{file}":  {"NOT_FOUND", values(object{"file": "*.js"})},
	"HEAD /console/{file}": {"404", values(object{"file": "*.js"})},
}

func routeKinds() (kinds []kind, err error) {
	described, err := readRoutes()
	names := slices.Sorted(maps.Keys(described))
	if err == nil {
		err = compareEntries("route", names, slices.Collect(maps.Keys(routes)))
	}
	for _, name := range names {
		entry, want := routes[name], succeeds
		if entry.want != "" {
			want = strings.Fields(entry.want)
		}
		kinds = append(kinds, kind{"route " + name, 2, 30, want, func(g *guest, i int) {
			g.useRoute(name, described[name], entry, i)
		}})
	}
	return append(kinds, kind{"unknown routes", 2, 100, []string{"NOT_FOUND"}, func(g *guest, i int) {
		method := []string{http.MethodGet, strings.ToUpper(g.text(pick(g, 16, 8000)))}[i%2]
		g.http(method, pick(g, "/v1/", "/v1/api/")+g.text(pick(g, 1000, maxHeader)), nil, nil)
	}}, kind{"multiplexed requests", 2, 100, succeeds, (*guest).multiplex}), err
}

// useRoute sends a request in which one field is long. In every third request, all fields are
// short, and their request is large instead.
func (g *guest) useRoute(name string, described []field, entry route, i int) {
	var usual object
	if g.account = g.guest; entry.usual != nil {
		usual = entry.usual(g)
	}
	fields := slices.Clone(described)
	for _, key := range slices.Concat(slices.Sorted(maps.Keys(usual)), commonHeaders) {
		if slices.ContainsFunc(fields, func(f field) bool { return f.name == key }) {
			continue
		}
		if _, listed := usual[key]; listed && key == strings.ToLower(key) {
			fields = append(fields, field{"body", key})
		} else {
			fields = append(fields, field{"header", key})
		}
	}
	var long field
	if i%3 > 0 { // the common headers are last
		long = pick(g, pick(g, fields...), fields[g.rand.IntN(1+max(0, len(fields)-len(commonHeaders)))])
	}
	method, target, _ := strings.Cut(name, " ")
	query, header, members := url.Values{}, jsonHeader(), object{}
	for _, f := range fields {
		value, listed := usual[f.name]
		if !listed && f != long {
			continue
		}
		value = g.fieldValue(f, value, f == long)
		switch text := fmt.Sprint(value); f.in {
		case "path":
			target = strings.Replace(target, "{"+f.name+"}", text, 1)
		case "query":
			query.Set(f.name, text)
		case "header":
			header.Set(f.name, text)
		default:
			members[f.name] = value
		}
	}
	var body []byte
	if raw, is := members[rawBody].(string); is {
		body = []byte(raw)
	} else if method == http.MethodPost || len(members) > 0 {
		body = g.encode(members)
	}
	if i%3 == 0 {
		query.Set("padding", g.text(maxHeader/2))
		header.Set("X-Padding", g.text(maxHeader/2))
		if padding := maxText; len(body) > 0 && members[rawBody] == nil {
			if smallBodies.MatchString(name) {
				padding = 4000
			}
			body = append(body, strings.Repeat(" ", padding)...)
		}
	}
	g.http(method, target+"?"+query.Encode(), header, body)
}

// fieldValue replaces * in a usual value. A long field without * is replaced as a whole.
func (g *guest) fieldValue(f field, usual any, long bool) any {
	pattern, isText := usual.(string)
	if !long {
		if isText {
			return strings.Replace(pattern, "*", g.name(), 1)
		}
		return usual
	}
	text := g.long()
	if f.in != "body" {
		text = text[max(0, len(text)-maxHeader):]
	}
	if strings.Contains(pattern, "*") {
		return strings.Replace(pattern, "*", text, 1)
	}
	return text
}

// storeFile stores a file with a long path, and returns the fields that name it.
func (g *guest) storeFile() object {
	name := strings.Join([]string{g.text(250), g.text(250), g.text(250), g.text(250)}, "/")
	g.prepare(func() reply {
		return g.http(http.MethodPut, "/v1/files/chat/"+name, nil, []byte(g.name()))
	})
	return object{"namespace": "chat", "path": name}
}

func (g *guest) linkFile() object {
	link, err := url.Parse(g.value("SELECT FILE_URL(id) FROM chat.user_files WHERE path = '%s'",
		g.storeFile()["path"]))
	if g.fail(err); err != nil {
		return nil
	}
	return object{"id": path.Base(link.Path), "token": link.Query().Get("token")}
}

func (g *guest) uploadHeaders() object {
	encode := func(text string) string { return base64.StdEncoding.EncodeToString([]byte(text)) }
	return object{"Tus-Resumable": "1.0.0", "Upload-Length": "70000", rawBody: "",
		"Upload-Metadata": "path " + encode("chat/"+g.text(250)) +
			",note " + encode(g.text(pick(g, 16, 1000)))}
}

// beginUpload creates an upload, and returns the fields of a request that continues it.
func (g *guest) beginUpload() object {
	header := http.Header{}
	for name, value := range g.uploadHeaders() {
		if name != rawBody {
			header.Set(name, fmt.Sprint(value))
		}
	}
	created := g.prepare(func() reply { return g.http(http.MethodPost, "/v1/uploads", header, nil) })
	return object{"id": path.Base(created.header.Get("Location")), "Tus-Resumable": "1.0.0",
		"Upload-Offset": "0", "Content-Type": "application/offset+octet-stream", rawBody: "*"}
}

func (g *guest) pushSubscription() object {
	key, err := ecdh.P256().GenerateKey(rand.Reader)
	if g.fail(err); err != nil {
		return nil
	}
	encode := base64.RawURLEncoding.EncodeToString
	return object{"endpoint": "http://" + g.PushService + "/*",
		"keys": object{"p256dh": encode(key.PublicKey().Bytes()), "auth": encode([]byte(g.name()))}}
}
