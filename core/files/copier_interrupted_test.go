package files_test

import (
	"context"
	"io"
	"io/fs"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/keyspace"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/files"
	"github.com/kalamdb/kalamdb-go/core/internal/enginetest"
	"github.com/kalamdb/kalamdb-go/store/object"
)

// interruptedBucket calls a function once, before the next object is written.
type interruptedBucket struct {
	object.Bucket
	beforePut atomic.Pointer[func()]
}

func (b *interruptedBucket) Put(ctx context.Context, path string, write func(io.Writer) error) error {
	if interrupt := b.beforePut.Swap(nil); interrupt != nil {
		(*interrupt)()
	}
	return b.Bucket.Put(ctx, path, write)
}

// Alice's files are in a folder, and those of other owners in a bucket.
func TestCopyFile_whileItsOwnersChange(t *testing.T) {
	t.Parallel()
	content := strings.Repeat("large", 1<<20)
	for name, c := range map[string]struct {
		to        string
		meanwhile func(f historyFixture)
		want      fault.Code // "" for a copy
	}{
		"nothing": {"USER 'bob'", func(historyFixture) {}, ""},
		"the source is deleted": {"USER 'bob'", func(f historyFixture) {
			f.Run(alice, "DELETE FROM app.user_files")
		}, ""},
		"the source is erased": {"USER 'bob'", func(f historyFixture) {
			f.Complete("ERASE USER 'alice'")
		}, fault.FileNotFound},
		"the receiver is dropped": {"USER 'bob'", func(f historyFixture) {
			f.Run(root, "DROP USER 'bob'")
		}, fault.UserNotFound},
		"the receiving group is dropped": {"GROUP 'one'", func(f historyFixture) {
			f.Run(root, "DROP GROUP 'one'")
		}, fault.GroupNotFound},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			bucket := &interruptedBucket{Bucket: object.OpenMemory()}
			var f historyFixture
			f.now, f.move = enginetest.Clock(time.Now())
			o := engine.Options{Now: f.now}
			o.Objects.Cloud = func(context.Context, object.Location, object.Credentials, object.Options) (object.Bucket, error) {
				return bucket, nil
			}
			f.linkFixture = newLinkFixture(t, o)
			f.Run(root, `CREATE STORAGE far TYPE s3 WITH (uri = 's3://bucket');
				CREATE USER 'bob'; CREATE USER 'alice'; ALTER USER 'alice' SET STORAGE 'local'`)
			source := f.put(alice, "a", content)
			f.Run(root, "ALTER TABLE app.user_files SET (STORAGE = 'far')")
			f.put(root, "first", "") // claims the storage's folder

			var interrupted bool
			bucket.beforePut.Store(new(func() { interrupted = true; c.meanwhile(f) }))
			sql, wantObjects := "COPY FILE '"+source+"' IN app FROM USER 'alice' TO "+c.to, 0
			if c.want == "" {
				f.wantFile(bob, f.Rows(root, sql), content)
				wantObjects = 1
			} else {
				f.Fails(root, c.want, sql)
			}
			f.sweep()
			objects := 0
			for info, err := range bucket.List(t.Context(), "") {
				if f.must(err); strings.HasSuffix(info.Path, keyspace.ObjectSuffix) {
					objects++
				}
			}
			if objects != wantObjects || !interrupted {
				t.Errorf("the bucket has %d objects, want %d; interrupted: %v", objects, wantObjects, interrupted)
			}
		})
	}
}

// A crash leaves a copy's pieces and its draft, which nobody commits or releases.
func TestCopyFile_piecesAreSweptAfterACrash(t *testing.T) {
	f := newHistoryFixture(t, files.Limits{})
	source := f.put(alice, "a", "content")
	bobInGroup := bob
	bobInGroup.Group = "one"
	for _, to := range []engine.Identity{bob, bobInGroup} {
		_, err := f.DB.Files().Copier().Stage(t.Context(), alice, to, "app", source)
		f.must(err)
	}
	f.Close()
	f.Open()
	wantObjects := func(after time.Duration, want int) {
		t.Helper()
		f.move(after)
		f.must(f.DB.Files().Sweep(t.Context()))
		var objects []string
		f.must(filepath.WalkDir(f.Dir, func(path string, _ fs.DirEntry, err error) error {
			if strings.HasSuffix(path, keyspace.ObjectSuffix) {
				objects = append(objects, path)
			}
			return err
		}))
		if len(objects) != want {
			t.Errorf("after another %s, the objects are %q, want %d", after, objects, want)
		}
	}
	wantObjects(9*time.Minute, 3)
	wantObjects(time.Minute+time.Second, 1)
	f.wantFile(alice, source, "content")
}
