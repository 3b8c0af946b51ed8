package httpapi_test

import (
	"bytes"
	"encoding/json"
	"mime/multipart"
	"net/http"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/wire"
	"github.com/kalamdb/kalamdb-go/server/servertest"
)

// sendForm sends a statement as alice with files that are all named x, and checks the status.
func sendForm(t *testing.T, s *servertest.Server, status int, sql string, sizes ...int) {
	t.Helper()
	var form bytes.Buffer
	w := multipart.NewWriter(&form)
	err := w.WriteField("sql", sql)
	for _, size := range sizes {
		part, failed := w.CreateFormFile("file:x", "x")
		if failed == nil {
			_, failed = part.Write(make([]byte, size))
		}
		if failed != nil {
			t.Fatal(failed)
		}
	}
	if err != nil || w.Close() != nil {
		t.Fatal(err)
	}
	res, b := s.Do(t, http.MethodPost, wire.PathSQL, &form, user("alice"), servertest.With("Content-Type", w.FormDataContentType()))
	if res.StatusCode != status {
		t.Fatalf("%s with %v bytes: %d %s", sql, sizes, res.StatusCode, b)
	}
}

func TestQuota_formsArchivesAndUploads(t *testing.T) {
	t.Parallel()
	s := servertest.WithMessages(t, "KALAMDB_FILES_QUOTA=1000")
	alice := user("alice")
	s.MustSQL(t, servertest.Root(), "CREATE TABLE chat.posts (id INT PRIMARY KEY, picture FILE)")
	s.MustSQL(t, alice, "INSERT INTO chat.posts VALUES (1, NULL)")

	// None of these leaves a charge behind.
	sendForm(t, s, http.StatusTooManyRequests, "SELECT 1", 1001)
	sendForm(t, s, http.StatusTooManyRequests, "SELECT 1", 600, 600)
	sendForm(t, s, http.StatusOK, "SELECT 1", 300, 600)
	sendForm(t, s, http.StatusConflict, "INSERT INTO chat.posts VALUES (1, FILE('x'))", 900)
	sendForm(t, s, http.StatusForbidden, "IMPORT USER DATA FROM FILE('x') AS 'bob'", 900)
	sendForm(t, s, http.StatusConflict,
		"SELECT 1; INSERT INTO chat.posts VALUES (1, NULL); IMPORT USER DATA FROM FILE('x')", 900)

	sendForm(t, s, http.StatusOK, "INSERT INTO chat.posts VALUES (2, FILE('x'))", 1000)
	sendForm(t, s, http.StatusTooManyRequests, "SELECT 1", 1)
	s.MustSQL(t, alice, "DELETE FROM chat.posts; DELETE FROM chat.user_files")

	res, b := s.Do(t, http.MethodPost, wire.PathExports, strings.NewReader(strings.Repeat("z", 600)), alice,
		servertest.With("Content-Type", "application/zip"))
	var archive struct{ ID string }
	if err := json.Unmarshal(b, &archive); err != nil || res.StatusCode != http.StatusCreated {
		t.Fatalf("an archive: %d %s", res.StatusCode, b)
	}
	metadata := tusMetadata("namespace", "chat", "path", "a")
	tus(t, s, "POST", wire.PathUploads, "", 429, "Upload-Length", "401", "Upload-Metadata", metadata)
	at := tus(t, s, "POST", wire.PathUploads, "", 201, "Upload-Defer-Length", "1", "Upload-Metadata", metadata).Get("Location")
	tus(t, s, "PATCH", at, strings.Repeat("a", 400), 204, "Upload-Offset", "0")
	tus(t, s, "PATCH", at, "a", 429, "Upload-Offset", "400")
	for _, want := range []int{http.StatusNoContent, http.StatusNotFound} {
		if res, b := s.Do(t, http.MethodDelete, wire.PathExports+"/"+archive.ID, nil, alice); res.StatusCode != want {
			t.Errorf("DELETE of the archive: %d %s, want %d", res.StatusCode, b, want)
		}
	}
	tus(t, s, "PATCH", at, "a", 204, "Upload-Offset", "400")
	tus(t, s, "DELETE", at, "", 204)
	if got := put(t, s, alice, "chat/all", strings.Repeat("b", 1000)); got != http.StatusCreated {
		t.Errorf("a file of the quota's size: %d", got)
	}
}
