package e2e_test

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/internal/testkit/blackbox"
)

// TestFullDisk_SchemaChange has a change fill the disk. It must fail and leave room for deletes.
func TestFullDisk_SchemaChange(t *testing.T) {
	t.Parallel()
	const rewrite = "ALTER TABLE f.t MODIFY n VARCHAR(20)"
	for _, c := range []struct{ name, engine, change string }{
		{"a rewrite", "pebble", rewrite},
		{"a rewrite on badger", "badger", rewrite},
		{"an index", "pebble", "CREATE INDEX by_text ON f.t (s)"},
	} {
		t.Run(c.name, func(t *testing.T) {
			disk := testkit.Disk(t, 256)
			p, err := blackbox.Start(t.Context(), blackbox.Options{
				Binary:  testkit.Binary(t, "kalamdb-server"),
				DataDir: filepath.Join(disk, "data"), LogFile: filepath.Join(t.TempDir(), "log"),
				Env: []string{"KALAMDB_STORAGE_ENGINE=" + c.engine},
			})
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() {
				if p.Kill(); t.Failed() {
					t.Logf("the server's last lines:\n%s", p.Tail(15))
				}
			})
			root := &blackbox.Client{
				URL: p.URL, Authorization: blackbox.Basic(blackbox.RootUser, blackbox.RootPassword),
			}
			testkit.Must(t, root, "CREATE NAMESPACE f; CREATE SHARED TABLE f.t (id INT PRIMARY KEY, "+
				"n INT, s TEXT) WITH (FLUSH_POLICY = 'none'); CREATE SHARED TABLE f.u (id INT PRIMARY KEY)")
			for first := 0; first < 40_000; first += 500 {
				rows := make([]string, 500)
				for i := range rows {
					rows[i] = fmt.Sprintf("(%d, 1, '%s')", first+i, noise(1000))
				}
				testkit.Must(t, root, "INSERT INTO f.t VALUES "+strings.Join(rows, ","))
			}
			var room syscall.Statfs_t
			if err := syscall.Statfs(disk, &room); err != nil {
				t.Fatal(err)
			}
			keep := map[string]int{"pebble": 10 << 20, "badger": 90 << 20}[c.engine]
			fillUp(t, filepath.Join(disk, "filler"), int(room.Bavail)*int(room.Bsize)-keep)

			ctx, cancel := context.WithTimeout(t.Context(), 40*time.Second)
			defer cancel()
			if _, err := root.SQL(ctx, c.change); err == nil || !strings.Contains(err.Error(), "STORAGE_FULL") {
				t.Errorf("%s: %v", c.change, err)
			}
			testkit.Must(t, root, "DELETE FROM f.t WHERE id < 10")
			testkit.WantRows(t, root, "SELECT COUNT(*) FROM f.t", []string{"39990"})
			testkit.Must(t, root, "TRUNCATE TABLE f.u")
			testkit.Must(t, root, "DROP TABLE f.t")
			if c.engine == "pebble" { // Badger frees space only when later writes cause a compaction
				testkit.Within(t, 40*time.Second, "the dropped table's space is free", func() bool {
					_, err := root.SQL(t.Context(), "INSERT INTO f.u VALUES (1)")
					return err == nil
				})
			}
		})
	}
}
