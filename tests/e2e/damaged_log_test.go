package e2e_test

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/internal/testkit/blackbox"
)

// TestDamagedLog follows the advice of a server whose write-ahead log has a flipped bit.
func TestDamagedLog(t *testing.T) {
	t.Parallel()
	for engine, pattern := range map[string]string{"pebble": "*.log", "badger": "*.mem"} {
		t.Run(engine, func(t *testing.T) {
			check := func(err error) {
				t.Helper()
				if err != nil {
					t.Fatal(err)
				}
			}
			dir, binary := t.TempDir(), testkit.Binary(t, "kalamdb-server")
			env := []string{"KALAMDB_STORAGE_ENGINE=" + engine, "KALAMDB_STORAGE_DATA_DIR=" + dir}
			p, err := blackbox.Start(t.Context(), blackbox.Options{
				Binary: binary, DataDir: dir, LogFile: filepath.Join(t.TempDir(), "log"), Env: env,
			})
			check(err)
			t.Cleanup(func() { p.Kill() })
			root := &blackbox.Client{
				URL: p.URL, Authorization: blackbox.Basic(blackbox.RootUser, blackbox.RootPassword),
			}
			testkit.Must(t, root, "CREATE NAMESPACE d; CREATE SHARED TABLE d.t (id INT PRIMARY KEY, s TEXT)")
			for id := range 3 {
				testkit.Must(t, root, fmt.Sprintf("INSERT INTO d.t VALUES (%d, 'row %[1]d')", id))
			}
			p.Kill()

			logs, err := filepath.Glob(filepath.Join(dir, engine, pattern))
			check(err)
			f, err := os.OpenFile(logs[0], os.O_RDWR, 0)
			check(err)
			data := make([]byte, 1<<20)
			_, err = f.Read(data)
			check(err)
			_, err = f.WriteAt([]byte{'r' ^ 1}, int64(bytes.Index(data, []byte("row 1"))))
			check(err)
			check(f.Close())
			if err := p.Restart(t.Context()); err == nil || !strings.Contains(err.Error(), "recover --discard-damaged-log") {
				t.Fatalf("a start with a damaged log: %v", err)
			}

			for _, want := range []string{"The damaged log was discarded", "nothing was discarded"} {
				cmd := exec.CommandContext(t.Context(), binary, "recover", "--discard-damaged-log")
				cmd.Env = env
				if out, err := cmd.CombinedOutput(); err != nil || !strings.Contains(string(out), want) {
					t.Fatalf("recover: %s, %v", out, err)
				}
			}
			check(p.Restart(t.Context()))
			testkit.WantRows(t, root, "SELECT id FROM d.t", []string{"0"})
		})
	}
}
