package httpapi_test

import (
	"encoding/base64"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/wire"
	"github.com/kalamdb/kalamdb-go/server/servertest"
)

func tusMetadata(pairs ...string) string {
	var all []string
	for i := 0; i < len(pairs); i += 2 {
		all = append(all, pairs[i]+" "+base64.StdEncoding.EncodeToString([]byte(pairs[i+1])))
	}
	return strings.Join(all, ",")
}

// tus sends a request as alice, with pairs of header names and values, and checks its status.
func tus(t *testing.T, s *servertest.Server, method, at, body string, status int, pairs ...string,
) http.Header {
	t.Helper()
	headers := []servertest.Header{user("alice"), servertest.With("Tus-Resumable", "1.0.0")}
	if method == http.MethodPatch || body != "" {
		headers = append(headers, servertest.With("Content-Type", "application/offset+octet-stream"))
	}
	for i := 0; i < len(pairs); i += 2 {
		headers = append(headers, servertest.With(pairs[i], pairs[i+1]))
	}
	res, answer := s.Do(t, method, at, strings.NewReader(body), headers...)
	if res.StatusCode != status {
		t.Fatalf("%s %v: %s %s", method, pairs, res.Status, answer)
	}
	return res.Header
}

func TestUploads_metadataAndExpiration(t *testing.T) {
	t.Parallel()
	s := servertest.WithMessages(t)
	offered := tus(t, s, "OPTIONS", wire.PathUploads, "", 200).Get("Tus-Extension")
	if !strings.Contains(offered, "expiration") || !strings.Contains(offered, "creation") {
		t.Errorf("the extensions are %s", offered)
	}
	metadata := tusMetadata("namespace", "Chat", "filename", "a.txt", "album", "été") + ",private"
	created := tus(t, s, "POST", wire.PathUploads, "", 201, "Upload-Length", "4",
		"Upload-Metadata", metadata)
	at := created.Get("Location")
	patched := tus(t, s, "PATCH", at, "ab", 204, "Upload-Offset", "0")
	head := tus(t, s, "HEAD", at, "", 200)
	for method, h := range map[string]http.Header{"POST": created, "PATCH": patched, "HEAD": head} {
		expires, err := http.ParseTime(h.Get("Upload-Expires"))
		if err != nil || (time.Until(expires)-24*time.Hour).Abs() > 10*time.Minute {
			t.Errorf("%s: the upload expires at %v, %v", method, expires, err)
		}
	}
	last := tus(t, s, "PATCH", at, "cd", 204, "Upload-Offset", "2")
	ended := tus(t, s, "HEAD", at, "", 200)
	if got := last.Get("Upload-Expires") + ended.Get("Upload-Expires"); got != "" {
		t.Errorf("a stored file expires at %s", got)
	}
	for _, h := range []http.Header{head, ended} {
		if got := h.Get("Upload-Metadata"); got != metadata {
			t.Errorf("HEAD returns the metadata %q, want %q", got, metadata)
		}
	}
}

func TestUploads_emptyWithDeferredLength(t *testing.T) {
	t.Parallel()
	s := servertest.WithMessages(t)
	at := tus(t, s, "POST", wire.PathUploads, "", 201, "Upload-Defer-Length", "1",
		"Upload-Metadata", tusMetadata("namespace", "chat", "path", "empty")).Get("Location")
	for range 2 { // as a client does whose answer was lost
		tus(t, s, "PATCH", at, "", 204, "Upload-Offset", "0", "Upload-Length", "0")
	}
	if got := tus(t, s, "GET", wire.PathFiles+"chat/empty", "", 200).Get("Content-Length"); got != "0" {
		t.Errorf("the file has %s bytes", got)
	}
}

func TestUploads_pathAndTypeFromUppy(t *testing.T) {
	t.Parallel()
	s := servertest.WithMessages(t)
	send := func(status int, pairs ...string) {
		t.Helper()
		tus(t, s, "POST", wire.PathUploads, "x", status, "Upload-Length", "1",
			"Upload-Metadata", tusMetadata(append(pairs, "filename", "1.jpg")...))
	}
	send(201, "namespace", "chat", "relativePath", "may/1.jpg", "filetype", "")
	send(201, "namespace", "chat", "relativePath", "/june/1.jpg", "filetype", "image/x-own")
	send(201, "namespace", "chat", "relativePath", "null")
	send(201, "namespace", "chat", "relativePath", "may/1.jpg", "path", "chosen")
	send(400, "namespace", "chat", "relativePath", "../1.jpg")
	send(400, "relativePath", "chat/1.jpg")
	rows := s.MustSQL(t, user("alice"), "SELECT path, content_type FROM chat.user_files ORDER BY path")
	const want = "[[1.jpg image/jpeg] [chosen application/octet-stream] [june/1.jpg image/x-own] " +
		"[may/1.jpg image/jpeg]]"
	if got := fmt.Sprint(rows[0].Rows); got != want {
		t.Errorf("the files are %s", got)
	}
}

func TestUploads_policyOnDeferredLength(t *testing.T) {
	t.Parallel()
	s := servertest.WithMessages(t)
	s.MustSQL(t, servertest.Root(),
		"CREATE POLICY sized ON chat.user_files FOR INSERT CHECK (path LIKE 'ok/%' AND NEW.size < 10)")
	begin := func(path string, status int) string {
		t.Helper()
		return tus(t, s, "POST", wire.PathUploads, "", status, "Upload-Defer-Length", "1",
			"Upload-Metadata", tusMetadata("namespace", "chat", "path", path)).Get("Location")
	}
	begin("other", 403)

	at := begin("ok/fits", 201)
	tus(t, s, "PATCH", at, "a", 204, "Upload-Offset", "0")
	tus(t, s, "PATCH", at, "bcdefghi", 204, "Upload-Offset", "1")
	tus(t, s, "PATCH", at, "", 204, "Upload-Offset", "9", "Upload-Length", "9")

	at = begin("ok/grows", 201)
	tus(t, s, "PATCH", at, "abcde", 204, "Upload-Offset", "0")
	tus(t, s, "PATCH", at, "fghij", 403, "Upload-Offset", "5")
	tus(t, s, "HEAD", at, "", 404)

	tus(t, s, "PATCH", begin("ok/declares", 201), "a", 403, "Upload-Offset", "0", "Upload-Length", "10")
	rows := s.MustSQL(t, user("alice"), "SELECT path, uploaded FROM chat.user_files")
	if got := fmt.Sprint(rows[0].Rows); got != "[[ok/fits 9]]" {
		t.Errorf("the files are %s", got)
	}
}

func TestUploads_policyWithMinimumNeedsLength(t *testing.T) {
	t.Parallel()
	s := servertest.WithMessages(t)
	s.MustSQL(t, servertest.Root(), "CREATE POLICY sized ON chat.user_files FOR INSERT CHECK (NEW.size > 2)")
	metadata := tusMetadata("namespace", "chat", "path", "a")
	res, answer := s.Do(t, "POST", wire.PathUploads, strings.NewReader(""), user("alice"), servertest.With("Tus-Resumable", "1.0.0"),
		servertest.With("Upload-Defer-Length", "1"), servertest.With("Upload-Metadata", metadata))
	if res.StatusCode != 403 || !strings.Contains(string(answer), "send Upload-Length") {
		t.Errorf("an upload of deferred length: %s %s", res.Status, answer)
	}
	tus(t, s, "POST", wire.PathUploads, "abc", 201, "Upload-Length", "3", "Upload-Metadata", metadata)
}

func TestFiles_longTypeOrName(t *testing.T) {
	t.Parallel()
	s := servertest.WithMessages(t)
	s.MustSQL(t, servertest.Root(), "CREATE TABLE chat.notes (id INT PRIMARY KEY, photo FILE)")
	send := func(want int, method, path, contentType, body string) {
		t.Helper()
		res, answer := s.Do(t, method, path, strings.NewReader(body), user("alice"), servertest.With("Content-Type", contentType))
		if res.StatusCode != want || want == 400 && !strings.Contains(string(answer), "the limit is 4096") {
			t.Errorf("%s: got %s, want %d: %.200s", method, res.Status, want, answer)
		}
	}
	for size, status := range map[int]struct{ upload, form int }{4096: {201, 200}, 4097: {400, 400}} {
		long := "a/" + strings.Repeat("b", size-2)
		send(status.upload, "PUT", wire.PathFiles+"chat/put", long, "x")
		send(status.form, "POST", wire.PathSQL, "multipart/form-data; boundary=B",
			"--B\r\nContent-Disposition: form-data; name=sql\r\n\r\nINSERT INTO chat.notes VALUES (1, FILE('f'))\r\n"+
				"--B\r\nContent-Disposition: form-data; name=f; filename=f\r\nContent-Type: "+long+"\r\n\r\nx\r\n--B--\r\n")
		for _, key := range []string{"filetype", "type", "filename", "name"} {
			tus(t, s, "POST", wire.PathUploads, "", status.upload, "Upload-Length", "1",
				"Upload-Metadata", tusMetadata("namespace", "chat", "path", "tus", key, long))
		}
	}
}
