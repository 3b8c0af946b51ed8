package engine_test

import (
	"io"
	"io/fs"
	"net/http"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/keyspace"
	"github.com/kalamdb/kalamdb-go/core/files"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/internal/testkit/timelimit"
	"github.com/kalamdb/kalamdb-go/store/object"
)

func TestS3_directDownloadOfAnUploadInPieces_packages(t *testing.T) {
	t.Parallel()
	s := newS3Bench(t, t.TempDir())
	s.Run(root, "CREATE USER 'alice' PASSWORD 'wonderland' ROLE user STORAGE 's3'")
	f, ctx := s.DB.Files(), t.Context()
	for name, size := range map[string]int{"small": 3000, "large": 65 << 20} {
		content, ref := body(size, size), files.Ref{Namespace: "app", Path: name}
		u, err := f.Begin(ctx, alice, files.Sent{Ref: ref, Type: "text/plain"}, int64(size))
		for _, piece := range [][2]int{{0, 1000}, {1000, size}} {
			if err == nil {
				_, err = f.Append(ctx, alice, u.ID, int64(piece[0]),
					strings.NewReader(content[piece[0]:piece[1]]))
			}
		}
		if err == nil {
			err = f.Finish(ctx, alice, u.ID)
		}
		if err != nil {
			t.Fatal(err)
		}
		openFile := func() *files.Reader {
			_, r, err := f.Open(ctx, alice, ref)
			if err != nil {
				t.Fatal(err)
			}
			return r
		}
		earlier, url := openFile(), ""
		redirects := func() bool {
			if url, err = openFile().Direct(object.Headers{ContentType: "text/plain"}); err != nil {
				t.Fatal(err)
			}
			return url != ""
		}
		if got := redirects(); got != (name == "small") {
			t.Errorf("the first request for the %s file is redirected: %v", name, got)
		}
		testkit.Within(t, timelimit.Workload, "the download is redirected", redirects)
		if err := f.Sweep(ctx); err != nil {
			t.Fatal(err)
		}
		res, err := http.Get(url)
		if err != nil {
			t.Fatal(err)
		}
		for source, r := range map[string]io.Reader{
			"the bucket": res.Body, "an earlier download": earlier, "a later download": openFile(),
		} {
			if got, err := io.ReadAll(r); string(got) != content || err != nil {
				t.Errorf("%s has %d of %d bytes: %v", source, len(got), size, err)
			}
		}
		if err := res.Body.Close(); err != nil {
			t.Error(err)
		}
	}
	if _, err := f.Erase(ctx, "alice", ""); err != nil {
		t.Fatal(err)
	}
	err := filepath.WalkDir(s.server.Folder, func(path string, _ fs.DirEntry, err error) error {
		if strings.HasSuffix(path, keyspace.ObjectSuffix) {
			t.Errorf("an erasure leaves %s", path)
		}
		return err
	})
	if err != nil {
		t.Error(err)
	}
}

func TestS3_damagedFileIsNotRedirected_packages(t *testing.T) {
	t.Parallel()
	s := newS3Bench(t, t.TempDir())
	s.Run(root, "CREATE USER 'alice' PASSWORD 'wonderland' ROLE user STORAGE 's3'")
	uploadText(t, s.DB, alice, "a", "in a bucket")
	for _, scrub := range []string{"failed", "completed"} { // the second flip repairs the file
		flipBit(t, storedObjects(t, s.server.Folder, keyspace.ObjectSuffix)...)
		wantScrub(t, func(sql string) string { return s.Rows(root, sql) }, scrub)
		_, r, err := s.DB.Files().Open(t.Context(), alice, files.Ref{Namespace: "app", Path: "a"})
		noError(t, err)
		if url, err := r.Direct(object.Headers{}); err != nil || (url == "") != (scrub == "failed") {
			t.Errorf("after a %s scrub, the download is redirected to %q: %v", scrub, url, err)
		}
	}
}
