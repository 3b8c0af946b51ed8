package httpapi_test

import (
	"bytes"
	"io"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/wire"
	"github.com/kalamdb/kalamdb-go/server/servertest"
)

// damageObjects flips a bit in the objects below dir whose name has a suffix, and returns them.
func damageObjects(t *testing.T, dir, suffix string) (paths []string) {
	t.Helper()
	err := filepath.WalkDir(filepath.Join(dir, "cold"), func(path string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(path, suffix) {
			return err
		}
		b, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		b[len(b)-1] ^= 1
		paths = append(paths, path)
		return os.WriteFile(path, b, 0o600)
	})
	if err != nil || paths == nil {
		t.Fatalf("damaged %v: %v", paths, err)
	}
	return paths
}

func TestDownload_damagedOrLost(t *testing.T) {
	t.Parallel()
	dir, alice := t.TempDir(), user("alice")
	s := servertest.WithMessages(t, "KALAMDB_STORAGE_ENGINE=pebble", "KALAMDB_STORAGE_DATA_DIR="+dir)
	id, _ := putImage(t, s, "chat/small", alice)
	put(t, s, alice, "chat/large", strings.Repeat("x", 2<<20))
	link := firstCell(s.MustSQL(t, alice, "SELECT FILE_URL($1)", id))
	export := wire.PathExports + "/" + firstCell(s.MustSQL(t, alice, "EXPORT USER DATA"))
	servertest.Eventually(t, "the export is ready", func() bool {
		res, _ := s.Do(t, http.MethodHead, export, nil, alice)
		return res.StatusCode == http.StatusOK
	})
	wantErrors := func() {
		t.Helper()
		for _, path := range []string{wire.PathFiles + "chat/small", wire.PathFiles + "chat/large", link, link + "&w=64", export} {
			res, body := s.Do(t, http.MethodGet, path, nil, alice)
			if res.StatusCode != http.StatusInternalServerError || res.Header.Get("ETag") != "" ||
				!bytes.Contains(body, []byte(fault.Corruption)) {
				t.Errorf("GET %s: %d %.100q", path, res.StatusCode, body)
			}
		}
		wantFailure(t, s, link, fault.Corruption, servertest.With("Range", "bytes=5-9"))
	}
	paths := damageObjects(t, dir, ".file")
	wantErrors()
	for _, path := range paths {
		if err := os.Remove(path); err != nil {
			t.Fatal(err)
		}
	}
	wantErrors()
}

func TestDownload_cutBeforeADamagedPart(t *testing.T) {
	t.Parallel()
	dir, alice := t.TempDir(), user("alice")
	s := servertest.WithMessages(t, "KALAMDB_STORAGE_ENGINE=pebble", "KALAMDB_STORAGE_DATA_DIR="+dir)
	const path, partBytes = wire.PathFiles + "chat/a", 64 << 20
	put(t, s, alice, "chat/a", strings.Repeat("x", partBytes+100_000))
	damageObjects(t, dir, "-1.file")
	req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, s.URL+path, nil)
	if err != nil {
		t.Fatal(err)
	}
	alice(req.Header)
	res, err := http.DefaultClient.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer res.Body.Close()
	if n, err := io.Copy(io.Discard, res.Body); err == nil || n > partBytes {
		t.Errorf("received %d bytes: %v", n, err)
	}
	wantFailure(t, s, path, fault.Corruption, alice, servertest.With("Range", "bytes=67108864-"))
}
