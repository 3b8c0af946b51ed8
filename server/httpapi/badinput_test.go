package httpapi_test

import (
	"archive/zip"
	"bytes"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"io"
	"mime/multipart"
	"net"
	"net/http"
	"strconv"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/wire"
	"github.com/kalamdb/kalamdb-go/core/owner"
	"github.com/kalamdb/kalamdb-go/server/servertest"
)

// attempt is a request that is refused.
type attempt struct {
	code fault.Code    // "" where nobody is there to be told
	send func() string // returns the answer
}

// TestBadInput sends files, uploads and archives that are none, and asks for those of others. Each
// is told its code, others keep what they have, and nothing is left of what was refused.
func TestBadInput(t *testing.T) {
	t.Parallel()
	s := servertest.WithMessages(t)
	alice, bob := user("alice"), user("bob")
	do := func(method, path string, body io.Reader, headers ...servertest.Header) (*http.Response, string) {
		t.Helper()
		res, b := s.Do(t, method, path, body, headers...)
		return res, string(b)
	}
	tus := servertest.With("Tus-Resumable", "1.0.0")
	begin := func(who servertest.Header, path string, size int) (*http.Response, string) {
		t.Helper()
		return do(http.MethodPost, wire.PathUploads, nil, who, tus, servertest.With("Upload-Length", strconv.Itoa(size)),
			servertest.With("Upload-Metadata", "namespace Y2hhdA==,path "+base64.StdEncoding.EncodeToString([]byte(path))))
	}
	patch := func(at, body string) string {
		t.Helper()
		_, b := do(http.MethodPatch, at, strings.NewReader(body), alice, tus, servertest.With("Upload-Offset", "0"),
			servertest.With("Content-Type", "application/offset+octet-stream"))
		return b
	}

	s.MustSQL(t, bob, "INSERT INTO chat.messages VALUES (1, 'bob''s')")
	put(t, s, bob, "chat/bob", "bob's file")
	res, _ := begin(bob, "more", 10)
	upload := res.Header.Get("Location")
	_, b := do(http.MethodPost, wire.PathExports, nil, bob)
	var export struct{ ID string }
	if err := json.Unmarshal([]byte(b), &export); err != nil {
		t.Fatal(err)
	}
	has := func(who servertest.Header) string {
		t.Helper()
		_, content := do(http.MethodGet, wire.PathFiles+"chat/bob", nil, who)
		content, _, _ = strings.Cut(content, `"took"`)
		return fmt.Sprint(s.MustSQL(t, who, "SELECT * FROM chat.messages")[0].Rows,
			s.MustSQL(t, who, "SELECT id, path, sha256, uploaded FROM chat.user_files ORDER BY id")[0].Rows, content)
	}
	hers, his := has(alice), has(bob)

	all := map[string]attempt{
		"the file of another": {fault.FileNotFound, func() string {
			_, b := do(http.MethodDelete, wire.PathFiles+"chat/bob", nil, alice)
			return b
		}},
		"bytes for the upload of another": {fault.FileNotFound, func() string { return patch(upload, "x") }},
		"the end of the upload of another": {fault.FileNotFound, func() string {
			_, b := do(http.MethodDelete, upload, nil, alice, tus)
			return b
		}},
		"less than was announced": {"", func() string {
			return short(t, s, "PUT "+wire.PathFiles+"chat/short", "Content-Length: 100\r\n")
		}},
	}
	for name, sql := range map[string]string{
		"an import of another's export": "IMPORT USER DATA FROM '" + export.ID + "'",
		"an import of another's file":   "IMPORT USER DATA FROM FILE('chat/bob')",
	} {
		code := map[bool]fault.Code{true: fault.FileNotFound, false: fault.NotFound}[strings.Contains(sql, "FILE")]
		all[name] = attempt{code, func() string {
			_, b := do(http.MethodPost, wire.PathSQL, strings.NewReader(`{"sql": `+strconv.Quote(sql)+`}`), alice)
			return b
		}}
	}
	for name, path := range map[string]string{
		"a folder above": "../x", "an absolute path": "/etc/passwd", "folders above in the middle": "a/../../b",
		"a device": "com1.txt", "a NUL": "a\x00b", "10,000 characters": strings.Repeat("a/", 5000),
	} {
		all["an upload to "+name] = attempt{fault.InvalidParameter, func() string {
			_, b := begin(alice, path, 5)
			return b
		}}
	}
	for name, a := range archives(t) {
		all["an archive "+name] = attempt{a.code, func() string { return imported(t, s, a.zip) }}
	}
	for name, a := range all {
		if got := a.send(); !strings.Contains(got, string(a.code)) {
			t.Errorf("%s: %.300s, want %s", name, got, a.code)
		}
	}
	if got := has(alice); got != hers {
		t.Errorf("who was refused has %s, and had %s", got, hers)
	}
	if got := has(bob); got != his {
		t.Errorf("somebody else has %s, and had %s", got, his)
	}

	res, _ = begin(alice, "long", 5)
	patch(res.Header.Get("Location"), "more than five")
	if rows := s.MustSQL(t, alice, "SELECT size FROM chat.user_files WHERE size <> 5 OR uploaded > 5")[0].Rows; len(rows) > 0 {
		t.Errorf("an upload took more than was announced: %v", rows)
	}
}

// short sends a request whose body ends before its announced length, and returns the answer.
func short(t *testing.T, s *servertest.Server, line, headers string) string {
	t.Helper()
	conn, err := net.Dial("tcp", s.Addr)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	h := http.Header{}
	user("alice")(h)
	if _, err := fmt.Fprintf(conn, "%s HTTP/1.1\r\nHost: %s\r\nAuthorization: %s\r\n%s\r\nshort", line, s.Addr,
		h.Get("Authorization"), headers); err != nil {
		t.Fatal(err)
	}
	if err := conn.(*net.TCPConn).CloseWrite(); err != nil {
		t.Fatal(err)
	}
	b, err := io.ReadAll(conn)
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}

// imported sends an archive as a form, and returns why its job has failed, or the answer.
func imported(t *testing.T, s *servertest.Server, archive []byte) string {
	t.Helper()
	var form bytes.Buffer
	w := multipart.NewWriter(&form)
	part, err := w.CreateFormFile("file:a.zip", "a.zip")
	if err == nil {
		_, err = part.Write(archive)
	}
	if err != nil || w.WriteField("sql", "IMPORT USER DATA FROM FILE('a.zip')") != nil || w.Close() != nil {
		t.Fatal(err)
	}
	_, b := s.Do(t, http.MethodPost, wire.PathSQL, &form, user("alice"),
		servertest.With("Content-Type", w.FormDataContentType()))
	var answer wire.SQLResponse
	if err := json.Unmarshal(b, &answer); err != nil || answer.Error != nil {
		return string(b)
	}
	job := answer.Results[0].Rows[0][0].(string)
	s.MustSQL(t, user("alice"), "WAIT FOR JOB '"+job+"'")
	return fmt.Sprint(s.MustSQL(t, user("alice"), "SELECT error FROM system.jobs WHERE job_id = $1", job)[0].Rows)
}

type badArchive struct {
	code fault.Code
	zip  []byte
}

// archives returns some that are refused, by what they are. Each has a good file in front.
func archives(t *testing.T) map[string]badArchive {
	t.Helper()
	const text = "a text"
	sum := sha256.Sum256([]byte(text))
	file := func(path string, change func(*owner.ContentOf)) []owner.ContentOf {
		list := make([]owner.ContentOf, 2)
		for i, p := range []string{"good", path} {
			list[i] = owner.ContentOf{Namespace: "chat", ID: "id" + strconv.Itoa(i), Path: p, Size: int64(len(text)),
				Sum: hex.EncodeToString(sum[:]), Type: "text/plain", Entry: "chat/files/" + strconv.Itoa(i)}
		}
		change(&list[1])
		return list
	}
	pack := func(method uint16, m any) []byte {
		var b bytes.Buffer
		w := zip.NewWriter(&b)
		add := func(name string, method uint16, content []byte) {
			e, err := w.CreateHeader(&zip.FileHeader{Name: name, Method: method})
			if err == nil {
				_, err = e.Write(content)
			}
			if err != nil {
				t.Fatal(err)
			}
		}
		add("chat/files/0", zip.Store, []byte(text))
		add("chat/files/1", method, []byte(text))
		if m != nil {
			doc, err := json.Marshal(m)
			if err != nil {
				t.Fatal(err)
			}
			add("manifest.json", zip.Deflate, doc)
		}
		if err := w.Close(); err != nil {
			t.Fatal(err)
		}
		return b.Bytes()
	}
	with := func(path string, change func(*owner.ContentOf)) []byte {
		return pack(zip.Store, owner.Manifest{Version: 1, Files: file(path, change)})
	}
	same := func(*owner.ContentOf) {}
	return map[string]badArchive{
		"that is none":               {fault.InvalidParameter, []byte("no zip")},
		"without a manifest":         {fault.InvalidParameter, pack(zip.Store, nil)},
		"for a folder above":         {fault.InvalidParameter, with("../../x", same)},
		"for an absolute path":       {fault.InvalidParameter, with("/etc/passwd", same)},
		"with less than it says":     {fault.InvalidParameter, with("x", func(f *owner.ContentOf) { f.Size++ })},
		"with more than it says":     {fault.InvalidParameter, with("x", func(f *owner.ContentOf) { f.Size-- })},
		"with a file that is not in": {fault.InvalidParameter, with("x", func(f *owner.ContentOf) { f.Entry = "../x" })},
		"with a damaged file":        {fault.Corruption, with("x", func(f *owner.ContentOf) { f.Sum = strings.Repeat("0", 64) })},
		"whose files were packed": {fault.InvalidParameter,
			pack(zip.Deflate, owner.Manifest{Version: 1, Files: file("x", same)})},
		"that unpacks to a thousand times its size": {fault.InvalidParameter,
			pack(zip.Store, owner.Manifest{Version: 1, Release: strings.Repeat("x", 20<<20)})},
	}
}
