package e2e_test

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"io"
	"math/rand/v2"
	"testing"

	"github.com/kalamdb/kalamdb-go/cli/client"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/internal/testkit/timelimit"
)

// content returns bytes that are the same for a seed.
func content(seed byte, size int) []byte {
	b := make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{seed}).Read(b) // never fails
	return b
}

func wantContent(t *testing.T, files *client.Files, path string, want []byte) {
	t.Helper()
	r, err := files.Get(t.Context(), path)
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	got, err := io.ReadAll(r)
	sum := sha256.Sum256(want)
	if err != nil || !bytes.Equal(got, want) || r.Sum != hex.EncodeToString(sum[:]) {
		t.Errorf("%s has %d bytes, want %d: %v", path, len(got), len(want), err)
	}
}

// Files go up and down whole, whatever becomes of connections and the server.
func TestClient_files_over_a_bad_network(t *testing.T) {
	t.Parallel()
	n := newNetwork(t)
	files := n.client(nil).Files(client.FilesOptions{Namespace: n.ns})
	for i, size := range []int{0, 5, 4 << 20, 4<<20 + 1, 30_000_000} {
		if size > 4<<20 {
			n.proxy.CutUploadsAfter(3_000_000)
		}
		path, b := fmt.Sprintf("folder/%d %%?#é.png", i), content(byte(i), size)
		f, err := files.Put(t.Context(), path, bytes.NewReader(b), client.PutOptions{})
		n.proxy.CutUploadsAfter(-1)
		if err != nil || f.Size != int64(size) || f.Type != "image/png" {
			t.Fatalf("put %d bytes: %+v, %v", size, f, err)
		}
		wantContent(t, files, path, b)
	}

	testkit.Must(t, n.server.Root(), "CREATE TABLE "+n.ns+".notes (id INT PRIMARY KEY, photo FILE)")
	c, photo := n.client(func(o *client.Options) { o.Namespace = n.ns }), content(9, 5_000_000)
	rs, err := c.Do(t.Context(), client.Request{SQL: "INSERT INTO notes VALUES ($1, FILE('it''s'))", Params: []any{1},
		Files: map[string]client.Attachment{"it's": {Name: "beach.png", Content: photo}}})
	if err != nil || rs.Results[0].RowCount != 1 {
		t.Fatalf("a row with a file: %v", err)
	}
	stored, err := c.Query(t.Context(), "SELECT path FROM notes JOIN user_files f ON f.id = photo")
	if err != nil || len(stored.Rows) != 1 {
		t.Fatalf("the file of the row: %v, %v", stored, err)
	}
	path, err := stored.Rows[0].String("path")
	if err != nil {
		t.Fatal(err)
	}
	wantContent(t, files, path, photo)
	if n.proxy.Cuts() < 10 {
		t.Errorf("only %d connections were cut", n.proxy.Cuts())
	}

	r, err := files.Get(t.Context(), "folder/4 %?#é.png")
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	var got bytes.Buffer
	for i := range 20 {
		if _, err := io.CopyN(&got, r, 1_000_000); err != nil {
			t.Fatal(err)
		}
		n.proxy.Cut()
		if i == 10 {
			n.server.CrashAndRestart(t)
		}
	}
	if _, err := io.Copy(&got, r); err != nil || !bytes.Equal(got.Bytes(), content(4, 30_000_000)) {
		t.Errorf("read %d bytes over cuts: %v", got.Len(), err)
	}
}

// A file that changes while it is read gives no mixture.
func TestClient_files_that_change(t *testing.T) {
	t.Parallel()
	n := newNetwork(t)
	files := n.client(nil).Files(client.FilesOptions{Namespace: n.ns})
	put := func(seed byte) {
		t.Helper()
		_, err := files.Put(t.Context(), "a", bytes.NewReader(content(seed, 20_000_000)), client.PutOptions{})
		if err != nil {
			t.Fatal(err)
		}
	}
	put(1)
	r, err := files.Get(t.Context(), "a")
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	if _, err := io.CopyN(io.Discard, r, 100); err != nil {
		t.Fatal(err)
	}
	put(2)
	n.proxy.Cut()
	if _, err := io.Copy(io.Discard, r); !fault.Is(err, fault.PreconditionFailed) {
		t.Errorf("read on: %v", err)
	}
}

// failing is a source that fails behind some bytes.
type failing struct{ io.Reader }

func (f failing) Read(p []byte) (int, error) {
	n, err := f.Reader.Read(p)
	if err == io.EOF {
		err = io.ErrClosedPipe
	}
	return n, err
}

// A Put that was interrupted goes on by its Upload, of a user or a group.
func TestClient_files_go_on(t *testing.T) {
	t.Parallel()
	n := newNetwork(t)
	testkit.Must(t, n.server.Root(), "CREATE GROUP 'room'; ALTER GROUP 'room' ADD MEMBER 'alice' ROLE writer")
	c := n.client(nil)
	own := c.Files(client.FilesOptions{Namespace: n.ns})
	room := c.Files(client.FilesOptions{Namespace: n.ns, Group: "room"})
	ctx, cancel := context.WithTimeout(t.Context(), timelimit.Patience)
	defer cancel()
	b := content(1, 20_000_000)
	for _, size := range []int64{0, int64(len(b))} {
		upload := ""
		o := client.PutOptions{Size: size, OnUpload: func(name string) { upload = name }}
		path := fmt.Sprintf("of size %d", size)
		_, err := room.Put(ctx, path, failing{bytes.NewReader(b[:15_000_000])}, o)
		if !fault.Is(err, fault.InvalidParameter) || upload == "" {
			t.Fatalf("a source that fails: %v, upload %q", err, upload)
		}
		table := n.ns + `."room".user_files`
		rows := testkit.Must(t, n.direct, "SELECT uploaded FROM "+table+" WHERE path IS NULL").Strings()
		if len(rows) != 1 || rows[0][0] < "10000000" || len(rows[0][0]) != 8 {
			t.Errorf("then %v bytes are there", rows)
		}
		begun := upload
		o.Upload = upload
		f, err := room.Put(ctx, path, bytes.NewReader(b), o)
		if err != nil || upload != begun || f.Size != int64(len(b)) {
			t.Errorf("it goes on: %+v, %v, as %s of %s", f, err, upload, begun)
		}
		wantContent(t, room, path, b)
		o.Upload = "/v1/uploads/nothing"
		if _, err := room.Put(ctx, path, bytes.NewReader(b), o); err != nil || upload == begun {
			t.Errorf("an upload that is not there: %v", err)
		}
		if _, err := own.Stat(ctx, path); !fault.Is(err, fault.FileNotFound) {
			t.Errorf("among the own files: %v", err)
		}
	}
	_, err := own.Put(ctx, "short", bytes.NewReader(b), client.PutOptions{Size: int64(len(b)) + 1})
	if !fault.Is(err, fault.InvalidParameter) {
		t.Errorf("less than was announced: %v", err)
	}
	var paths []string
	for f, err := range room.List(ctx, "of size 2") {
		if err != nil {
			t.Fatal(err)
		}
		paths = append(paths, f.Path)
	}
	if len(paths) != 1 {
		t.Errorf("the list is %q", paths)
	}
	if err := room.Delete(ctx, paths[0]); err != nil {
		t.Error(err)
	}
	if err := room.Delete(ctx, paths[0]); !fault.Is(err, fault.FileNotFound) {
		t.Errorf("deleted twice: %v", err)
	}
	if _, err := room.Get(ctx, paths[0]); !fault.Is(err, fault.FileNotFound) {
		t.Errorf("a deleted file: %v", err)
	}
}
