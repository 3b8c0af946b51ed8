package mcpserver_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/modelcontextprotocol/go-sdk/oauthex"

	"github.com/kalamdb/kalamdb-go/internal/testkit/issuertest"
	"github.com/kalamdb/kalamdb-go/server/servertest"
)

const (
	accept       = "application/json, text/event-stream"
	listTools    = `{"jsonrpc":"2.0","id":1,"method":"tools/list"}`
	metadataPath = "/.well-known/oauth-protected-resource/mcp"
)

func post(t *testing.T, s *servertest.Server, body string, headers ...servertest.Header) (*http.Response, []byte) {
	t.Helper()
	return s.Do(t, http.MethodPost, "/mcp", strings.NewReader(body), append(headers, servertest.With("Accept", accept))...)
}

func TestHTTP_outsideIssuer(t *testing.T) {
	t.Parallel()
	p := issuertest.Start(t, "EdDSA")
	s := servertest.WithMessages(t, p.Env("idp"))
	for name, who := range map[string]servertest.Header{
		"no token":         func(http.Header) {},
		"another audience": servertest.Bearer(p.Token("1", issuertest.Object{"aud": "https://other.example.com/mcp"})),
		"no audience":      servertest.Bearer(p.Token("1", issuertest.Object{"aud": nil})),
		"expired":          servertest.Bearer(p.Token("1", issuertest.Object{"iat": 1000, "exp": 2000})),
	} {
		res, body := post(t, s, listTools, who)
		challenges, err := oauthex.ParseWWWAuthenticate(res.Header.Values("WWW-Authenticate"))
		if err != nil || res.StatusCode != 401 || len(challenges) != 1 || challenges[0].Params["resource_metadata"] != s.URL+metadataPath ||
			(challenges[0].Params["error"] == "invalid_token") == (name == "no token") {
			t.Errorf("%s: %d %v %s, %v", name, res.StatusCode, challenges, body, err)
		}
	}
	direct := &http.Client{Transport: headerTransport{func(http.Header) {}}}
	metadata, err := oauthex.GetProtectedResourceMetadata(t.Context(), s.URL+metadataPath, s.URL+"/mcp", direct)
	if err != nil || fmt.Sprint(metadata.AuthorizationServers) != "["+p.URL+"]" || metadata.ScopesSupported != nil {
		t.Fatalf("%+v, %v", metadata, err)
	}
	connect(t, s, servertest.Bearer(p.Token("1", nil)), "").want("[[idp:1]]", "query", args{"sql": "SELECT CURRENT_USER()"})
}

func TestHTTP_scopes(t *testing.T) {
	t.Parallel()
	const scope = "notes api://app/mcp"
	p := issuertest.Start(t, "EdDSA")
	s := servertest.WithMessages(t, p.Env("idp"), "KALAMDB_MCP_SCOPE="+scope)
	with := func(claim string, granted any) servertest.Header {
		return servertest.Bearer(p.Token("1", issuertest.Object{claim: granted}))
	}
	for name, test := range map[string]struct {
		who    servertest.Header
		status int
		reason string
	}{
		"no token":         {func(http.Header) {}, 401, ""},
		"expired":          {with("exp", 2000), 401, "invalid_token"},
		"no scope":         {with("scope", nil), 403, "insufficient_scope"},
		"one of two":       {with("scope", "notes"), 403, "insufficient_scope"},
		"a longer name":    {with("scope", "notes2 api://app/mcp"), 403, "insufficient_scope"},
		"short in scope":   {with("scope", "notes mcp"), 403, "insufficient_scope"},
		"all and more":     {with("scope", "openid api://app/mcp notes"), 200, ""},
		"a list":           {with("scp", []string{"notes", "api://app/mcp"}), 200, ""},
		"short in scp":     {with("scp", "notes mcp"), 200, ""},
		"the server's own": {user("alice"), 200, ""},
		"a password":       {servertest.Root(), 200, ""},
	} {
		res, body := post(t, s, listTools, test.who)
		challenges, err := oauthex.ParseWWWAuthenticate(res.Header.Values("WWW-Authenticate"))
		if err != nil || res.StatusCode != test.status || (len(challenges) == 0) != (test.status == 200) {
			t.Errorf("%s: %d %v %.200s, %v", name, res.StatusCode, challenges, body, err)
		}
		for _, c := range challenges {
			if c.Scheme != "bearer" || c.Params["scope"] != scope || c.Params["error"] != test.reason ||
				c.Params["resource_metadata"] != s.URL+metadataPath {
				t.Errorf("%s: %v", name, c)
			}
		}
	}
	direct := &http.Client{Transport: headerTransport{func(http.Header) {}}}
	metadata, err := oauthex.GetProtectedResourceMetadata(t.Context(), s.URL+metadataPath, s.URL+"/mcp", direct)
	if err != nil || fmt.Sprintf("%q", metadata.ScopesSupported) != `["notes" "api://app/mcp"]` {
		t.Errorf("%+v, %v", metadata, err)
	}
}

func nested(depth int) string { return strings.Repeat("[", depth) + strings.Repeat("]", depth) }

func withMeta(value string) string {
	return `{"jsonrpc":"2.0","id":1,"method":"tools/list","params":{"_meta":{"a":` + value + `}}}`
}

func TestHTTP_originsAndMessages(t *testing.T) {
	t.Parallel()
	s := servertest.Start(t, "KALAMDB_AUTH_ALLOWED_ORIGINS=https://app.example.com", "KALAMDB_MCP_URL=https://db.example.com/mcp")
	for _, test := range []struct {
		host, origin, body string
		want               int
	}{
		{s.Addr, s.URL, listTools, 200},
		{s.Addr, "https://app.example.com", listTools, 200},
		{"db.example.com", "", listTools, 200},
		{"db.example.com", "https://db.example.com", listTools, 200},
		{s.Addr, "https://other.example.com", listTools, 403},
		{"other.example.com", "http://other.example.com", listTools, 403},
		{s.Addr, "", `{"jsonrpc":"2.0","method":"notifications/initialized"}`, 202},
		{s.Addr, "", "[" + listTools + "]", 400},
		{s.Addr, "", `{"a":` + strings.Repeat("[", 100_000), 400},
		{s.Addr, "", withMeta(nested(60)), 200},
		{s.Addr, "", withMeta(`"\"` + nested(900) + `"`), 200},
		{s.Addr, "", withMeta(nested(900)), 400},
		{s.Addr, "", withMeta("[" + strings.Repeat(nested(60)+",", 1000) + "1]"), 413},
		{s.Addr, "", `{"jsonrpc":"2.0","id":1,"method":"tools/call","params":{"name":"query","arguments":{"sql":"SELECT LENGTH(?)",` +
			`"params":["` + strings.Repeat("x", 200_000) + `"]}}}`, 200},
		{s.Addr, "", "{}", 400},
		{s.Addr, "", "", 400},
	} {
		res, body := post(t, s, test.body, user("alice"), servertest.With("Host", test.host), servertest.With("Origin", test.origin))
		if res.StatusCode != test.want {
			t.Errorf("%s from %q, %.50q: %d %.200s", test.host, test.origin, test.body, res.StatusCode, body)
		}
	}
	if res, _ := s.Do(t, http.MethodGet, "/mcp", nil, user("alice")); res.StatusCode != 405 {
		t.Errorf("GET: %d", res.StatusCode)
	}
	res, _ := s.Do(t, http.MethodOptions, "/mcp", nil, servertest.With("Origin", "https://app.example.com"))
	if !strings.Contains(res.Header.Get("Access-Control-Allow-Headers"), "Mcp-Protocol-Version") {
		t.Errorf("preflight: %v", res.Header)
	}
	if res, _ := post(t, s, listTools); !strings.Contains(res.Header.Get("WWW-Authenticate"), "https://db.example.com"+metadataPath) {
		t.Errorf("challenge: %v", res.Header)
	}
}

func TestHTTP_disabled(t *testing.T) {
	t.Parallel()
	s := servertest.Start(t, "KALAMDB_MCP_ENABLED=false")
	if res, body := post(t, s, listTools, servertest.Root()); res.StatusCode != 404 || !strings.Contains(string(body), "mcp.enabled") {
		t.Errorf("%d %s", res.StatusCode, body)
	}
	if res, _ := s.Do(t, http.MethodGet, metadataPath, nil); res.StatusCode != 404 {
		t.Errorf("metadata: %d", res.StatusCode)
	}
}
