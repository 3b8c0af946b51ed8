package certs_test

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/internal/testkit/timelimit"
	"github.com/kalamdb/kalamdb-go/server/servertest"
)

// ours is the certificate of the ACME servers. The whole test process trusts it in place of
// the authorities of the system, which Go reads once.
var ours struct {
	sync.Once
	servertest.Pair
}

func TestMain(m *testing.M) {
	dir, err := os.MkdirTemp("", "kalamdb-certs-")
	if err != nil {
		panic(err)
	}
	ours.Cert, ours.Key = filepath.Join(dir, "cert.pem"), filepath.Join(dir, "key.pem")
	if err := os.Setenv("SSL_CERT_FILE", ours.Cert); err != nil {
		panic(err)
	}
	testkit.Main(m, func() {
		if err := os.RemoveAll(dir); err != nil {
			panic(err)
		}
	})
}

// pebble is Let's Encrypt's ACME server for tests, which checks domains as theirs does. It
// and the DNS server that it asks listen on this host, and every name is this host's.
type pebble struct {
	directory string         // address of the ACME directory
	roots     *x509.CertPool // of the certificates that it gives
	process   *exec.Cmd
}

// programs builds both servers. They are a module of their own.
var programs = sync.OnceValues(func() (dir string, err error) {
	root, err := testkit.Root()
	if err != nil {
		return "", err
	}
	dir = filepath.Join(root, ".cache", "acme")
	build := exec.Command("go", "build", "-o", dir+string(filepath.Separator), "tool")
	build.Dir = filepath.Join(root, "internal", "tools", "acme")
	build.Env = append(os.Environ(), "GOWORK=off")
	if err := os.MkdirAll(dir, 0o750); err != nil {
		return "", err
	}
	if out, err := build.CombinedOutput(); err != nil {
		return "", fmt.Errorf("%w: %s", err, out)
	}
	return dir, nil
})

// startPebble starts one that checks domains on the ports of https and http, and gives
// certificates for a time.
func startPebble(t *testing.T, https, http int, valid time.Duration) *pebble {
	t.Helper()
	dir, err := programs()
	if err != nil {
		t.Skipf("no ACME server: %v", err)
	}
	ours.Do(func() { servertest.NewAuthority(t).Write(t, &ours.Pair, time.Now().Add(time.Hour)) })
	address := func() string { return testkit.FreeAddress(t) }
	listen, manage, dns := address(), address(), address() // pebble asks DNS over TCP
	config, err := json.Marshal(map[string]any{"pebble": map[string]any{
		"listenAddress": listen, "managementListenAddress": manage,
		"certificate": ours.Cert, "privateKey": ours.Key, "httpPort": http, "tlsPort": https,
		"keyAlgorithm": "ecdsa",
		"profiles":     map[string]any{"default": map[string]any{"validityPeriod": int(valid.Seconds())}},
	}})
	if err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(t.TempDir(), "pebble.json")
	if err := os.WriteFile(file, config, 0o600); err != nil {
		t.Fatal(err)
	}
	run(t, exec.Command(filepath.Join(dir, "pebble-challtestsrv"), "-dnsserver", dns,
		"-management", address(), "-http01", "", "-https01", "", "-tlsalpn01", "", "-doh", "",
		"-defaultIPv6", ""))
	p := &pebble{directory: "https://" + listen + "/dir", roots: x509.NewCertPool()}
	p.process = exec.Command(filepath.Join(dir, "pebble"), "-config", file, "-dnsserver", dns)
	p.process.Env = append(os.Environ(), "PEBBLE_VA_NOSLEEP=1")
	run(t, p.process)
	servertest.Eventually(t, "the ACME server answers", func() bool {
		return p.get("https://"+listen+"/dir") != nil
	})
	servertest.Eventually(t, "the ACME server tells its root", func() bool {
		return p.roots.AppendCertsFromPEM(p.get("https://" + manage + "/roots/0"))
	})
	return p
}

// get returns a page of the server, nil for none.
func (p *pebble) get(url string) []byte {
	transport := &http.Transport{DisableKeepAlives: true, TLSClientConfig: &tls.Config{}}
	res, err := (&http.Client{Transport: transport, Timeout: timelimit.Patience}).Get(url)
	if err != nil {
		return nil
	}
	defer res.Body.Close()
	body, err := io.ReadAll(res.Body)
	if err != nil || res.StatusCode != http.StatusOK {
		return nil
	}
	return body
}

// run has a program run until the test ends.
func run(t *testing.T, c *exec.Cmd) {
	t.Helper()
	log, err := os.Create(filepath.Join(t.TempDir(), "log"))
	if err != nil {
		t.Fatal(err)
	}
	c.Stdout, c.Stderr = log, log
	if err := c.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = c.Process.Kill() // unless the test has
		_ = c.Wait()         // it was killed, and says so
		if text, err := os.ReadFile(log.Name()); err == nil && t.Failed() {
			t.Logf("%s said: %s", filepath.Base(c.Path), text)
		}
		if err := log.Close(); err != nil {
			t.Error(err)
		}
	})
}
