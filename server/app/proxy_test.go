package app_test

import (
	"bytes"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/wire"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/internal/testkit/blackbox"
	"github.com/kalamdb/kalamdb-go/internal/testkit/timelimit"
	"github.com/kalamdb/kalamdb-go/server/app"
	"github.com/kalamdb/kalamdb-go/server/servertest"
)

// proxy is a program for which docs/operate/network.md has configurations.
type proxy struct {
	program, before, after string
	args                   func(dir, config string) []string
}

var proxies = []proxy{
	{program: "nginx",
		before: "daemon off; master_process off; pid DIR/pid; error_log stderr;\nevents {}\nhttp {\n" +
			"access_log off; client_body_temp_path DIR/body; proxy_temp_path DIR/proxy;\n" +
			"fastcgi_temp_path DIR/f; uwsgi_temp_path DIR/u; scgi_temp_path DIR/s;\n",
		after: "}\n",
		args:  func(dir, config string) []string { return []string{"-p", dir, "-c", config} }},
	{program: "haproxy",
		args: func(_, config string) []string { return []string{"-db", "-f", config} }},
}

func (p proxy) require(t *testing.T) {
	if _, err := exec.LookPath(p.program); err != nil {
		t.Skipf("%s is not installed; on Debian: apt-get install %s", p.program, p.program)
	}
}

// start runs the code block whose label is the program's name and a suffix, and returns the proxy's
// address. addresses are pairs of a server's address in the page and its real one.
func (p proxy) start(t *testing.T, suffix string, addresses ...string) string {
	page, err := os.ReadFile("../../docs/operate/network.md")
	if err != nil {
		t.Fatal(err)
	}
	_, text, _ := strings.Cut(string(page), "```"+p.program+suffix+"\n")
	text, _, _ = strings.Cut(text, "```")
	front, dir := testkit.FreeAddress(t), t.TempDir()
	text = strings.NewReplacer(append(addresses, "listen 80", "listen "+front, "bind :80", "bind "+front)...).Replace(text)
	config := filepath.Join(dir, "proxy.conf")
	text = strings.ReplaceAll(p.before, "DIR", dir) + text + p.after
	if err := os.WriteFile(config, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	run(t, front, exec.Command(p.program, p.args(dir, config)...))
	return front
}

// TestProxies_packages runs the configurations of docs/operate/network.md. The client comes from 127.0.0.5, and
// what the proxies pass on from 127.0.0.1.
func TestProxies_packages(t *testing.T) {
	t.Parallel()
	for _, p := range proxies {
		t.Run(p.program, func(t *testing.T) {
			p.require(t)
			s := servertest.StartWith(t, app.Options{Dev: true,
				Config: servertest.Config(t, "KALAMDB_SERVER_TRUSTED_PROXIES=127.0.0.1")})
			checkProxy(t, p.start(t, "", "127.0.0.1:8080", s.Addr), s)
		})
	}
}

func TestProxies_routeOnHints_packages(t *testing.T) {
	for _, p := range proxies {
		t.Run(p.program, func(t *testing.T) {
			p.require(t)
			nodes := servertest.StartNodes(t, 3, "KALAMDB_SERVER_TRUSTED_PROXIES=127.0.0.1", "KALAMDB_STORAGE_SHARDS=1")
			front := p.start(t, " cluster", "db1:8080", nodes[0].Addr, "db2:8080", nodes[1].Addr, "db3:8080", nodes[2].Addr)
			checkProxy(t, front, nodes[0])
			wantNodes(t, front, map[string]string{"1": "1", "2": "2", "3": "3", "": "123", "9": "123", "x": "123"})
			if err := nodes[1].Stop(); err != nil {
				t.Fatal(err)
			}
			wantNodes(t, front, map[string]string{"2": "13", "3": "3"})
		})
	}
}

// wantNodes checks which nodes answer the requests with each hint.
func wantNodes(t *testing.T, front string, byHint map[string]string) {
	t.Helper()
	through := &servertest.Server{URL: "http://" + front}
	for hint, want := range byHint {
		seen := make(map[string]bool)
		for range 9 {
			results := through.MustSQL(t, func(h http.Header) {
				if servertest.Root()(h); hint != "" {
					h.Set(wire.HeaderNode, hint)
				}
			}, "SELECT node FROM system.nodes WHERE is_self")
			seen[fmt.Sprint(results[0].Rows[0][0])] = true
		}
		if got := strings.Join(slices.Sorted(maps.Keys(seen)), ""); got != want {
			t.Errorf("the nodes %s answered the hint %q, want %s", got, hint, want)
		}
	}
}

// run starts a proxy, waits until it listens, and stops it at the end of the test.
func run(t *testing.T, addr string, cmd *exec.Cmd) {
	t.Helper()
	var said bytes.Buffer
	cmd.Stdout, cmd.Stderr = &said, &said
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		_ = cmd.Wait() // it is killed, or says why it ended
	}()
	t.Cleanup(func() {
		_ = cmd.Process.Kill() // it may have ended
		<-ended
		if t.Failed() {
			t.Logf("%s", said.String())
		}
	})
	for deadline := time.Now().Add(timelimit.Patience); time.Now().Before(deadline); {
		c, err := net.Dial("tcp", addr)
		if err == nil {
			c.Close()
			return
		}
		select {
		case <-ended:
			t.Fatalf("%s has ended", cmd.Path)
		case <-time.After(10 * time.Millisecond):
		}
	}
	t.Fatalf("%s does not listen", cmd.Path)
}

func checkProxy(t *testing.T, addr string, s *servertest.Server) {
	t.Helper()
	dialer := &net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 0, 5)}}
	client := http.Client{Transport: &http.Transport{DialContext: dialer.DialContext}}
	defer client.CloseIdleConnections()
	ask := func(path, body string, headers ...servertest.Header) (int, string) {
		t.Helper()
		method := http.MethodGet
		if body != "" {
			method = http.MethodPost
		}
		r, err := http.NewRequestWithContext(t.Context(), method, "http://"+addr+path,
			strings.NewReader(body))
		if err != nil {
			t.Fatal(err)
		}
		for _, set := range headers {
			set(r.Header)
		}
		res, err := client.Do(r)
		if err != nil {
			t.Fatal(err)
		}
		defer res.Body.Close()
		text, err := io.ReadAll(res.Body)
		if err != nil {
			t.Fatal(err)
		}
		return res.StatusCode, string(text)
	}
	forged := []servertest.Header{
		servertest.With("X-Forwarded-For", "192.0.2.99"), servertest.With("Forwarded", "for=192.0.2.99"),
	}
	for _, headers := range [][]servertest.Header{nil, forged} {
		if status, text := ask(wire.PathMetrics, "", headers...); status == http.StatusOK {
			t.Errorf("metrics are told: %.100s", text)
		}
		if status, text := ask(wire.PathSQL, `{"sql":"SELECT 1"}`, headers...); status == http.StatusOK {
			t.Errorf("a stranger is root: %s", text)
		}
	}
	if status, text := ask(wire.PathSQL, `{"sql":"CREATE NAMESPACE chat"}`,
		append(forged, servertest.Root())...); status != http.StatusOK {
		t.Errorf("root: %d %s", status, text)
	}
	_, text := ask(wire.PathSQL,
		`{"sql":"SELECT remote_address FROM system.audit_log WHERE kind = 'CREATE NAMESPACE'"}`, servertest.Root())
	if !strings.Contains(text, `"127.0.0.5"`) {
		t.Errorf("the client's address is not there: %s", text)
	}
	connect(t, addr)
}

// connect opens a socket through the proxy.
func connect(t *testing.T, addr string) {
	t.Helper()
	header := http.Header{}
	servertest.Root()(header)
	s, err := blackbox.Dial(t.Context(), "http://"+addr, header)
	if err != nil {
		t.Fatalf("a socket: %v", err)
	}
	defer s.Close()
	if m, err := s.Read(t.Context()); err != nil || m.Type != string(wire.TypeAuthSuccess) {
		t.Errorf("a socket hears %+v, %v", m, err)
	}
}
