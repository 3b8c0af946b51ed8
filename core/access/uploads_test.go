package access_test

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/files"
	"github.com/kalamdb/kalamdb-go/core/internal/enginetest"
)

const deferredSize = -1

// allowance is an app whose policies let each member store 50 bytes in the room.
type allowance struct {
	*enginetest.Fixture
	dir string
}

func openAllowance(t *testing.T) allowance {
	t.Helper()
	const used = "(SELECT COALESCE(SUM(size), 0) FROM user_files WHERE created_by = CURRENT_USER())"
	dir := t.TempDir()
	return allowance{openApp(t, dir,
		"CREATE POLICY adds ON app.user_files FOR INSERT CHECK ("+used+" + NEW.size <= 50)",
		"CREATE POLICY replaces ON app.user_files FOR UPDATE CHECK ("+used+" - OLD.size + NEW.size <= 50)"), dir}
}

func (a allowance) begin(path string, size int) (string, error) {
	sent := files.Sent{Ref: files.Ref{Namespace: "app", Path: path}}
	u, err := a.DB.Files().Begin(a.T.Context(), member("writer"), sent, int64(size))
	return u.ID, err
}

func (a allowance) mustBegin(path string, size int) string {
	a.T.Helper()
	id, err := a.begin(path, size)
	a.accepts(err)
	return id
}

func (a allowance) send(id string, offset, size int) error {
	content := strings.NewReader(strings.Repeat("x", size))
	_, err := a.DB.Files().Append(a.T.Context(), member("writer"), id, int64(offset), content)
	return err
}

func (a allowance) declare(id string, size int) error {
	return a.DB.Files().Declare(a.T.Context(), member("writer"), id, int64(size))
}

func (a allowance) finish(id string) error {
	return a.DB.Files().Finish(a.T.Context(), member("writer"), id)
}

func (a allowance) put(path string, size int) error {
	sent := files.Sent{Ref: files.Ref{Namespace: "app", Path: path}}
	_, err := a.DB.Files().Put(a.T.Context(), member("writer"), sent, int64(size),
		strings.NewReader(strings.Repeat("p", size)))
	return err
}

func (a allowance) accepts(err error) {
	a.T.Helper()
	if err != nil {
		a.T.Fatal(err)
	}
}

func (a allowance) refuses(err error) {
	a.T.Helper()
	if !fault.Is(err, fault.PermissionDenied) {
		a.T.Fatalf("got %v, want a refusal", err)
	}
}

// holds checks the number of rows, of finished files among them, and the sum of their sizes.
func (a allowance) holds(want string) {
	a.T.Helper()
	a.Want(member("writer"), want, "SELECT COUNT(*), COUNT(path), COALESCE(SUM(size), 0) FROM app.user_files")
}

func TestUploadPolicy_countsAnUploadOnce(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		size     int
		replaces bool
	}{
		"declared": {50, false}, "deferred": {deferredSize, false},
		"declared replacement": {50, true}, "deferred replacement": {deferredSize, true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			a := openAllowance(t)
			if c.replaces {
				a.accepts(a.put("a", 40))
			}
			id := a.mustBegin("a", c.size)
			a.accepts(a.send(id, 0, 30))
			a.accepts(a.send(id, 30, 20))
			a.accepts(a.declare(id, 50))
			a.accepts(a.finish(id))
			a.holds("1 1 50")
			a.refuses(a.put("b", 1))
		})
	}
}

func TestUploadPolicy_countsUnfinishedUploads(t *testing.T) {
	t.Parallel()
	a := openAllowance(t)
	first, second := a.mustBegin("a", deferredSize), a.mustBegin("b", deferredSize)
	a.accepts(a.send(first, 0, 30))
	a.refuses(a.send(second, 0, 30))
	a.refuses(a.put("c", 21))
	_, err := a.begin("c", 21)
	a.refuses(err)
	a.holds("1 0 30")
	a.accepts(a.put("c", 20))
}

func TestUploadPolicy_leavesSizeNullWithoutPolicies(t *testing.T) {
	t.Parallel()
	a := allowance{Fixture: openApp(t, t.TempDir())}
	a.accepts(a.send(a.mustBegin("a", deferredSize), 0, 30))
	a.Want(member("writer"), "30", "SELECT uploaded FROM app.user_files WHERE size IS NULL")
}

func TestUploadPolicy_refusalFreesTheUpload(t *testing.T) {
	t.Parallel()
	finishUnderNewPolicy := func(a allowance, id string) error {
		a.accepts(a.declare(id, 30))
		a.Run(dba, "CREATE POLICY small ON app.user_files FOR INSERT, UPDATE CHECK (NEW.size < 5)")
		return a.finish(id)
	}
	for name, step := range map[string]func(allowance, string) error{
		"piece":       func(a allowance, id string) error { return a.send(id, 30, 21) },
		"declaration": func(a allowance, id string) error { return a.declare(id, 51) },
		"finish":      finishUnderNewPolicy,
	} {
		for _, path := range []string{"new", "existing"} {
			t.Run(name+" of "+path, func(t *testing.T) {
				t.Parallel()
				a := openAllowance(t)
				a.accepts(a.put("existing", 0))
				id := a.mustBegin(path, deferredSize)
				a.accepts(a.send(id, 0, 30))
				if a.pieces(id) != 1 {
					t.Fatal("the first piece was not found in the data directory")
				}
				a.refuses(step(a, id))
				a.holds("1 1 0")
				for range 2 { // the first sweep gives the draft up, and the second removes it
					a.accepts(a.DB.Files().Sweep(t.Context()))
				}
				if n := a.pieces(id); n != 0 {
					t.Errorf("%d pieces are left", n)
				}
			})
		}
	}
}

// pieces returns the number of stored objects of an upload.
func (a allowance) pieces(id string) (n int) {
	a.T.Helper()
	a.accepts(fs.WalkDir(os.DirFS(a.dir), ".", func(path string, _ fs.DirEntry, err error) error {
		if strings.HasPrefix(filepath.Base(path), id) {
			n++
		}
		return err
	}))
	return n
}

func TestUploadPolicy_concurrentUploads(t *testing.T) {
	t.Parallel()
	a := openAllowance(t)
	var steps []func() error
	for i := range 8 {
		n := strconv.Itoa(i)
		sent, declared := a.mustBegin("sent"+n, deferredSize), a.mustBegin("declared"+n, deferredSize)
		steps = append(steps,
			func() error { return a.send(sent, 0, 10) },
			func() error { return a.declare(declared, 10) },
			func() error { return a.put("put"+n, 10) },
			func() error { _, err := a.begin("begun"+n, 10); return err })
	}
	var running sync.WaitGroup
	for _, step := range steps {
		running.Go(func() {
			if err := step(); err != nil && !fault.Is(err, fault.PermissionDenied) {
				t.Error(err)
			}
		})
	}
	running.Wait()
	a.Want(member("writer"), "5 50", "SELECT COUNT(*), SUM(size) FROM app.user_files")
}

func TestUploadPolicy_concurrentUploadsWithinTheLimit(t *testing.T) {
	t.Parallel()
	a := openAllowance(t)
	a.Run(dba, "CREATE SHARED TABLE app.plans (id INT PRIMARY KEY, bytes INT); INSERT INTO app.plans VALUES (1, 2)")
	a.Run(dba, "CREATE POLICY planned ON app.user_files FOR INSERT CHECK (NEW.size <= (SELECT MAX(bytes) FROM plans))")
	var running sync.WaitGroup
	for i := range 25 {
		running.Go(func() {
			id, err := a.begin(strconv.Itoa(i), deferredSize)
			if err := errors.Join(err, a.send(id, 0, 2), a.declare(id, 2), a.finish(id)); err != nil {
				t.Error(err)
			}
		})
	}
	running.Wait()
	a.holds("25 25 50")
}
