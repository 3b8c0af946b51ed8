package e2e_test

import (
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/internal/testkit/blackbox"
)

// TestFullDisk has the disk of a server fill up, by its own rows and by others: it refuses
// what adds to it, says so wherever it is asked, and goes on by itself once there is room.
func TestFullDisk(t *testing.T) {
	t.Parallel()
	for _, engine := range []string{"pebble", "badger"} {
		t.Run(engine, func(t *testing.T) {
			t.Parallel()
			disk := testkit.Disk(t, 120)
			p, err := blackbox.Start(t.Context(), blackbox.Options{
				Binary:  testkit.Binary(t, "kalamdb-server"),
				DataDir: filepath.Join(disk, "data"), LogFile: filepath.Join(t.TempDir(), "log"),
				Env: []string{"KALAMDB_STORAGE_ENGINE=" + engine},
			})
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() {
				if p.Kill(); t.Failed() {
					t.Logf("the server's last lines:\n%s", p.Tail(40))
				}
			})
			root := &blackbox.Client{
				URL: p.URL, Authorization: blackbox.Basic(blackbox.RootUser, blackbox.RootPassword),
			}
			testkit.Must(t, root, "CREATE NAMESPACE f; CREATE SHARED TABLE f.t (id INT PRIMARY KEY, s TEXT)")
			testkit.Must(t, root, "INSERT INTO f.t VALUES (-1, 'first'), (-2, 'second')")
			insert := func(id, size int) error {
				_, err := root.SQL(t.Context(), "INSERT INTO f.t VALUES ($1, $2)", id, noise(size))
				return err
			}
			refused := func(err error) bool {
				var e *blackbox.Error
				return errors.As(err, &e) && e.Code == "STORAGE_FULL"
			}

			req, err := http.NewRequestWithContext(t.Context(), http.MethodPut, p.URL+"/v1/files/f/large",
				io.LimitReader(endless{}, 150<<20))
			if err != nil {
				t.Fatal(err)
			}
			req.ContentLength, req.Header = 150<<20, root.Header()
			res, err := http.DefaultClient.Do(req)
			if err != nil {
				t.Fatal(err)
			}
			answer, err := io.ReadAll(res.Body)
			if res.Body.Close(); err != nil || !strings.Contains(string(answer), "STORAGE_FULL") {
				t.Errorf("a file that fills the disk: %d %s, %v", res.StatusCode, answer, err)
			}
			testkit.WantRows(t, root, "SELECT COUNT(*) FROM f.user_files", []string{"0"})
			testkit.Eventually(t, "what had come of the file is gone", func() bool {
				return insert(0, 500_000) == nil
			})
			testkit.Must(t, root, "DELETE FROM f.t WHERE id = 0")

			filler := filepath.Join(disk, "filler")
			fillUp(t, filler, 30<<20) // so that few rows are needed
			for id := 0; ; id++ {
				err := insert(id, 500_000)
				if refused(err) {
					break
				}
				if err != nil || id > 300 {
					t.Fatalf("row %d of a disk that fills up: %v", id, err)
				}
			}
			for _, path := range []string{"/readyz", "/healthz"} {
				if got := get(t, p.URL+path); !strings.Contains(got, "degraded") ||
					!strings.Contains(got, "STORAGE_FULL") {
					t.Errorf("%s on a full disk: %s", path, got)
				}
			}
			if got := get(t, p.URL+"/metrics"); !strings.Contains(got,
				`kalamdb_alarm{code="STORAGE_FULL",storage=""} 1`) {
				t.Error("the metrics have no alarm")
			}
			if log := p.Tail(50); !strings.Contains(log, "the disk of the data directory is full") {
				t.Errorf("the log says nothing of it:\n%s", log)
			}
			testkit.Must(t, root, "DELETE FROM f.t WHERE id = -1")
			testkit.WantRows(t, root, "SELECT id FROM f.t WHERE id < 0", []string{"-2"})

			testkit.Must(t, root, "FLUSH TABLE f.t")
			flush := "SELECT status, error LIKE '%STORAGE_FULL%' FROM system.jobs WHERE kind = 'flush'"
			testkit.Eventually(t, "the flush waits for room", func() bool {
				return fmt.Sprint(testkit.Must(t, root, flush).Strings()) == "[[retrying true]]"
			})

			fillUp(t, filler, 0) // others take what is left, too
			if err := insert(1000, 10); !refused(err) {
				t.Errorf("an INSERT on a disk without a free byte: %v", err)
			}
			testkit.WantRows(t, root, "SELECT id FROM f.t WHERE id < 0", []string{"-2"})
			if err := os.Remove(filler); err != nil {
				t.Fatal(err)
			}
			testkit.Eventually(t, "rows are taken once there is room", func() bool {
				return insert(1001, 10) == nil
			})
			testkit.Eventually(t, "the flush goes on", func() bool {
				return testkit.Must(t, root, flush).Strings()[0][0] == "completed"
			})
			if got := get(t, p.URL+"/readyz"); !strings.Contains(got, `"healthy"`) {
				t.Errorf("with room again: %s", got)
			}

			if err := os.Remove(filepath.Join(disk, "data", "RESERVE")); err != nil {
				t.Fatal(err)
			}
			fillUp(t, filler, 0)
			if err := p.Stop(); err != nil {
				t.Errorf("a stop without a free byte: %v", err)
			}
			if err := p.Restart(t.Context()); err == nil || !strings.Contains(err.Error(), "is full") {
				t.Errorf("a start without a free byte: %v", err)
			}
			if err := os.Remove(filler); err != nil {
				t.Fatal(err)
			}
			if err := p.Restart(t.Context()); err != nil {
				t.Fatal(err)
			}
			testkit.WantRows(t, root, "SELECT id FROM f.t WHERE id < 0 OR id > 999", []string{"-2"}, []string{"1001"})
			if err := p.Stop(); err != nil {
				t.Error(err)
			}
		})
	}
}

// endless has any number of zeros.
type endless struct{}

// Read implements io.Reader.
func (endless) Read(p []byte) (int, error) {
	clear(p)
	return len(p), nil
}

// noise returns a text that does not get shorter.
func noise(size int) string {
	raw := make([]byte, size/2)
	for i := range raw {
		raw[i] = byte(rand.Uint32())
	}
	return hex.EncodeToString(raw)
}

// fillUp writes to a file until the disk is full, or until the file has so many bytes.
func fillUp(t *testing.T, name string, most int) {
	t.Helper()
	f, err := os.OpenFile(name, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	piece := make([]byte, 64<<10)
	for sum := 0; most == 0 || sum < most; sum += len(piece) {
		if _, err := f.Write(piece); errors.Is(err, syscall.ENOSPC) {
			return
		} else if err != nil {
			t.Fatal(err)
		}
	}
}

func get(t *testing.T, url string) string {
	t.Helper()
	resp, err := http.Get(url)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatal(err)
	}
	return string(body)
}
