package e2e_test

import (
	"bytes"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/internal/testkit"
)

// TestPatterns_ofOtherReaders tries the patterns of docs/operate/storage.md, by which pyarrow, pandas,
// DuckDB and Spark are given the files of a table: they find each, and nothing but Parquet.
func TestPatterns_ofOtherReaders(t *testing.T) {
	t.Parallel()
	page, err := os.ReadFile("../../docs/operate/storage.md")
	if err != nil {
		t.Fatal(err)
	}
	const table, user = "messages", "alice"
	patterns := regexp.MustCompile(`'`+table+`-\d+(/`+user+`/[^']*)'`).FindAllSubmatch(page, -1)
	if len(patterns) < 4 {
		t.Fatalf("%d patterns for four readers", len(patterns))
	}

	s := testkit.Start(t, "KALAMDB_STORAGE_ENGINE=pebble")
	dir := s.Process(t).DataDir()
	ns := s.Namespace(t)
	alice := s.User(t, user)
	testkit.Must(t, s.Root(), "CREATE USER TABLE "+ns+"."+table+" (id INT PRIMARY KEY)")
	const flushes = 2
	for id := range flushes {
		testkit.Must(t, alice, "INSERT INTO "+ns+"."+table+" VALUES ($1)", id)
		job := testkit.Must(t, s.Root(), "FLUSH TABLE "+ns+"."+table).Strings()[0][0]
		testkit.Must(t, s.Root(), "WAIT FOR JOB '"+job+"'")
	}
	for _, p := range patterns {
		pattern := filepath.Join(dir, "cold", ns, table+"-*", filepath.FromSlash(string(p[1])))
		files, err := filepath.Glob(pattern)
		if err != nil || len(files) != flushes {
			t.Errorf("%s finds %d files, want %d: %v", p[1], len(files), flushes, err)
		}
		for _, name := range files {
			if data, err := os.ReadFile(name); err != nil || !bytes.HasPrefix(data, []byte("PAR1")) {
				t.Errorf("%s is not Parquet: %v", strings.TrimPrefix(name, dir), err)
			}
		}
	}
}
