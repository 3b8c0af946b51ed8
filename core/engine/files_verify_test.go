package engine_test

import (
	"io"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/files"
)

func readVerified(t *testing.T, r *files.Reader, offset int64) (string, error) {
	t.Helper()
	verified := r.Verified()
	_, err := verified.Seek(offset, io.SeekStart)
	noError(t, err)
	b, err := io.ReadAll(verified)
	return string(b), err
}

// uploadTwice uploads a file of alice that has two equal parts.
func uploadTwice(t *testing.T, f *files.Files, part string) *files.Reader {
	t.Helper()
	u, err := f.Begin(t.Context(), alice, appFile("a"), int64(2*len(part)))
	noError(t, err)
	for i := range 2 {
		_, err = f.Append(t.Context(), alice, u.ID, int64(i*len(part)), strings.NewReader(part))
		noError(t, err)
	}
	noError(t, f.Finish(t.Context(), alice, u.ID))
	_, r, err := f.Open(t.Context(), alice, appFile("a").Ref)
	noError(t, err)
	return r
}

func TestFiles_Verified_withoutChecksumsOfParts(t *testing.T) {
	t.Parallel()
	dir, ctx, part := t.TempDir(), t.Context(), strings.Repeat("x", 1<<20)
	b := open(t, dir, engine.Options{RootPassword: "a password"})
	b.Run(root, "CREATE NAMESPACE app")
	f := b.DB.Files()
	old := uploadTwice(t, f, part).Kept()
	for i := range old.Parts {
		old.Parts[i].Sum, old.Parts[i].Blocks = nil, nil
	}
	flipBit(t, storedObjects(t, dir, "-0.file")...)
	got, err := readVerified(t, f.Read(ctx, old), 0)
	if !fault.Is(err, fault.Corruption) || len(got) == 2*len(part) {
		t.Errorf("read %d bytes: %v", len(got), err)
	}
	if _, err := readVerified(t, f.Read(ctx, old), int64(len(got))); !fault.Is(err, fault.Corruption) {
		t.Errorf("resuming: %v", err)
	}
	if _, err := b.DB.Owners().Keep(ctx, root, alice.Caller); !fault.Is(err, fault.Corruption) {
		t.Errorf("exporting: %v", err)
	}
	flipBit(t, storedObjects(t, dir, "-0.file")...)
	for range 2 { // the first read clears the record of the damage
		if got, err := readVerified(t, f.Read(ctx, old), 0); err != nil || got != part+part {
			t.Errorf("after the repair, read %d bytes: %v", len(got), err)
		}
	}
}

func testClusterDownloadRepairsAFile(t *testing.T) {
	ns := withPeople(t, 3, nil)
	for _, part := range []string{"small", strings.Repeat("x", 1<<20)} {
		r := uploadTwice(t, ns.open[1].Files(), part)
		flipBit(t, storedObjects(t, ns.dirs[1], r.Kept().Base)...)
		if got, err := readVerified(t, r, 0); err != nil || got != part+part {
			t.Errorf("read %d bytes, %.10q: %v", len(got), got, err)
		}
		flipBit(t, storedObjects(t, ns.dirs[1], r.Kept().Base)...)
		if got, err := readVerified(t, r, 1); err != nil || got != part[1:]+part {
			t.Errorf("read %d bytes of a range: %v", len(got), err)
		}
	}
}

func TestS3_verifiedDownload_packages(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	s := newS3Bench(t, dir)
	s.Run(root, "CREATE USER 'alice' PASSWORD 'wonderland' ROLE user STORAGE 's3'")
	for size, beforeError := range map[int]int{100_000: 0, 3 << 19: 0, 3 << 20: 1 << 20} {
		uploadText(t, s.DB, alice, "a", body(size, size))
		openFile := func() *files.Reader {
			_, r, err := s.DB.Files().Open(t.Context(), alice, appFile("a").Ref)
			noError(t, err)
			return r
		}
		if got, err := readVerified(t, openFile(), 0); err != nil || got != body(size, size) {
			t.Errorf("read %d of %d intact bytes: %v", len(got), size, err)
		}
		flipBit(t, slices.DeleteFunc(storedObjects(t, dir, openFile().Kept().Base),
			func(path string) bool { return strings.HasPrefix(path, dir+"/meta/") })...)
		if got, err := readVerified(t, openFile(), 0); !fault.Is(err, fault.Corruption) || len(got) != beforeError {
			t.Errorf("read %d of %d damaged bytes: %v", len(got), size, err)
		}
	}
}

func TestFiles_damagedPieces(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	b := open(t, dir, engine.Options{RootPassword: "a password"})
	b.Run(root, "CREATE NAMESPACE app")
	checkLostPiece(t, b.DB.Files(), dir)
	checkDamagedRanges(t, b.DB.Files(), dir)
}

func TestS3_damagedPieces_packages(t *testing.T) {
	t.Parallel()
	s := newS3Bench(t, t.TempDir())
	s.Run(root, "CREATE USER 'alice' PASSWORD 'wonderland' ROLE user STORAGE 's3'")
	checkLostPiece(t, s.DB.Files(), s.server.Folder)
	checkDamagedRanges(t, s.DB.Files(), s.server.Folder)
}

func checkLostPiece(t *testing.T, f *files.Files, dir string) {
	t.Helper()
	for _, pieces := range []int64{1, 3} {
		u, err := f.Begin(t.Context(), alice, appFile("lost"), pieces)
		noError(t, err)
		for i := range pieces {
			_, err = f.Append(t.Context(), alice, u.ID, i, strings.NewReader("x"))
			noError(t, err)
		}
		noError(t, os.Remove(storedObjects(t, dir, u.ID+"-0.file")[0]))
		if err := f.Finish(t.Context(), alice, u.ID); !fault.Is(err, fault.FileNotFound) {
			t.Errorf("finishing without one of %d pieces: %v", pieces, err)
		}
	}
}

func checkDamagedRanges(t *testing.T, f *files.Files, dir string) {
	t.Helper()
	part := body(5<<19, 5<<19)
	r, whole := uploadTwice(t, f, part), part+part
	first := r.Kept().Parts[0].Size // less than len(part) if the upload was slow
	damage := first / 2
	flipBit(t, storedObjects(t, dir, r.Kept().Base+"-0.file")...)
	for _, offset := range []int64{1, damage} {
		got, err := readVerified(t, r, offset)
		if !fault.Is(err, fault.Corruption) || !strings.HasPrefix(whole[offset:], got) {
			t.Errorf("read %d bytes from %d: %v", len(got), offset, err)
		}
	}
	after := min(damage+1<<20, first)
	if got, err := readVerified(t, r, after); err != nil || got != whole[after:] {
		t.Errorf("read %d bytes after the damaged block: %v", len(got), err)
	}
}
