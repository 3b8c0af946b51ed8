package emulators_test

import (
	"crypto/rand"
	"fmt"
	"maps"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/internal/testkit/blackbox"
	"github.com/kalamdb/kalamdb-go/store/object"
	"github.com/kalamdb/kalamdb-go/store/object/cloud"
	"github.com/kalamdb/kalamdb-go/store/object/objecttest"
)

func TestMain(m *testing.M) { testkit.Main(m) }

func TestAzure(t *testing.T) {
	t.Parallel()
	e := startAzure(t)
	e.run(t)
	// A Google storage with an endpoint signs no URLs.
	t.Run("a signed URL downloads the object", e.testSignedURL)
}

func TestGoogle(t *testing.T) {
	t.Parallel()
	startGoogle(t).run(t)
}

func (e emulator) run(t *testing.T) {
	t.Run("a server flushes, reads, backs up and restores", e.testServer)
	t.Run("a missing bucket is not a missing object", e.testMissingBucket)
	objecttest.Run(t, func(t *testing.T) object.Bucket { return e.open(t, rand.Text()) })
}

func (e emulator) open(t *testing.T, prefix string) object.Bucket {
	location, err := object.ParseLocation(e.kind, e.uri(prefix))
	check(t, err)
	credentials, err := object.ParseCredentials(e.kind, e.credentials)
	check(t, err)
	b, err := cloud.Open(t.Context(), location, credentials, object.Options{PartBytes: 5 << 20})
	check(t, err)
	return b
}

func (e emulator) testMissingBucket(t *testing.T) {
	e.bucket += "-missing"
	b := e.open(t, "prefix")
	defer b.Close()
	if _, err := b.Open(t.Context(), "x"); !fault.Is(err, fault.StorageUnavailable) {
		t.Errorf("Open: %v, want %s", err, fault.StorageUnavailable)
	}
	if err := b.Delete(t.Context(), "x"); !fault.Is(err, fault.StorageUnavailable) {
		t.Errorf("Delete: %v, want %s", err, fault.StorageUnavailable)
	}
}

func (e emulator) testSignedURL(t *testing.T) {
	b := e.open(t, "signed")
	defer b.Close()
	want := object.Headers{ContentType: "text/plain", ContentDisposition: `attachment; filename="a b.txt"`}
	for _, path := range []string{"plain/file", "é/sp ace+", "%41lice/file", "a?b#c"} {
		objecttest.Put(t, b, path, []byte(path))
		url, err := b.(object.Signer).SignedURL(t.Context(), path, time.Hour, want)
		check(t, err)
		body, header := request(t, http.MethodGet, url, "", http.Header{})
		if body != path || header.Get("Content-Type") != want.ContentType ||
			header.Get("Content-Disposition") != want.ContentDisposition {
			t.Errorf("%s: got %q with %v", path, body, header)
		}
	}
}

func (e emulator) testServer(t *testing.T) {
	server, err := blackbox.Start(t.Context(), blackbox.Options{
		Binary: testkit.Binary(t, "kalamdb-server"), DataDir: filepath.Join(t.TempDir(), "data"),
	})
	check(t, err)
	t.Cleanup(func() {
		if server.Kill(); t.Failed() {
			t.Log(server.Tail(30))
		}
	})
	s := session{t, server}
	for _, name := range []string{"archive", "safe"} {
		s.sql(fmt.Sprintf("CREATE STORAGE %s TYPE %s WITH (uri = '%s', credentials = '%s')",
			name, e.kind, e.uri(name), e.credentials))
	}
	s.sql("CREATE NAMESPACE app")
	s.sql("CREATE USER TABLE app.t (id BIGINT PRIMARY KEY, body TEXT) WITH (STORAGE = 'archive')")
	s.sql("INSERT INTO app.t VALUES (1, 'cold'), (2, 'colder')")
	s.job("FLUSH TABLE app.t")
	s.sql("INSERT INTO app.t VALUES (3, 'hot')")
	const rows = "[[1 cold] [2 colder] [3 hot]]"

	check(t, server.Stop()) // empties the caches
	check(t, server.Restart(t.Context()))
	s.wantRows("app.t", rows)
	s.job("BACKUP DATABASE TO STORAGE safe")

	// The restore must not depend on the original segments.
	archive := e.open(t, "archive")
	defer archive.Close()
	segments := slices.DeleteFunc(slices.Collect(maps.Keys(objecttest.List(t, archive, ""))),
		func(path string) bool { return !strings.HasSuffix(path, ".parquet") })
	if len(segments) == 0 {
		t.Fatal("the flush wrote no segment to the bucket")
	}
	for _, path := range segments {
		check(t, archive.Delete(t.Context(), path))
	}
	s.job("RESTORE NAMESPACE app AS restored FROM STORAGE safe")
	s.wantRows("restored.t", rows)
}

// session runs statements as root.
type session struct {
	t      *testing.T
	server *blackbox.Process
}

func (s session) sql(text string) [][]string {
	s.t.Helper()
	client := blackbox.Client{URL: s.server.URL, Authorization: blackbox.Basic(blackbox.RootUser, blackbox.RootPassword)}
	result, err := client.SQL(s.t.Context(), text)
	if err != nil {
		s.t.Fatalf("%s: %v", text, err)
	}
	return result.Strings()
}

// job runs a statement and waits until its job has completed.
func (s session) job(text string) {
	s.t.Helper()
	ids := strings.Join(s.sql(text)[0], "', '") // one of the columns is the job's id
	var job []string
	testkit.Eventually(s.t, text+" ends", func() bool {
		job = s.sql("SELECT finished_at, status, error FROM system.jobs WHERE job_id IN ('" + ids + "')")[0]
		return job[0] != "NULL"
	})
	if job[1] != "completed" {
		s.t.Fatalf("%s: %s: %s", text, job[1], job[2])
	}
}

func (s session) wantRows(table, want string) {
	s.t.Helper()
	if got := fmt.Sprint(s.sql("SELECT id, body FROM " + table + " ORDER BY id")); got != want {
		s.t.Errorf("%s has %s, want %s", table, got, want)
	}
}
