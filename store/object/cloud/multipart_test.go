package cloud_test

import (
	"bytes"
	"crypto/md5"
	"encoding/base64"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/internal/testkit/s3test"
	"github.com/kalamdb/kalamdb-go/store/object"
	"github.com/kalamdb/kalamdb-go/store/object/cloud"
	"github.com/kalamdb/kalamdb-go/store/object/objecttest"
)

const (
	s3Keys    = `{"access_key_id": "a", "secret_access_key": "b"}`
	azureKeys = `{"account_name": "a", "account_key": "a2V5"}`
	tinyPart  = 100
	fewParts  = 40
)

// strictService accepts the uploads of S3 and Azure. It allows fewParts in an object and, like
// an S3 bucket with Object Lock, demands a checksum.
type strictService struct {
	kind object.Kind

	mu       sync.Mutex
	requests int
	parts    map[string][]byte
	objects  map[string][]byte
}

func (s *strictService) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body)
	if err != nil {
		return // the client gave up
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.requests++
	sum, query := md5.Sum(body), r.URL.Query()
	part := query.Get("partNumber") + query.Get("blockid")
	status := map[object.Kind]int{object.S3: http.StatusOK, object.Azure: http.StatusCreated}[s.kind]
	var answer string
	switch {
	case r.Method == http.MethodHead:
		status = http.StatusNotFound
		if content, ok := s.objects[r.URL.Path]; ok {
			w.Header().Set("Content-Length", fmt.Sprint(len(content)))
			for _, name := range []string{"Last-Modified", "X-Ms-Creation-Time"} {
				w.Header().Set(name, time.Now().UTC().Format(http.TimeFormat))
			}
			status = http.StatusOK
		}
	case r.Method == http.MethodDelete:
		clear(s.parts)
	case r.Method == http.MethodPut && s.kind == object.S3 &&
		r.Header.Get("Content-MD5") != base64.StdEncoding.EncodeToString(sum[:]):
		status = http.StatusBadRequest
	case query.Has("uploads"):
		answer = "<Result><UploadId>1</UploadId></Result>"
	case part != "":
		s.parts[part] = body
		w.Header().Set("ETag", part)
	case query.Has("uploadId") || query.Get("comp") == "blocklist":
		var list struct {
			Tags   []string `xml:"Part>ETag"`
			Blocks []string `xml:"Latest"`
		}
		if xml.Unmarshal(body, &list) != nil || len(list.Tags)+len(list.Blocks) > fewParts {
			status = http.StatusBadRequest
			break
		}
		var content []byte
		for _, id := range append(list.Tags, list.Blocks...) {
			content = append(content, s.parts[id]...)
		}
		s.objects[r.URL.Path], answer = content, "<Result></Result>"
		clear(s.parts)
	default:
		s.objects[r.URL.Path] = body
	}
	w.WriteHeader(status)
	_, _ = io.WriteString(w, answer)
}

// take returns the content of the only object and the number of requests, and resets both.
func (s *strictService) take() (content []byte, requests int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, content = range s.objects {
	}
	clear(s.objects)
	requests, s.requests = s.requests, 0
	return content, requests
}

func openStrict(t *testing.T, kind object.Kind) (object.Bucket, *strictService) {
	s := &strictService{kind: kind, parts: map[string][]byte{}, objects: map[string][]byte{}}
	uri, keys := "s3://bucket?endpoint=", s3Keys
	if kind == object.Azure {
		uri, keys = "azblob://bucket?account=a&endpoint=", azureKeys
	}
	b := open(t, kind, uri, keys, object.Options{PartBytes: tinyPart, Attempts: 1}, s.ServeHTTP)
	cloud.SetMaxParts(b, fewParts)
	return b, s
}

func randomBytes(n int) []byte {
	content := make([]byte, n)
	_, _ = rand.NewChaCha8([32]byte{}).Read(content)
	return content
}

func TestPut_sizes(t *testing.T) {
	for _, kind := range []object.Kind{object.S3, object.Azure} {
		t.Run(string(kind), func(t *testing.T) {
			staging := t.TempDir()
			t.Setenv("TMPDIR", staging)
			b, service := openStrict(t, kind)
			largest := 0
			for _, size := range cloud.PartSizes(b) {
				largest += int(size)
			}
			for _, size := range []int{0, 1, 2 * tinyPart, 2*tinyPart + 1, 3 * tinyPart,
				10 * fewParts * tinyPart, largest} {
				want := randomBytes(size)
				err := b.Put(t.Context(), "x", func(w io.Writer) (err error) {
					for piece := range slices.Chunk(want, 170) {
						if _, err = w.Write(piece); err != nil {
							break
						}
					}
					return err
				})
				got, requests := service.take()
				if err != nil || !bytes.Equal(got, want) {
					t.Errorf("stored %d of %d bytes: %v", len(got), size, err)
				}
				if size <= 2*tinyPart && requests != 1 {
					t.Errorf("%d bytes took %d requests", size, requests)
				}
			}
			err := object.WriteAll(t.Context(), b, "x", make([]byte, largest+1))
			if got, _ := service.take(); !fault.Is(err, fault.FileTooLarge) || got != nil {
				t.Errorf("stored %d bytes of an object that is too large: %v", len(got), err)
			}
			if left, err := os.ReadDir(staging); err != nil || len(left) > 0 {
				t.Errorf("staged parts are left: %v, %v", left, err)
			}
		})
	}
}

func TestPut_stagesOnlyLargeObjects(t *testing.T) {
	t.Setenv("TMPDIR", filepath.Join(t.TempDir(), "missing"))
	b, _ := openStrict(t, object.S3)
	objecttest.Put(t, b, "x", make([]byte, fewParts/2*tinyPart))
	err := object.WriteAll(t.Context(), b, "x", make([]byte, fewParts*tinyPart))
	if err == nil || !strings.Contains(err.Error(), "TMPDIR") {
		t.Errorf("without a folder for staging: %v", err)
	}
}

func TestPut_usesTheKeyThatOpenReads(t *testing.T) {
	for _, kind := range []object.Kind{object.S3, object.Azure} {
		b, _ := openStrict(t, kind)
		for _, path := range []string{"a/b c+é", "a../b", `a#b%20"?`, "__0x2f__", "___0x41__0x__0xg__"} {
			objecttest.Put(t, b, path, []byte("abc"))
			if r, err := b.Open(t.Context(), path); err != nil || r.Size() != 3 {
				t.Errorf("%s: open %q: %v", kind, path, err)
			}
		}
	}
}

func TestPut_largestObject(t *testing.T) {
	const r2 = "s3://bucket?endpoint=https://account.r2.cloudflarestorage.com"
	for _, c := range []struct {
		kind      object.Kind
		uri, keys string
		atLeast   int64
		equal     bool
	}{
		{object.S3, "s3://bucket?region=eu-west-1", s3Keys, 5 << 40, false},
		{object.Azure, "azblob://bucket", azureKeys, 5 << 40, false},
		{object.S3, r2, s3Keys, 78 << 30, true},
		{object.S3, r2 + "&part_mib=525", s3Keys, 5 << 40, true},
	} {
		b := openURI(t, c.kind, c.uri, c.keys) // sends no request
		sizes, total := cloud.PartSizes(b), int64(0)
		for _, size := range sizes {
			total += size
		}
		largest := slices.Max(sizes)
		if total < c.atLeast || largest > 4000<<20 || (largest == sizes[0]) != c.equal {
			t.Errorf("%s: %d bytes in parts of %d to %d", c.uri, total, sizes[0], largest)
		}
	}
}

func openURI(t *testing.T, kind object.Kind, uri, keys string) object.Bucket {
	t.Helper()
	l, err := object.ParseLocation(kind, uri)
	c, badKeys := object.ParseCredentials(kind, keys)
	if err := errors.Join(err, badKeys); err != nil {
		t.Fatal(err)
	}
	b, err := cloud.Open(t.Context(), l, c, object.Options{})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := b.Close(); err != nil {
			t.Error(err)
		}
	})
	return b
}

// A real server verifies both kinds of checksum, for parts in memory and in files.
func TestS3_checksums_packages(t *testing.T) {
	server := s3test.Start(t, t.TempDir())
	t.Setenv("AWS_ENDPOINT_URL_S3", server.Endpoint) // for the uri that looks like Amazon's
	for _, uri := range []string{
		server.URI("md5", "") + "&part_mib=9", "s3://" + server.Bucket + "/crc?region=us-east-1",
	} {
		b := openURI(t, object.S3, uri, server.Credentials())
		for _, size := range []int{0, 10, 17 << 20} {
			content := randomBytes(size)
			objecttest.Put(t, b, "x", content)
			objecttest.Want(t, b, "x", content)
		}
	}
}

func TestS3_Sweep_keepsAnOldUploadThatStillGetsParts(t *testing.T) {
	now := time.Now().UTC()
	old := now.Add(-48 * time.Hour).Format(time.RFC3339)
	aborted := make(chan string, 3)
	b := open(t, object.S3, "s3://bucket?endpoint=", s3Keys, object.Options{},
		func(w http.ResponseWriter, r *http.Request) {
			const parts = "<Result><Part><LastModified>%s</LastModified></Part></Result>"
			switch id := r.URL.Query().Get("uploadId"); {
			case r.Method == http.MethodDelete:
				aborted <- id
			case id == "active":
				fmt.Fprintf(w, parts, now.Format(time.RFC3339))
			case id == "idle":
				fmt.Fprintf(w, parts, old)
			case id == "unlistable":
				w.WriteHeader(http.StatusForbidden)
			default:
				fmt.Fprint(w, "<Result>")
				for _, id := range []string{"active", "idle", "unlistable"} {
					fmt.Fprintf(w, "<Upload><Key>x</Key><UploadId>%s</UploadId>"+
						"<Initiated>%s</Initiated></Upload>", id, old)
				}
				fmt.Fprint(w, "</Result>")
			}
		})
	if n, err := b.Sweep(t.Context(), now.Add(-24*time.Hour)); n != 2 || err != nil {
		t.Fatalf("swept %d uploads: %v", n, err)
	}
	if first, second := <-aborted, <-aborted; first != "idle" || second != "unlistable" {
		t.Errorf("aborted %s and %s", first, second)
	}
}
