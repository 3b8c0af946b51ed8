package httpapi_test

import (
	"bytes"
	"encoding/json"
	"mime/multipart"
	"net/http"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/wire"
	"github.com/kalamdb/kalamdb-go/server/servertest"
)

// TestExports fetches what a user has as a zip, and sends it back as a form.
func TestExports(t *testing.T) {
	t.Parallel()
	s := servertest.WithMessages(t)
	alice := user("alice")
	s.MustSQL(t, alice, "INSERT INTO chat.messages VALUES (1, 'hi')")
	res, b := s.Do(t, http.MethodPost, wire.PathExports, nil, alice)
	at := res.Header.Get("Location")
	if res.StatusCode != http.StatusAccepted {
		t.Fatalf("asked for: %d %s", res.StatusCode, b)
	}
	var archive []byte
	servertest.Eventually(t, "the export is there", func() bool {
		res, archive = s.Do(t, http.MethodGet, at, nil, alice)
		return res.StatusCode == http.StatusOK
	})
	if part, b := s.Do(t, http.MethodGet, at, nil, alice, servertest.With("Range", "bytes=10-19"),
		servertest.With("If-Range", res.Header.Get("ETag"))); part.StatusCode !=
		http.StatusPartialContent || !bytes.Equal(b, archive[10:20]) {
		t.Errorf("a part of it: %d", part.StatusCode)
	}
	if res, _ := s.Do(t, http.MethodGet, at, nil, user("bob")); res.StatusCode != http.StatusNotFound {
		t.Errorf("another user fetches it: %d", res.StatusCode)
	}

	const load = "IMPORT USER DATA FROM FILE('mine.zip')"
	importByForm(t, s, archive, user("bob"), load, "bob")
	importByForm(t, s, archive, servertest.Root(), "EXECUTE AS USER 'carol' ("+load+")", "carol")
}

func importByForm(t *testing.T, s *servertest.Server, archive []byte, sender servertest.Header, sql, owner string) {
	t.Helper()
	var form bytes.Buffer
	w := multipart.NewWriter(&form)
	if err := w.WriteField("sql", sql); err != nil {
		t.Fatal(err)
	}
	part, err := w.CreateFormFile("file:mine.zip", "mine.zip")
	if err == nil {
		_, err = part.Write(archive)
	}
	if err != nil || w.Close() != nil {
		t.Fatal(err)
	}
	res, b := s.Do(t, http.MethodPost, wire.PathSQL, &form, sender,
		servertest.With("Content-Type", w.FormDataContentType()))
	var answer wire.SQLResponse
	if err := json.Unmarshal(b, &answer); err != nil || answer.Error != nil {
		t.Fatalf("sent as a form: %d %s", res.StatusCode, b)
	}
	servertest.Eventually(t, "the rows are there", func() bool {
		rows := s.MustSQL(t, user(owner), "SELECT body FROM chat.messages")[0].Rows
		return len(rows) == 1 && rows[0][0] == "hi"
	})
}
