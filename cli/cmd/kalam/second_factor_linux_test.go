package main_test

import (
	"bytes"
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os/exec"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/wire"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/internal/testkit/blackbox"
)

// serverWithFactor returns the URL of a server on which alice's login needs the code 123456, once.
func serverWithFactor(t *testing.T) string {
	target, err := url.Parse(server(t).URL)
	if err != nil {
		t.Fatal(err)
	}
	proxy := httputil.NewSingleHostReverseProxy(target)
	var used atomic.Bool
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == wire.PathLogin {
			body, _ := io.ReadAll(r.Body) // an incomplete login is refused below
			r.Body = io.NopCloser(bytes.NewReader(body))
			var login struct{ Code string }
			if json.Unmarshal(body, &login) != nil || login.Code != "123456" || used.Swap(true) {
				w.WriteHeader(http.StatusUnauthorized)
				_, _ = io.WriteString(w, `{"status":"error","error":{"code":"MFA_REQUIRED","retryable":false}}`)
				return
			}
		}
		blackbox.LimitBody(r)
		proxy.ServeHTTP(w, r)
	}))
	t.Cleanup(s.Close)
	return s.URL
}

func TestKalam_second_factor(t *testing.T) {
	t.Parallel()
	args := []string{"-u", "alice", "--format", "ndjson"}
	address := serverWithFactor(t)
	k := newKalam(t, "KALAM_PASSWORD=wonder", "KALAM_URL="+address)
	k.want(3, "", "pass a TOTP or recovery code with --code", "SELECT 1;\n", args...)
	k.want(0, `{"n":2}`, "", "SELECT 1;\n\\connect "+address+"\nSELECT 2;\n", append(args, "--code", "123456")...)

	screen, tty := openTerminal(t)
	cmd := exec.CommandContext(t.Context(), testkit.Binary(t, "kalam"), append(args, "-c", "SELECT 1")...)
	cmd.Env = []string{"HOME=" + t.TempDir(), "KALAM_URL=" + serverWithFactor(t)}
	cmd.Stdin, cmd.Stdout, cmd.Stderr = tty, tty, tty
	if _, err := screen.WriteString("wonder\n123456\n"); err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	tty.Close()
	shown, _ := io.ReadAll(screen) // fails with EIO once the process has exited
	if err := cmd.Wait(); err != nil || strings.Count(string(shown), "code for alice") != 1 ||
		!strings.Contains(string(shown), `{"n":1}`) {
		t.Errorf("%v\n%s", err, shown)
	}
}
