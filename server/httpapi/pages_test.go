package httpapi_test

import (
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/wire"
	"github.com/kalamdb/kalamdb-go/server/app"
	"github.com/kalamdb/kalamdb-go/server/config"
	"github.com/kalamdb/kalamdb-go/server/httpapi"
	"github.com/kalamdb/kalamdb-go/server/servertest"
)

// publicDir returns the setting for a folder with index.html and other files. Each contains
// "hosted" and its name.
func publicDir(t *testing.T, names ...string) string {
	dir := t.TempDir()
	for _, name := range append(names, "index.html") {
		path := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte("hosted "+name), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return "KALAMDB_SERVER_PUBLIC_DIR=" + dir
}

func TestHosting_routes(t *testing.T) {
	t.Parallel()
	shadows := []string{
		"v1/api/sql", "v1/unknown", "healthz", "readyz", "metrics", "mcp", "console/app.js",
		"console/key", ".well-known/oauth-protected-resource/other",
	}
	const asset = "assets/index-BxK3a9_q.js"
	s := servertest.Start(t, publicDir(t, append(shadows, asset, ".well-known/assetlinks.json")...))
	paths := append(httpapi.RegisteredPaths(), "/v1", "/v1%2Funknown", "/%761/unknown", "/console",
		"/a/../v1/unknown", "/%2e%2e/index.html", "/%5Cexample.com", "/a%00")
	for _, name := range shadows {
		paths = append(paths, "/"+name)
	}
	for _, path := range paths {
		res, body := s.Do(t, http.MethodGet, path, nil, servertest.With("Accept", "text/html"))
		if strings.HasPrefix(string(body), "hosted") || res.Request.URL.Host != s.Addr ||
			strings.HasPrefix(path, "/console") && res.StatusCode != http.StatusNotFound {
			t.Errorf("%s: got %d %.60q", path, res.StatusCode, body)
		}
	}
	for path, want := range map[string]string{
		"/": "index.html", "/chats/7": "index.html", "/v1x": "index.html", "/consoles": "index.html",
		"//example.invalid/a": "index.html", "/" + asset: asset,
		"/.well-known/assetlinks.json": ".well-known/assetlinks.json",
	} {
		res, body := s.Do(t, http.MethodGet, path, nil, servertest.With("Origin", s.URL))
		cache := res.Header.Get("Cache-Control")
		if string(body) != "hosted "+want || res.Header.Get("X-Content-Type-Options") != "nosniff" ||
			strings.Contains(cache, "immutable") != (want == asset) || want != asset && cache != "no-cache" {
			t.Errorf("%s: got %.60q and %v", path, body, res.Header)
		}
	}
	if res, _ := s.Do(t, http.MethodGet, "//%5Cexample.invalid/", nil); strings.Contains(
		res.Request.Response.Header.Get("Location"), `\`) {
		t.Error("a browser would read the backslash in the redirect as a second slash")
	}
	if res, body := s.Do(t, http.MethodHead, "/", nil); res.ContentLength != 17 || len(body) > 0 {
		t.Errorf("HEAD: got %v", res)
	}
	for _, path := range []string{"/chats/7", "/console/key"} {
		if res, _ := s.Do(t, http.MethodPost, path, nil); res.StatusCode != http.StatusNotFound {
			t.Errorf("POST %s: got %d", path, res.StatusCode)
		}
	}
	if !strings.Contains(s.Log.String(), "set console.port") {
		t.Error("the log does not say how to get the console")
	}
	page := servertest.With("Sec-Fetch-Site", "same-origin")
	if res, _ := s.Do(t, http.MethodGet, wire.PathMetrics, nil, page); res.StatusCode != http.StatusUnauthorized {
		t.Errorf("a hosted page asks for metrics: got %d", res.StatusCode)
	}
	if res, _ := s.Do(t, http.MethodGet, wire.PathMetrics, nil); res.StatusCode != http.StatusOK {
		t.Errorf("a local program asks for metrics: got %d", res.StatusCode)
	}
}

func TestHosting_consolePort(t *testing.T) {
	t.Parallel()
	free, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	addr := free.Addr().String()
	_, port, _ := net.SplitHostPort(addr)
	env := append(servertest.NewAuthority(t).Pair(t, time.Now().Add(time.Hour)).Env(),
		publicDir(t, "sw.js"), "KALAMDB_CONSOLE_PORT="+port)
	free.Close()
	s := servertest.Start(t, env...)
	operator := &servertest.Server{URL: "https://" + addr, TLS: s.TLS}
	if !strings.Contains(s.Log.String(), ":"+port+"/console") {
		t.Error("the log lacks the console's address")
	}
	res, body := operator.Do(t, http.MethodGet, "/", nil, servertest.With("Host", s.Addr))
	if !strings.Contains(string(body), "console/app.js") ||
		res.Header.Get("Cross-Origin-Opener-Policy") != "same-origin" {
		t.Errorf("the console's port: got %.60q and %v", body, res.Header)
	}
	operator.MustSQL(t, servertest.Root(), "SELECT 1")
	if res, _ := operator.Do(t, http.MethodGet, "/sw.js", nil); res.StatusCode != http.StatusNotFound {
		t.Errorf("the app's file on the console's port: got %d", res.StatusCode)
	}
	if res, _ := s.Do(t, http.MethodGet, "/console", nil, servertest.With("Host", addr)); res.StatusCode != http.StatusNotFound {
		t.Errorf("the console on the app's port: got %d", res.StatusCode)
	}
	for _, path := range []string{"/console/key", wire.PathSQL} {
		res, _ := operator.Do(t, http.MethodPost, path, nil, servertest.With("Origin", s.URL))
		if res.StatusCode != http.StatusForbidden {
			t.Errorf("the app calls %s on the console's port: got %d", path, res.StatusCode)
		}
	}
	if err := s.Stop(); err != nil {
		t.Fatal(err)
	}
	if strings.Contains(s.Log.String(), "stopped serving") {
		t.Error("the stop was logged as a failure")
	}
}

func TestHosting_cluster_system(t *testing.T) {
	t.Parallel()
	etags := make(map[string]bool)
	for _, node := range servertest.StartNodes(t, 3, publicDir(t)) {
		res, body := node.Do(t, http.MethodGet, "/chats/7", nil)
		if etags[res.Header.Get("ETag")] = true; string(body) != "hosted index.html" || len(etags) > 1 {
			t.Errorf("got %q and the ETags %v", body, etags)
		}
	}
}

func TestHosting_refusedSettings(t *testing.T) {
	t.Parallel()
	public := publicDir(t, "kalamdb.toml")
	_, dir, _ := strings.Cut(public, "=")
	withFile := servertest.Config(t, public)
	withFile.File = filepath.Join(dir, "kalamdb.toml")
	for want, c := range map[string]*config.Loaded{
		"storage.data_dir":  servertest.Config(t, public, "KALAMDB_STORAGE_DATA_DIR="+dir+"/data"),
		"tls.key":           servertest.Config(t, public, "KALAMDB_TLS_CERT=c", "KALAMDB_TLS_KEY="+dir+"/k"),
		"the configuration": withFile,
	} {
		if err := app.Run(t.Context(), app.Options{Config: c}); err == nil ||
			!strings.Contains(err.Error(), "contains "+want) {
			t.Errorf("%s in the folder: got %v", want, err)
		}
	}
	for want, env := range map[string][]string{
		"trusted_user_header": {public, "KALAMDB_AUTH_TRUSTED_USER_HEADER=true"},
		"console.port":        {"KALAMDB_CONSOLE_PORT=8080"},
	} {
		_, err := config.Load(config.Input{Home: t.TempDir(), Environ: env})
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v: got %v", env, err)
		}
	}
}
