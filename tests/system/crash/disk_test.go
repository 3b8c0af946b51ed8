package crash_test

import (
	"errors"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/kalamdb/kalamdb-go/internal/testhook/failpoint"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/internal/testkit/blackbox"
)

// TestBrokenDisk has the disk of a single server hang, recover, and then fail.
func TestBrokenDisk(t *testing.T) {
	t.Parallel()
	for _, engine := range []string{"pebble", "badger"} {
		t.Run(engine, func(t *testing.T) {
			t.Parallel()
			dir := t.TempDir()
			control := filepath.Join(dir, "syncs")
			setFault := func(fault failpoint.SyncFault) {
				if err := errors.Join(os.WriteFile(control+".new", []byte(fault), 0o600), os.Rename(control+".new", control)); err != nil {
					t.Fatal(err)
				}
			}
			p, err := blackbox.Start(t.Context(), blackbox.Options{
				Binary: testkit.Binary(t, "kalamdb-server-failpoint"), DataDir: filepath.Join(dir, "data"),
				Env: []string{"KALAMDB_STORAGE_ENGINE=" + engine, failpoint.DiskVariable + "=" + control,
					"KALAMDB_SERVER_SHUTDOWN_TIMEOUT=3s"},
			})
			if err != nil {
				t.Fatal(err)
			}
			var writer sync.WaitGroup
			t.Cleanup(func() { p.Kill(); writer.Wait() })
			root := &blackbox.Client{URL: p.URL, Authorization: blackbox.Basic(blackbox.RootUser, blackbox.RootPassword)}
			testkit.Must(t, root, "CREATE NAMESPACE d; CREATE SHARED TABLE d.t (id INT PRIMARY KEY)")

			setFault(failpoint.SyncHangs)
			writer.Go(func() {
				if _, err := root.SQL(t.Context(), "INSERT INTO d.t VALUES (1)"); err != nil {
					t.Errorf("a write that waited for the disk: %v", err)
				}
			})
			testkit.Eventually(t, "health reports the disk", func() bool {
				return strings.Contains(publicHealth(t, p.URL), `"disk_stalled":true`)
			})
			if health := publicHealth(t, p.URL); !strings.Contains(health, "degraded") || strings.Contains(health, dir) {
				t.Errorf("a stranger must see the status, but no path: %s", health)
			}
			doctor := exec.CommandContext(t.Context(), testkit.Binary(t, "kalam"), "doctor", "--url", p.URL)
			doctor.Env = append(os.Environ(), "HOME="+dir, "KALAM_PASSWORD="+blackbox.RootPassword)
			if out, err := doctor.CombinedOutput(); err == nil || !strings.HasPrefix(string(out), "urgent  disk: ") {
				t.Errorf("kalam doctor: %v\n%s", err, out)
			}
			setFault("")
			writer.Wait()
			testkit.Eventually(t, "the alarm ends", func() bool { return strings.Contains(publicHealth(t, p.URL), `"healthy"`) })

			setFault(failpoint.SyncFails)
			if _, err := root.SQL(t.Context(), "INSERT INTO d.t VALUES (2)"); err == nil {
				t.Error("a write was acknowledged although its sync failed")
			}
			testkit.Eventually(t, "the server exits", func() bool { return !p.Alive() })
			exit, ok := errors.AsType[*exec.ExitError](p.Wait(t.Context()))
			if !ok || exit.ExitCode() != 1 || !strings.Contains(p.Tail(1), "input/output error") {
				t.Errorf("the server ended with %v:\n%s", exit, p.Tail(20))
			}
			setFault("")
			if err := p.Restart(t.Context()); err != nil {
				t.Fatal(err)
			}
			testkit.WantRows(t, root, "SELECT id FROM d.t WHERE id = 1", []string{"1"})
			testkit.Must(t, root, "INSERT INTO d.t VALUES (3)")

			setFault(failpoint.SyncHangs)
			writer.Go(func() { _, _ = root.SQL(t.Context(), "INSERT INTO d.t VALUES (4)") })
			testkit.Eventually(t, "the write waits", func() bool { return strings.Contains(publicHealth(t, p.URL), "disk_stalled") })
			if err := p.Interrupt(); err != nil {
				t.Fatal(err)
			}
			testkit.Eventually(t, "the server abandons its stop", func() bool { return !p.Alive() })
		})
	}
}

// publicHealth returns the health that a web page gets, which has no alarms.
func publicHealth(t *testing.T, url string) string {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, url+"/readyz", nil)
	if err != nil {
		t.Fatal(err)
	}
	req.Header.Set("Origin", "https://app.example.com")
	res, err := http.DefaultClient.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer res.Body.Close()
	body, err := io.ReadAll(res.Body)
	if err != nil {
		t.Fatal(err)
	}
	return string(body)
}
