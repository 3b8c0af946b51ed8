package hosting

import (
	"compress/gzip"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/internal/testkit/timelimit"
)

var script = strings.Repeat("console.log('hello');\n", 100)

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// write creates files from pairs of name and content.
func write(t testing.TB, dir string, pairs ...string) {
	t.Helper()
	for i := 0; i < len(pairs); i += 2 {
		path := filepath.Join(dir, pairs[i])
		must(t, os.MkdirAll(filepath.Dir(path), 0o700))
		must(t, os.WriteFile(path, []byte(pairs[i+1]), 0o600))
	}
}

// newSite returns a site with an index page and more files. The file ../secret is private.
func newSite(t testing.TB, pairs ...string) *Site {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "public")
	write(t, dir, append(pairs, "index.html", "index", "../secret", "secret")...)
	s, err := Open(dir, map[string]string{"tls.key": filepath.Join(dir, "../secret")},
		slog.New(slog.DiscardHandler))
	must(t, err)
	return s
}

// get requests a decoded path, with headers as pairs. An error becomes its status.
func get(s *Site, path string, headers ...string) *httptest.ResponseRecorder {
	r := httptest.NewRequest(http.MethodGet, "/", nil)
	r.URL = &url.URL{Path: path}
	for i := 0; i < len(headers); i += 2 {
		r.Header.Set(headers[i], headers[i+1])
	}
	w := httptest.NewRecorder()
	if err := s.Serve(w, r); fault.Is(err, fault.NotFound) {
		w.Code = http.StatusNotFound
	} else if err != nil {
		w.Code = http.StatusServiceUnavailable
	}
	return w
}

// outcome returns the body of a successful answer, and otherwise its status and location.
func outcome(w *httptest.ResponseRecorder) string {
	if w.Code == http.StatusOK {
		return w.Body.String()
	}
	return strconv.Itoa(w.Code) + w.Header().Get("Location")
}

func TestSite_Serve_paths(t *testing.T) {
	s := newSite(t, "assets/a.js", "a", "docs/index.html", "docs", "about.html", "about",
		"a:b/index.html", "colon", "images/x.png", "x", ".env", "secret", ".git/config", "secret",
		".well-known/security.txt", "contact", ".well-known/.key", "secret", "a b/ü.txt", "text")
	must(t, os.Symlink("../secret", filepath.Join(s.dir, "out")))
	must(t, os.Symlink(filepath.Dir(s.dir), filepath.Join(s.dir, "parent")))
	must(t, os.Symlink("assets/a.js", filepath.Join(s.dir, "in.js")))
	for path, want := range map[string]string{
		"/": "index", "/index.html": "index", "/chats/7": "index", "/chats/7/": "index",
		"/images/": "index", "/assets/a.js": "a", "/in.js": "a", "/a b/ü.txt": "text",
		"/docs/": "docs", "/docs": "302./docs/", "/a:b": "302./a:b/", "/about": "about",
		"/about/":      "302../about",
		"/assets/b.js": "404", "/assets/": "404", "/assets/b": "404", "/favicon.ico": "404",
		"/assets/a.js/": "404", "/users/jane.doe": "404", "/.well-known/security.txt": "contact",
		"/.well-known/openid-configuration": "404", "/.well-known/.key": "404", "/.env": "404",
		"/.git/config": "404", "/../secret": "404", "/docs/../../secret": "404", "/./": "404",
		`/..\secret`: "404", `/\docs`: "404", "//docs": "404", "//": "404", "/index.html\x00": "404",
		"/\xff": "404", "/out": "404", "/parent/secret": "404", "": "404",
		"/" + strings.Repeat("a", 300): "index", strings.Repeat("/a", 2000): "404",
	} {
		if got := outcome(get(s, path)); got != want {
			t.Errorf("%.40q: got %q, want %q", path, got, want)
		}
	}
	for path, want := range map[string]string{"/users/jane.doe": "index", "/b.js": "404", "/.env": "404"} {
		if got := outcome(get(s, path, "Accept", "text/html,*/*")); got != want {
			t.Errorf("the page %q: got %q, want %q", path, got, want)
		}
	}
	if got := outcome(get(s, "/module", "Sec-Fetch-Dest", "script")); got != "404" {
		t.Errorf("a missing script: got %q", got)
	}
}

func TestSite_Serve_hidesStorages(t *testing.T) {
	for _, mark := range []string{"kalamdb-storage.json", "kalamdb-backups.json"} {
		s := newSite(t, "bk/"+mark, "{}", "bk/backups/1.backup", "secret", "bk2/a.js", "a")
		must(t, os.Symlink("bk/backups", filepath.Join(s.dir, "link")))
		for path, want := range map[string]string{
			"/bk/backups/1.backup": "404", "/link/1.backup": "404", "/bk/" + mark: "404", "/bk2/a.js": "a",
		} {
			if got := outcome(get(s, path)); got != want {
				t.Errorf("%s with %s: got %q, want %q", path, mark, got, want)
			}
		}
		write(t, s.dir, "../"+mark, "{}")
		if got := outcome(get(s, "/bk2/a.js")); got != "404" {
			t.Errorf("a site inside a storage: got %q", got)
		}
	}
}

func FuzzSite_Serve(f *testing.F) {
	s := newSite(f, ".env", "secret", "docs/index.html", script)
	for _, path := range []string{"/docs", "/docs/", "/../secret", "/docs/../.env", "//a/docs"} {
		f.Add(path, "gzip;q=0.5, *;q=NaN", "bytes=1-")
	}
	f.Fuzz(func(t *testing.T, path, codings, ranges string) {
		w := get(s, path, "Accept-Encoding", codings, "Range", ranges)
		to := w.Header().Get("Location")
		if w.Body.String() == "secret" || to != "" && !strings.HasPrefix(to, "./") {
			t.Fatalf("got %q", outcome(w))
		}
	})
}

func TestSite_Serve_compression(t *testing.T) {
	s := newSite(t, "a.js", script, "b.js", script, "b.js.br", "brotli", "b.js.gz", "zipped",
		"c.png", script, "old.js", "new", "old.js.br", "old")
	hourAgo := time.Now().Add(-time.Hour)
	must(t, os.Chtimes(filepath.Join(s.dir, "old.js.br"), hourAgo, hourAgo))
	etags := make(map[string]string)
	for _, c := range []struct{ path, accept, coding, body string }{
		{"/a.js", "", "", script}, {"/a.js", "br, GZIP", "gzip", script}, {"/a.js", "br", "", script},
		{"/a.js", "*", "gzip", script}, {"/a.js", "*, gzip; q=0", "", script},
		{"/a.js", "gzip;q=0.1, identity", "", script}, {"/c.png", "gzip", "", script},
		{"/b.js", "gzip, br", "br", "brotli"}, {"/b.js", "gzip, br;q=0.5", "gzip", "zipped"},
		{"/b.js", "br;q=0", "", script}, {"/old.js", "br", "", "new"},
	} {
		w := get(s, c.path, "Accept-Encoding", c.accept)
		h, sent, body := w.Header(), w.Body.String(), w.Body.String()
		if c.coding == "gzip" && c.body == script {
			r, err := gzip.NewReader(w.Body)
			must(t, err)
			plain, err := io.ReadAll(r)
			must(t, err)
			body = string(plain)
		}
		if body != c.body || h.Get("Content-Encoding") != c.coding || h.Get("Vary") != "Accept-Encoding" ||
			h.Get("Content-Length") != strconv.Itoa(len(sent)) ||
			h.Get("Content-Type") != mediaTypeOf(c.path).name {
			t.Errorf("%s with %q: got %.20q and %v", c.path, c.accept, body, h)
		}
		if other, ok := etags[h.Get("ETag")]; ok && other != sent {
			t.Errorf("%s with %q has the ETag of other bytes", c.path, c.accept)
		}
		etags[h.Get("ETag")] = sent
		w = get(s, c.path, "Accept-Encoding", c.accept, "If-None-Match", h.Get("ETag"))
		if w.Code != http.StatusNotModified {
			t.Errorf("%s with %q and its ETag: got %d", c.path, c.accept, w.Code)
		}
	}
	w := get(s, "/b.js", "Accept-Encoding", "br, gzip", "Range", "bytes=8-10")
	if w.Code != http.StatusPartialContent || w.Body.String() != "log" {
		t.Errorf("a range: got %d %q", w.Code, w.Body)
	}
	if got := outcome(get(s, "/a.js", "Range", "bytes=0-0,2-2")); got != script {
		t.Errorf("two ranges: got %.40q, want the whole file", got)
	}
}

func TestSite_Serve_fullCache(t *testing.T) {
	s := newSite(t)
	s.cache = newCache(3 * len(script))
	s.cache.emptied = time.Now()
	compressed := func(name string) bool {
		f, err := os.Open(filepath.Join(s.dir, "a.js"))
		must(t, err)
		defer f.Close()
		info, err := f.Stat()
		must(t, err)
		e, err := s.cache.get(t.Context(), &file{f, name, info}, true)
		must(t, err)
		return e.gzipped != nil
	}
	write(t, s.dir, "a.js", script)
	for i, deadline := 0, time.Now().Add(timelimit.Patience); compressed(strconv.Itoa(i)); i++ {
		if time.Now().After(deadline) || s.cache.bytes > s.cache.limit {
			t.Fatalf("the cache still compresses with %d of %d bytes", s.cache.bytes, s.cache.limit)
		}
	}
	s.cache.emptied = time.Now().Add(-resetInterval)
	if !compressed("later") {
		t.Error("a full cache is never emptied")
	}
}

func TestIsImmutable(t *testing.T) {
	r := httptest.NewRequest(http.MethodGet, "/", nil)
	for want, names := range map[bool]string{
		true: `assets/index-BxK3a9_q.js assets/index-DiwrgTda.css assets/index-D-tfNpnx.js
			assets/logo-QpYQ9fJQ.svg static/js/main.3f2a1b4c.chunk.js main-5INURTSO.js
			app.3f2a1b4c9d0e.css _astro/page.B6NG_BIY.js assets/app-4f8x1k2z.js`,
		false: `app.js assets/app.js apple-touch-icon.png assets/android-chrome-192x192.png
			assets/Inter-SemiBold.woff2 assets/report-20240101.pdf assets/my-component.js
			assets/app-settings.js assets/app-MyWidget.js assets/logo-Dark2024.png jquery-3.7.1.min.js
			assets/runtime-deadbeef.js assets/chart-version2.js assets/page-3f2a1b4c.html
			avatars/550e8400-e29b-41d4-a716-4a6655b40000.png sw-3f2a1b4c.js assets/data-20240101.js`,
	} {
		for name := range strings.FieldsSeq(names) {
			if isImmutable(name, r) != want {
				t.Errorf("%s: want %v", name, want)
			}
		}
	}
	r.Header.Set("Service-Worker", "script")
	if isImmutable("assets/index-BxK3a9_q.js", r) {
		t.Error("a service worker is immutable")
	}
}

func TestSite_Serve_deploy(t *testing.T) {
	s := newSite(t)
	home, epoch := filepath.Dir(s.dir), time.Unix(1, 0)
	deploy := func(dir, content string) { // a reproducible build has the same size and time
		write(t, dir, "index.html", content)
		must(t, os.Chtimes(filepath.Join(dir, "index.html"), epoch, epoch))
	}
	etag := ""
	expect := func(want string) {
		t.Helper()
		w := get(s, "/", "If-None-Match", etag)
		if etag = w.Header().Get("ETag"); outcome(w) != want {
			t.Fatalf("got %q, want %q", outcome(w), want)
		}
	}
	deploy(s.dir, "one")
	for s.cache.bytes == 0 {
		get(s, "/")
	}
	expect("one")
	deploy(s.dir, "two")
	expect("two")
	must(t, os.RemoveAll(s.dir))
	expect("503")
	link := func(target string) {
		must(t, os.Symlink(target, s.dir+".new"))
		must(t, os.Rename(s.dir+".new", s.dir))
	}
	for _, release := range []string{"six", "ten"} {
		deploy(filepath.Join(home, release), release)
		link(release)
		expect(release)
	}
	link(home)
	if got := outcome(get(s, "/secret")); got != "503" {
		t.Errorf("after a switch to a folder with a key: got %q", got)
	}
}

func TestOpen_refusals(t *testing.T) {
	home := t.TempDir()
	write(t, home, "public/key.pem", "key", "data/cold/x", "x")
	must(t, os.Symlink("public", filepath.Join(home, "alias")))
	must(t, os.Symlink("public/key.pem", filepath.Join(home, "key.pem")))
	for _, c := range []struct{ dir, private, want string }{
		{"public", "public", "contains"}, {"public", "public/not/yet", "contains"},
		{"alias", "public/data", "contains"}, {"public", "alias/data", "contains"},
		{"public", "key.pem", "contains"}, {"data/cold", "data", "is inside"},
		{"missing", "data", "index.html"}, {"key.pem", "data", "index.html"},
	} {
		_, err := Open(filepath.Join(home, c.dir), map[string]string{"x": filepath.Join(home, c.private)}, nil)
		if err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s with the private path %s: got %v", c.dir, c.private, err)
		}
	}
}
