package owner_test

import (
	"bytes"
	"context"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/cold"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/internal/enginetest"
	"github.com/kalamdb/kalamdb-go/core/job"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/store/object"
)

// paused are storages that hold up a caller for each pause that is queued.
type paused struct {
	cold.Storages
	queued chan chan struct{}
}

func (p paused) Bucket(ctx context.Context, id ident.StorageID) (object.Bucket, error) {
	select {
	case pause := <-p.queued:
		for range 2 { // it has begun, it ends
			select {
			case <-pause:
			case <-ctx.Done():
			}
		}
	default:
	}
	return p.Storages.Bucket(ctx, id)
}

// hold calls start, and returns once the next caller is held up.
func (p paused) hold(start func()) (release func()) {
	pause := make(chan struct{})
	p.queued <- pause
	start()
	pause <- struct{}{}
	return func() { close(pause) }
}

// talk has alice and bob write a row each into a group.
func (b *bench) talk() {
	b.T.Helper()
	b.Chat()
	b.Run(root, "CREATE TABLE chat.said (id INT PRIMARY KEY, who TEXT) WITH (AUTHOR = 'who')")
	b.Run(root, "CREATE GROUP 'room'")
	b.Run(root, "ALTER GROUP 'room' ADD MEMBER 'alice' ROLE writer")
	b.Run(root, "ALTER GROUP 'room' ADD MEMBER 'bob' ROLE writer")
	b.Run(alice, `INSERT INTO chat."room".said (id) VALUES (1)`)
	b.Run(bob, `INSERT INTO chat."room".said (id) VALUES (2)`)
}

func (b *bench) untilAnonymous() {
	b.T.Helper()
	testkit.Eventually(b.T, "the author to be replaced", func() bool {
		return strings.HasPrefix(b.Rows(root, `SELECT who FROM chat."room".said WHERE id = 1`), "erased-")
	})
}

// coldFilesOfAlice returns the files that name her. A segment has the least value of each column
// in its footer, uncompressed.
func coldFilesOfAlice(t *testing.T, dir string) (paths []string) {
	t.Helper()
	err := filepath.WalkDir(filepath.Join(dir, "cold"),
		func(path string, d fs.DirEntry, err error) error {
			if err != nil || d.IsDir() {
				return err
			}
			raw, err := os.ReadFile(path)
			if bytes.Contains(raw, []byte("alice")) {
				paths = append(paths, path)
			}
			return err
		})
	if err != nil {
		t.Fatal(err)
	}
	return paths
}

// A flush that has read its rows before the author is replaced writes its segment afterwards.
func TestErase_besideAFlush(t *testing.T) {
	t.Parallel()
	p, dir := paused{queued: make(chan chan struct{}, 1)}, t.TempDir()
	b := open(t, dir, engine.Options{WrapStorages: func(s cold.Storages) cold.Storages {
		p.Storages = s
		return p
	}})
	b.talk()
	b.Run(root, "WAIT FOR JOB '"+b.Job(root, "FLUSH TABLE chat.said")+"'")
	b.Run(alice, `INSERT INTO chat."room".said (id) VALUES (3)`)
	b.Run(bob, `INSERT INTO chat."room".said (id) VALUES (4)`)

	var begun engine.Table
	var flush string
	erase := p.hold(func() { begun = b.Run(root, "ERASE USER 'alice'") }) // at the cold rows
	write := p.hold(func() { flush = b.Job(root, "FLUSH TABLE chat.said") })
	erase()
	b.untilAnonymous()
	write()
	b.Run(root, "WAIT FOR JOB '"+flush+"'")
	b.erased(begun)
	if left := coldFilesOfAlice(t, dir); len(left) > 0 {
		t.Errorf("she is still in %v", left)
	}
	b.Want(root, "2", `SELECT COUNT(*) FROM chat."room".said WHERE who = 'bob'`)
}

// An attempt that fails after it has replaced the author leaves the files to the next one.
func TestErase_afterAFailedCompaction(t *testing.T) {
	t.Parallel()
	var down atomic.Bool
	dir := t.TempDir()
	b := open(t, dir, engine.Options{
		Jobs: job.Options{
			Backoff: 20 * time.Millisecond, MaxBackoff: 50 * time.Millisecond, Attempts: 1000,
		},
		WrapStorages: func(s cold.Storages) cold.Storages { return enginetest.FailWhile(&down, s) },
	})
	b.talk()
	b.Run(root, "WAIT FOR JOB '"+b.Job(root, "FLUSH TABLE chat.said")+"'")
	if len(coldFilesOfAlice(t, dir)) == 0 {
		t.Fatal("she is in no file before")
	}
	b.Want(root, "2", `SELECT COUNT(who) FROM chat."room".said`) // the file is open from now on
	down.Store(true)
	begun := b.Run(root, "ERASE USER 'alice'")
	b.untilAnonymous()
	testkit.Eventually(t, "the second attempt", func() bool {
		return b.Run(root, "SELECT attempts FROM system.jobs WHERE kind = 'erase'").Rows[0][0].Int() > 1
	})
	down.Store(false)
	b.erased(begun)
	if left := coldFilesOfAlice(t, dir); len(left) > 0 {
		t.Errorf("she is still in %v", left)
	}
}

// Other owners' unused files may be many, or in a storage that is down.
func TestErase_sweepsOnlyTablesWithTheUsersSegments(t *testing.T) {
	t.Parallel()
	var down atomic.Bool
	b := open(t, t.TempDir(), engine.Options{Shards: 1,
		WrapStorages: func(s cold.Storages) cold.Storages { return enginetest.FailWhile(&down, s) }})
	b.Chat()
	b.Run(root, "CREATE TABLE chat.other (id INT PRIMARY KEY)")
	for _, insert := range []string{"INSERT INTO chat.other VALUES (1)", "INSERT INTO chat.other VALUES (2)"} {
		b.Run(bob, insert)
		b.Run(root, "WAIT FOR JOB '"+b.Job(root, "FLUSH TABLE chat.other")+"'")
	}
	reader := b.DB.Owners().DB.View() // keeps the files that the compaction replaces
	release := sync.OnceFunc(reader.Release)
	defer release()
	b.Job(root, "COMPACT TABLE chat.other")
	testkit.Eventually(t, "bob's segments to be replaced", func() bool {
		return b.Rows(root, "SELECT COUNT(*) FROM system.manifest WHERE status = 'dying'") == "2"
	})
	down.Store(true)
	release()
	b.erased(b.Run(root, "ERASE USER 'alice'"))
}
